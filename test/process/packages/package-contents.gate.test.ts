/** These tests inspect the existing build. `package.long.test.ts` also builds the packages anew, and installs them. */

import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { isBuiltin } from 'node:module';
import { tmpdir } from 'node:os';
import { dirname, join, posix } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { Cluster, freePorts } from '../../harness/cluster.ts';
import { projectDirectory } from '../../harness/python.ts';
import { call, registration } from '../../harness/rest.ts';
import { noInstallation } from '../no-installation.ts';
import { expectWholeSbom } from './bill-of-materials.ts';
import { expectCallByName } from './installed-programs.ts';
import { expectWholePackage, filesBelow } from './package-files.ts';

const read = (path: string): string => readFileSync(join(projectDirectory, path), 'utf8');

/** An export with `=` declares a value, whose text can also contain the word "from". */
const imports =
  /(?:^(?:import|export) [^=\n]*?from |^import |\bimport\(|\bcreateRequire\(import\.meta\.url\)\()['"]([^'"]+)['"]/gm;

/** Returns the packages that these built modules load, also through other modules. */
function packagesLoadedBy(entries: readonly string[]): string[] {
  const modules = new Set(entries);
  const packages = new Set<string>();
  for (const path of modules) {
    for (const [, name = ''] of read(path).matchAll(imports)) {
      if (name.startsWith('.')) modules.add(posix.join(posix.dirname(path), name));
      else if (!isBuiltin(name)) packages.add(name.split('/', name.startsWith('@') ? 2 : 1).join('/'));
    }
  }
  return [...packages].sort();
}

const run = promisify(execFile);

describe('the files that npm packs', () => {
  let packed: readonly string[] = [];
  /** A project that has these files and the declared dependencies, but no other file of the checkout. */
  let project = '';
  const installed = (path: string): string => join(project, 'node_modules/chora-manifest', path);

  beforeAll(async () => {
    const parameters = ['pack', '--dry-run', '--json', '--ignore-scripts'];
    const { stdout } = await run('npm', parameters, { cwd: projectDirectory, maxBuffer: 2 ** 24 });
    packed = JSON.parse(stdout)[0].files.map(({ path }: { path: string }) => path);
    project = mkdtempSync(join(tmpdir(), 'manifest-packed-'));
    for (const path of packed) cpSync(join(projectDirectory, path), installed(path));
    for (const name of Object.keys(JSON.parse(read('package.json')).dependencies)) {
      const link = join(project, 'node_modules', name);
      mkdirSync(dirname(link), { recursive: true });
      symlinkSync(join(projectDirectory, 'node_modules', name), link);
    }
  });

  afterAll(() => rmSync(project, { recursive: true, force: true }));

  test('are the bundles, the client and the documentation, without a loose copy of the server', () => {
    expectWholePackage(packed);
  });

  test('run a member, its probes, a command with its watchdog, and a call by name', async () => {
    const program = installed('bin/chora-manifest.js');
    const cluster = await Cluster.start({ nodes: 1, program });
    onTestFinished(() => cluster.stop());
    const url = cluster.url(0);
    const target = createServer((_, response) => response.end());
    onTestFinished(() => void target.close());
    const [port] = await freePorts(1);
    await once(target.listen(port, '127.0.0.1'), 'listening');
    const checks = [{ type: 'http', target: `http://127.0.0.1:${port}/health`, interval: 2 }];
    await call(url, 'POST', '/v1/services', registration('web', 'w-1', { checks }));
    const probed = async () => (await call(url, 'GET', '/v1/services/web/w-1')).body;
    await expect.poll(probed).toMatchObject({ checks: [{ status: 'passing' }] });

    const env = { ...noInstallation, PATH: process.env.PATH ?? '' };
    const locked = await run(process.execPath, [program, 'lock', 'report', '--url', url, '--', 'echo', 'ran'], { env });
    expect(locked.stdout).toBe('ran\n');
    await expectCallByName(project, 'chora-manifest', cluster.grpcAddresses.join());
  });

  test('include each child process', () => {
    const children = filesBelow(join(projectDirectory, 'src')).filter((path) => path.endsWith('-main.ts'));
    expect(children.length).toBeGreaterThan(1);
    expect(packed).toEqual(expect.arrayContaining(children.map((path) => `dist/${path.replace(/ts$/, 'js')}`)));
  });

  test('give both exports their types, and start a registry for tests', async () => {
    const program = `
      import { ManifestClient } from 'chora-manifest';
      import { startTestRegistry } from 'chora-manifest/testing';

      const registry = await startTestRegistry();
      const client = new ManifestClient(registry.grpcAddress);
      console.log((await client.list()).length, 'instances');
      client.close();
      await registry.close();`;
    writeFileSync(join(project, 'program.mts'), program);
    const modules = join(projectDirectory, 'node_modules');
    const options = '--strict --target es2022 --module nodenext --types node --typeRoots'.split(' ');
    const compile = [join(modules, 'typescript/bin/tsc'), ...options, join(modules, '@types'), 'program.mts'];
    const compiled = await run(process.execPath, compile, { cwd: project }).catch((failed) => failed);
    expect(compiled.stdout).toBe('');
    expect((await run(process.execPath, ['program.mjs'], { cwd: project })).stdout).toBe('0 instances\n');
  });
});

test('chora-manifest depends on exactly pino and the packages that it loads from outside its bundles', () => {
  const { dependencies } = JSON.parse(read('package.json'));
  const exported = ['dist/client/grpc/index.js', 'dist/testing/index.js'];
  // The bundle has the code of the second module, but not the package that this code requires at run time.
  const started = ['dist/cli/main.js', 'dist/cli/terminal/text-width.js'];
  const forked = readdirSync(join(projectDirectory, 'dist'), { recursive: true, encoding: 'utf8' })
    .filter((path) => path.endsWith('-main.js'))
    .map((path) => `dist/${path}`);
  expect(forked).toContain('dist/shared/probes/probe-main.js');
  const loaded = packagesLoadedBy([...exported, ...started, ...forked, 'examples/grpc-service.js']);
  const { pino, ...unbundled } = dependencies;
  expect(pino).toBeDefined();
  expect(loaded.filter((name) => !name.startsWith('chora-manifest'))).toEqual(Object.keys(unbundled));
});

test('the bill of materials and the licence notices have all that is bundled, and no build tool', () => {
  expect(expectWholeSbom(projectDirectory).filter((entry) => /^(typescript|vitest) /.test(entry))).toEqual([]);
});

test('chora-manifest-client needs its peer dependencies only for gRPC', () => {
  const { dependencies, peerDependencies } = JSON.parse(read('clients/typescript/package.json'));
  expect(packagesLoadedBy(['dist/client/index.js'])).toEqual(Object.keys(dependencies));
  expect(packagesLoadedBy(['dist/client/index.js', 'dist/client/grpc/index.js'])).toEqual(
    Object.keys({ ...dependencies, ...peerDependencies }).sort(),
  );
});
