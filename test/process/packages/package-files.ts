import { readdirSync } from 'node:fs';
import { join, relative } from 'node:path';
import { expect } from 'vitest';
import { projectDirectory } from '../../harness/python.ts';

const from = (path: string): string => join(projectDirectory, path);

/** The files in a folder and in all folders below it, relative to it. */
export function filesBelow(folder: string): string[] {
  return readdirSync(folder, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => relative(folder, join(entry.parentPath, entry.name)));
}

/** Requires that these files of the package `chora-manifest` are its bundles, its texts and a few loose modules. */
export function expectWholePackage(files: readonly string[]): void {
  const others = ['deploy', 'docs', 'examples', 'proto'].flatMap((folder) =>
    filesBelow(from(folder))
      .filter((path) => !/(^|\/)(target|__pycache__)\//.test(path))
      .map((path) => `${folder}/${path}`),
  );
  const readmesOfSource = filesBelow(from('src'))
    .filter((path) => path.endsWith('README.md'))
    .map((path) => `src/${path}`);
  const readmes = ['README.md', 'clients/python/README.md', 'scripts/bench/RESULTS.md', ...readmesOfSource];
  const licences = ['LICENSE', 'clients/python/LICENSE'];
  const texts = ['CHANGELOG.md', 'CONTRIBUTING.md', 'SECURITY.md', 'package.json', ...licences, ...readmes];
  const program = 'bin/chora-manifest.js';
  const ui = files.filter((path) => /^dist\/(ui|manual)\//.test(path));
  expect(ui).toEqual(expect.arrayContaining(['dist/ui/index.html', 'dist/manual/project/examples/README.html']));
  expect(ui.filter((path) => /\.(ts|tsx|map)$/.test(path))).toEqual([]);
  const bundle = files.filter((path) => /^dist\/bundle\/[\w-]+\.cjs$/.test(path));
  expect(bundle).toContain('dist/bundle/program.cjs');
  const modules = files.filter((path) => /^dist\/.*\.(js|js\.map|d\.ts)$/.test(path) && !ui.includes(path));
  const built = [...modules, ...bundle, 'dist/sbom.cdx.json', 'dist/THIRD-PARTY-NOTICES.txt'];
  expect(files.toSorted()).toEqual([program, ...built, ...ui, ...others, ...texts].sort());
  expectNoLooseServer(modules);
}

/** The client, the launcher and the child processes are less than a fifth of the sources. The rest is only bundled. */
function expectNoLooseServer(modules: readonly string[]): void {
  const sources = filesBelow(from('src')).filter((path) => path.endsWith('.ts'));
  expect(modules.filter((path) => path.endsWith('.js')).length).toBeLessThan(sources.length / 5);
  const serverModule = /\/(serve-member|command-executor|durable-storage|run-agent|program|\w+\.unbundled)\.[^/]+$/;
  expect(modules.filter((path) => serverModule.test(path))).toEqual([]);
}
