/** These tests inspect the existing build. `package.test.ts` also builds the packages anew, and installs them. */

import { execFile } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { isBuiltin } from 'node:module';
import { join, posix } from 'node:path';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';
import { projectDirectory } from '../harness/python.ts';
import { expectWholeSbom } from './bill-of-materials.ts';
import { expectWholePackage } from './package-files.ts';

const read = (path: string): string => readFileSync(join(projectDirectory, path), 'utf8');

/** An export with `=` declares a value, whose text can also contain the word "from". */
const imports = /(?:^(?:import|export) [^=\n]*?from |^import |\bimport\()['"]([^'"]+)['"]/gm;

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

test('chora-manifest depends on exactly the packages that it loads from outside its bundles', () => {
  const { dependencies } = JSON.parse(read('package.json'));
  const exported = ['dist/client/grpc/index.js', 'dist/testing/index.js'];
  const started = ['dist/cli/main.js', 'dist/base/runtime/member-process.js'];
  const forked = readdirSync(join(projectDirectory, 'dist'), { recursive: true, encoding: 'utf8' })
    .filter((path) => path.endsWith('-main.js'))
    .map((path) => `dist/${path}`);
  expect(forked).toContain('dist/probes/probe-main.js');
  const loaded = packagesLoadedBy([...exported, ...started, ...forked, 'examples/grpc-service.js']);
  expect(loaded.filter((name) => !name.startsWith('chora-manifest'))).toEqual(Object.keys(dependencies));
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
