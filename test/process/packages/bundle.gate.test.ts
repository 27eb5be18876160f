import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { build } from 'vite';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { projectDirectory } from '../../harness/python.ts';
import { startGrpc } from '../../server/api/servers.ts';
import { linkPackages } from './linked-packages.ts';

// Below the project, so that the program finds the installed packages when it is built.
const source = mkdtempSync(join(projectDirectory, 'node_modules/.cache/bundle-'));
const output = mkdtempSync(join(tmpdir(), 'manifest-bundle-'));

beforeAll(() => linkPackages(source));
afterAll(() => {
  for (const folder of [source, output]) rmSync(folder, { recursive: true, force: true });
});

test.each(['chora-manifest', 'chora-manifest-client/grpc'])(
  'a bundled program needs no other files: %s',
  async (name) => {
    const program = join(source, 'program.js');
    writeFileSync(
      program,
      `import { ManifestClient } from '${name}';
    const client = new ManifestClient(process.argv[2]);
    client.catalog().then((services) => console.log(services.length)).finally(() => client.close());`,
    );
    await build({
      root: source,
      configFile: false,
      logLevel: 'error',
      ssr: { noExternal: true },
      build: {
        ssr: program,
        outDir: output,
        emptyOutDir: true,
        rolldownOptions: { output: { format: 'cjs', entryFileNames: 'program.cjs' } },
      },
    });
    const registry = await startGrpc();
    try {
      const { stdout } = await promisify(execFile)(process.execPath, [join(output, 'program.cjs'), registry.address]);
      expect(stdout).toBe('0\n');
    } finally {
      await registry.close();
    }
  },
);
