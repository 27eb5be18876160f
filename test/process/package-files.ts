import { readdirSync } from 'node:fs';
import { join, relative } from 'node:path';
import { expect } from 'vitest';
import { projectDirectory } from '../harness/python.ts';

const from = (path: string): string => join(projectDirectory, path);

/** The files in a folder and in all folders below it, relative to it. */
export function filesBelow(folder: string): string[] {
  return readdirSync(folder, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => relative(folder, join(entry.parentPath, entry.name)));
}

/** Requires that these are exactly the files that the package `chora-manifest` must have. */
export function expectWholePackage(files: readonly string[]): void {
  const isUi = (path: string) => path.startsWith('ui/');
  const sources = filesBelow(from('src')).filter((path) => path.endsWith('.ts') && !isUi(path));
  const modules = sources.flatMap((path) =>
    ['.js', '.js.map', '.d.ts'].map((end) => `dist/${path.slice(0, -3)}${end}`),
  );
  const others = ['deploy', 'docs', 'examples', 'proto'].flatMap((folder) =>
    filesBelow(from(folder))
      .filter((path) => !/(^|\/)(target|__pycache__)\//.test(path))
      .map((path) => `${folder}/${path}`),
  );
  const readmes = ['README.md', 'clients/python/README.md', 'src/README.md'];
  const licences = ['LICENSE', 'clients/python/LICENSE'];
  const texts = ['CHANGELOG.md', 'CONTRIBUTING.md', 'SECURITY.md', 'package.json', ...licences, ...readmes];
  const program = 'bin/chora-manifest.js';
  const ui = files.filter((path) => /^dist\/(ui|manual)\//.test(path));
  expect(ui).toEqual(expect.arrayContaining(['dist/ui/index.html', 'dist/manual/project/examples/README.html']));
  expect(ui.filter((path) => /\.(ts|tsx|map)$/.test(path))).toEqual([]);
  const bundle = files.filter((path) => /^dist\/bundle\/[\w-]+\.cjs$/.test(path));
  expect(bundle).toContain('dist/bundle/program.cjs');
  const entries = ['dist/cli/main.unbundled.js', 'dist/testing/index.unbundled.js', 'dist/testing/bundle.js'];
  const built = [...modules, ...bundle, ...entries, 'dist/sbom.cdx.json', 'dist/THIRD-PARTY-NOTICES.txt'];
  expect(files.toSorted()).toEqual([program, ...built, ...ui, ...others, ...texts].sort());
}
