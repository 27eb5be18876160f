import { execFile } from 'node:child_process';
import { chmodSync, cpSync, existsSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { promisify } from 'node:util';
import { projectDirectory } from '../../harness/python.ts';
import { cachedBuild, commitOfLevel } from '../../harness/released-programs.ts';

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
export function buildPackage(commit: string): Promise<string> {
  return cachedBuild('package', commit, compile, ['clients', 'docs', 'scripts', 'tsconfig.build.json']);
}

async function compile(sources: string, target: string): Promise<void> {
  const node = (...parameters: readonly string[]) => run(process.execPath, parameters, { cwd: sources });
  await node(compiler, '-p', 'tsconfig.build.json', '--noCheck');
  if (existsSync(join(sources, 'scripts/embed-schema.mjs'))) await node('scripts/embed-schema.mjs', 'dist');
  rmSync(join(sources, 'node_modules'));
  cpSync(sources, target, { recursive: true });
  // The tests of `setup` run the build as another user.
  chmodSync(target, 0o755);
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
