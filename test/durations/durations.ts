import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';

/** The seconds that each test file took, by its path in the project. */
export type Durations = Readonly<Record<string, number>>;

const project = join(import.meta.dirname, '../..');

/**
 * The copy in git. A clean checkout has no other knowledge of how long its tests take. To update it, run `.ci/run`, and
 * copy the file of `measuredDurations` over it.
 */
export const committedDurations = join(import.meta.dirname, 'seconds.json');

/** The runs of the gate write their durations here. */
export const measuredDurations = join(project, 'node_modules/.cache/test-durations.json');

/** Shorter files are left out, because their order does not matter and their times are mostly noise. */
const shortestSeconds = 5;

export const pathInProject = (file: string): string => relative(project, file).replaceAll('\\', '/');

export const readDurations = (file: string): Durations =>
  existsSync(file) ? JSON.parse(readFileSync(file, 'utf8')) : {};

/** Adds the durations of one run to those of the earlier runs, because the gate consists of several runs. */
export function recordDurations(file: string, run: Durations): void {
  const kept = Object.entries({ ...readDurations(file), ...run })
    .filter(([path, seconds]) => seconds >= shortestSeconds && existsSync(join(project, path)))
    .map(([path, seconds]) => [path, Math.round(seconds)] as const)
    .sort(([a], [b]) => (a < b ? -1 : 1));
  mkdirSync(dirname(file), { recursive: true });
  writeFileSync(file, `${JSON.stringify(Object.fromEntries(kept), null, 2)}\n`);
}

export function slowestFiles(run: Durations, count: number): string {
  const slowest = Object.entries(run)
    .sort(([, a], [, b]) => b - a)
    .slice(0, count);
  const lines = slowest.map(([path, seconds]) => `${seconds.toFixed(0).padStart(6)} s  ${path}`);
  return [`The ${slowest.length} slowest test files:`, ...lines].join('\n');
}

/**
 * Puts the longest files first, so that the short ones at the end keep all workers busy until the run ends.
 * A file without a duration is short or new. If it starts processes or a browser, it goes before the other such files.
 */
export function longestFirst<T>(files: readonly T[], pathOf: (file: T) => string, durations: Durations): T[] {
  const secondsOf = (path: string): number => durations[path] ?? (/^test\/(process|ui)\//.test(path) ? 1 : 0);
  return files.toSorted((a, b) => secondsOf(pathOf(b)) - secondsOf(pathOf(a)));
}
