/**
 * After a rename, a bug's replacement can use a name that no longer exists. Its tests then fail because the program
 * throws, which does not show that they notice the bug. The compiler finds such names.
 */

import { runChild } from './child.ts';
import type { Mutation } from './mutation.ts';
import type { ProjectCopy } from './project-copy.ts';

/** Bugs may cause other type errors. For example, code that a bug makes unreachable has values of the type `never`. */
const unknownName = /^.*error TS(?:2304|2339|2551|2552):(?!.*on type 'never').*$/gm;

/** @throws Error that lists the unknown names in the TypeScript files of these bugs */
export async function expectKnownNames(
  mutations: readonly Mutation[],
  copy: ProjectCopy,
  signal: AbortSignal,
): Promise<void> {
  const overlapping: Mutation[] = [];
  // A compilation takes seconds, so it gets all bugs that fit into their files together.
  const compileWith = ([next, ...rest]: readonly Mutation[]): Promise<string[]> => {
    if (!next) return findUnknownNames(copy.directory, signal);
    // The first bug is always inserted, so that a bug which never fits is reported.
    if (next === mutations[0] || copy.fits(next)) return copy.with(next, () => compileWith(rest));
    overlapping.push(next);
    return compileWith(rest);
  };
  const errors = await compileWith(mutations);
  if (errors.length > 0)
    throw new Error(`Some bugs use names that do not exist. Correct test/mutations/lists/:\n${errors.join('\n')}`);
  if (overlapping.length > 0) await expectKnownNames(overlapping, copy, signal);
}

async function findUnknownNames(cwd: string, signal: AbortSignal): Promise<string[]> {
  const parameters = ['-p', 'tsconfig.build.json', '--noEmit'];
  const child = await runChild('node_modules/.bin/tsc', parameters, { cwd, timeoutMs: 300_000, signal });
  if (child.exitCode !== 0 && !/^src\//m.test(child.stdout))
    throw new Error(`The compiler has failed:\n${child.stdout}${child.stderr}`);
  return child.stdout.match(unknownName) ?? [];
}
