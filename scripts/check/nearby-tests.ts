import { posix } from 'node:path';

/** These tests read the whole project and take about a second, so each change runs them. */
const always = ['test/structure', 'test/mutations'];

/** Folders outside `src/` and `test/`, with the folder of their tests. */
const otherFolders: readonly (readonly [RegExp, string])[] = [
  [/\.md$|^scripts\/(docs\/|chart\.ts)/, 'test/docs'],
  [/^proto\//, 'test/proto'],
  [/^scripts\/bench\//, 'test/bench'],
  [/^scripts\/check\/|^\.ci\//, 'test'],
];

/** These tests of the Python client need no build. */
export const pythonTests = [
  'test/process/clients/python-lint.gate.test.ts',
  'test/process/clients/python-stubs.gate.test.ts',
];

/** Both clients pass the cases in `test/client-cases/`. Each row names files, and prefixes of the tests that they also run. */
const furtherTests: readonly (readonly [RegExp, readonly string[]])[] = [
  [/^clients\/python\/(?!.*\.md$)|^test\/client-cases\/.*\.json$/, pythonTests],
  [/^src\/(client|shared\/(model|replicated))\//, ['test/client-cases/']],
];

function mirroredFolder(changed: string): string | undefined {
  const other = otherFolders.find(([pattern]) => pattern.test(changed));
  if (other) return other[1];
  return /^(src|test)\//.test(changed) ? posix.dirname(changed.replace(/^src/, 'test')) : undefined;
}

/**
 * Chooses the tests for a change by their place, because nearly every test imports nearly every file through a member.
 * A changed test chooses itself. Any other file chooses the tests in the folder that mirrors its own. If that folder has
 * no tests, the nearest folder above it stands in.
 * @param tests all test files, with paths from the project's root like those of `changed`
 */
export function nearbyTests(changed: readonly string[], tests: readonly string[]): string[] {
  const testsIn = (folder: string): string[] => tests.filter((test) => posix.dirname(test) === folder);
  const nearestTests = (folder: string): string[] => {
    const found = testsIn(folder);
    const above = posix.dirname(folder);
    return found.length > 0 || !above.startsWith('test/') ? found : nearestTests(above);
  };
  const chosen = changed.flatMap((file) => {
    if (file.endsWith('.test.ts')) return tests.includes(file) ? [file] : [];
    const folder = mirroredFolder(file);
    return folder === undefined ? [] : nearestTests(folder);
  });
  const prefixes = furtherTests
    .filter(([pattern]) => changed.some((file) => pattern.test(file)))
    .flatMap(([, paths]) => paths);
  const further = tests.filter((test) => prefixes.some((prefix) => test.startsWith(prefix)));
  return [...new Set([...chosen, ...further, ...always.flatMap(testsIn)])].sort();
}

/** A test file is slow if it takes at least this long in the gate. */
const slowSeconds = 30;

/**
 * Returns the slow tests among `tests`, except those that have changed themselves.
 * @param seconds how long each file takes in the gate, by its path
 */
export function slowTests(
  changed: readonly string[],
  tests: readonly string[],
  seconds: Readonly<Record<string, number>>,
): string[] {
  return tests.filter(
    (test) => (seconds[test] ?? 0) >= slowSeconds && !changed.includes(test) && !pythonTests.includes(test),
  );
}
