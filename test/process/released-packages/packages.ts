import { execFile } from 'node:child_process';
import { chmodSync, cpSync, existsSync, mkdtempSync, renameSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { promisify } from 'node:util';
import { projectDirectory } from '../../harness/python.ts';
import { checkOut, commitOfLevel } from '../../harness/released-programs.ts';

const run = promisify(execFile);

/** Returns the feature level and the commit of each release that has at least `firstLevel`. */
export function releasesFrom(firstLevel: number): (readonly [level: number, commit: string])[] {
  const releases = Object.entries(commitOfLevel).map(([level, commit]) => [Number(level), commit] as const);
  return releases.filter(([level]) => level >= firstLevel);
}

/**
 * Compiles a commit once, with its clients and their types. `buildRelease` bundles only the program.
 * @returns a directory with the same layout as this project
 */
export async function buildPackage(commit: string): Promise<string> {
  const cached = join(projectDirectory, `node_modules/.cache/package-${commit}`);
  if (existsSync(cached)) return cached;
  // The compiler would skip sources below node_modules.
  const directory = mkdtempSync(join(tmpdir(), 'manifest-package-'));
  const node = (...parameters: readonly string[]) => run(process.execPath, parameters, { cwd: directory });
  try {
    await checkOut(commit, directory, ['clients', 'docs', 'scripts', 'tsconfig.build.json']);
    symlinkSync(join(projectDirectory, 'node_modules'), join(directory, 'node_modules'));
    await node(compiler, '-p', 'tsconfig.build.json', '--noCheck');
    if (existsSync(join(directory, 'scripts/embed-schema.mjs'))) await node('scripts/embed-schema.mjs', 'dist');
    rmSync(join(directory, 'node_modules'));
    // An interrupted copy must not pass for a build, and another test file may build the same commit at the same time.
    const partial = `${cached}.${process.pid}`;
    cpSync(directory, partial, { recursive: true });
    // The tests of `setup` run the build as another user.
    chmodSync(partial, 0o755);
    if (existsSync(cached)) rmSync(partial, { recursive: true });
    else renameSync(partial, cached);
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
  return cached;
}

export const compiler = join(projectDirectory, 'node_modules/typescript/bin/tsc');

export const programOf = (root: string): string => join(root, 'dist/cli/main.js');

/** Runs the command line of a build, and returns its output. */
export async function commandOf(
  root: string,
  parameters: readonly string[],
  env: Readonly<Record<string, string>> = {},
): Promise<string> {
  return (await run(process.execPath, [programOf(root), ...parameters], { env })).stdout;
}

/** @param path a module below `dist`, such as `client/index.js` */
export function importFrom<Module>(root: string, path: string): Promise<Module> {
  return import(pathToFileURL(join(root, 'dist', path)).href);
}
