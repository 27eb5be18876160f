/** These tests inspect the existing build. `package.test.ts` also builds the packages anew, and installs them. */

import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { isBuiltin } from 'node:module';
import { join, posix } from 'node:path';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';
import { projectDirectory } from '../harness/python.ts';
import { expectWholePackage } from './package-files.ts';

const read = (path: string): string => readFileSync(join(projectDirectory, path), 'utf8');

/** An export with `=` declares a value, whose text can also contain the word "from". */
const imports = /(?:^(?:import|export) [^=\n]*?from |\bimport\()['"]([^'"]+)['"]/gm;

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

test('npm packs all built sources, the documentation and nothing else', async () => {
  const parameters = ['pack', '--dry-run', '--json', '--ignore-scripts'];
  const { stdout } = await promisify(execFile)('npm', parameters, { cwd: projectDirectory, maxBuffer: 2 ** 24 });
  expectWholePackage(JSON.parse(stdout)[0].files.map(({ path }: { path: string }) => path));
});

test('chora-manifest depends on every package that it loads', () => {
  const { dependencies } = JSON.parse(read('package.json'));
  const loaded = packagesLoadedBy(['dist/cli/main.js', 'dist/client/grpc/index.js', 'dist/testing/index.js']);
  expect(loaded).toContain('fastify');
  expect(loaded.filter((name) => !(name in dependencies))).toEqual([]);
});

test('chora-manifest-client needs its peer dependencies only for gRPC', () => {
  const { dependencies, peerDependencies } = JSON.parse(read('clients/typescript/package.json'));
  expect(packagesLoadedBy(['dist/client/index.js'])).toEqual(Object.keys(dependencies));
  expect(packagesLoadedBy(['dist/client/index.js', 'dist/client/grpc/index.js'])).toEqual(
    Object.keys({ ...dependencies, ...peerDependencies }).sort(),
  );
});
