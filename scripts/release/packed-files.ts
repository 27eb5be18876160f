/**
 * This file decides which files of `dist` the npm package has. A checkout has every compiled module, because tests and
 * scripts import them. An installed package runs the bundles, so it needs only the modules that its entry points load.
 */

import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join, posix, sep } from 'node:path';

interface Described {
  readonly bin: Readonly<Record<string, string>>;
  readonly exports: Readonly<Record<string, string | Readonly<Record<'types' | 'default', string>>>>;
}

/** An export with `=` declares a value, whose text can also contain the word "from". */
const relativeImport = /(?:^(?:import|export) [^=\n]*?from |^import |\bimport\()['"](\.[^'"]+)['"]/gm;
const sourceMapLink = /\n\/\/# sourceMappingURL=(\S+)\s*$/;

/** Returns the files at which Node.js or a compiler enters the package. */
function entryPointsOf(project: string): string[] {
  const { bin, exports }: Described = JSON.parse(readFileSync(join(project, 'package.json'), 'utf8'));
  const exported = Object.values(exports).flatMap((entry) => (typeof entry === 'string' ? [] : Object.values(entry)));
  const childProcesses = readdirSync(join(project, 'src'), { recursive: true, encoding: 'utf8' })
    .filter((path) => path.endsWith('-main.ts'))
    .map((path) => `dist/${path.replaceAll(sep, '/').replace(/\.ts$/, '.js')}`);
  // `package.json` does not name the program's first path and the REST client, but users can reach them by their paths.
  const usedByPath = ['dist/cli/main.js', 'dist/client/index.js', 'dist/client/index.d.ts'];
  return [...Object.values(bin), ...exported, ...childProcesses, ...usedByPath].map((path) => posix.normalize(path));
}

/** Returns the entry points, all modules and type declarations that they import, and the source maps of those modules. */
function filesLoadedBy(project: string, entryPoints: readonly string[]): string[] {
  const modules = new Set(entryPoints);
  const sourceMaps: string[] = [];
  for (const path of modules) {
    const code = readFileSync(join(project, path), 'utf8');
    const beside = (name: string): string => posix.join(posix.dirname(path), name);
    for (const [, name = ''] of code.matchAll(relativeImport)) {
      // The launcher loads the unbundled program only in a clone.
      if (name.endsWith('.unbundled.js')) continue;
      modules.add(beside(path.endsWith('.d.ts') ? name.replace(/\.[jt]s$/, '.d.ts') : name));
    }
    const sourceMap = sourceMapLink.exec(code)?.[1];
    if (sourceMap) sourceMaps.push(beside(sourceMap));
  }
  return [...modules, ...sourceMaps];
}

/** Returns the files and folders below `folder` that are not needed and contain nothing that is needed. */
function unneededIn(project: string, folder: string, needed: ReadonlySet<string>): string[] {
  return readdirSync(join(project, folder)).flatMap((name) => {
    const path = `${folder}/${name}`;
    if (needed.has(path)) return [];
    const containsNeeded = [...needed].some((each) => each.startsWith(`${path}/`));
    return containsNeeded ? unneededIn(project, path, needed) : [path];
  });
}

/**
 * Writes `dist/.npmignore`, which npm obeys for `npm pack` and for an installation from a git URL.
 * @param outputs the files and folders in `dist` that the package needs although no module imports them
 */
export function ignoreUnneededFiles(project: string, outputs: readonly string[]): void {
  const needed = new Set([...outputs, ...filesLoadedBy(project, entryPointsOf(project))]);
  const rules = unneededIn(project, 'dist', needed).map((path) => path.slice('dist'.length));
  const note = '# scripts/release/packed-files.ts writes this file in each build.';
  writeFileSync(join(project, 'dist/.npmignore'), `${[note, ...rules].join('\n')}\n`);
}
