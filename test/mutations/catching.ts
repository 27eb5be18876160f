import { readFileSync, rmSync } from 'node:fs';
import { basename, join } from 'node:path';
import { type ChildResult, runChild } from './child.ts';
import type { SeedReport } from './first-failing-seed.ts';
import type { Catcher, SimulatorCatcher, TestCatcher } from './mutation.ts';

/**
 * - `caught`: tests failed, or a seed broke a promise
 * - `survived`: everything passed
 * - `broken`: nothing can be said, as nothing ran, or it did not end: a program that does not even load is no proof of
 *   tests that would find the bug
 */
export interface Outcome {
  readonly result: 'caught' | 'survived' | 'broken';
  /** What caught it, or what went wrong. */
  readonly by: string;
  /** How many tests or seeds it took. */
  readonly effort: string;
  readonly tookMs: number;
}

export interface Finding extends Omit<Outcome, 'tookMs'> {
  /** The seed that broke a promise. */
  readonly seed?: number;
}

/** The time for one search of the simulator, or for each file of tests. */
const timeoutMs = 300_000;

export function describeCatcher(catcher: Catcher): string {
  if ('simulatorSeeds' in catcher)
    return `simulator${catcher.world ? ` (${catcher.world})` : ''}, up to ${catcher.simulatorSeeds} seeds from ${catcher.from ?? 1} on`;
  return catcher.named === undefined ? catcher.test : `${catcher.test} "${catcher.named}"`;
}

/** Runs one catcher in the copy of the project at `cwd`. */
export function find(catcher: Catcher, cwd: string, signal: AbortSignal): Promise<Finding> {
  if ('simulatorSeeds' in catcher) return simulator(catcher, cwd, signal);
  return catcher.test.endsWith('.py') ? unittest(catcher, cwd, signal) : vitest([catcher], cwd, signal);
}

function broken(why: string, { stdout, stderr, timedOut }: ChildResult): Finding {
  const said = `${stdout}\n${stderr}`.trim().slice(-600);
  return { result: 'broken', by: timedOut ? 'did not end in time' : `${why}: ${said}`, effort: '' };
}

async function simulator(
  { simulatorSeeds: seeds, from = 1, world }: SimulatorCatcher,
  cwd: string,
  signal: AbortSignal,
): Promise<Finding> {
  const child = await runChild(
    process.execPath,
    ['test/mutations/first-failing-seed.ts', String(seeds), String(from), world ?? ''],
    { cwd, timeoutMs, signal },
  );
  if (child.exitCode !== 0) return broken('the simulator ended', child);
  const { seed, check } = JSON.parse(child.stdout) as SeedReport;
  if (seed === null) return { result: 'survived', by: '', effort: `${seeds} seeds` };
  return { result: 'caught', by: `simulator: ${check}`, effort: counted(seed - from + 1, 'seed'), seed };
}

interface VitestReport {
  readonly testResults: readonly {
    readonly name: string;
    readonly message?: string;
    readonly status: string;
    readonly assertionResults: readonly { readonly status: string; readonly fullName: string }[];
  }[];
}

/** Runs tests until one fails. Either all catchers have names, or none. */
export async function vitest(catchers: readonly TestCatcher[], cwd: string, signal: AbortSignal): Promise<Finding> {
  const reportFile = join(cwd, 'vitest-report.json');
  rmSync(reportFile, { force: true });
  const names = catchers.flatMap(({ named }) => (named === undefined ? [] : [escaped(named)]));
  const paths = new Set(catchers.map(({ test }) => test));
  const child = await runChild(
    process.execPath,
    [
      'node_modules/vitest/vitest.mjs',
      'run',
      '--project=unit',
      '--project=isolated',
      '--bail=1',
      // Some bugs make a test hang, and its usual limit is nearly as long as that of this run.
      '--testTimeout=60000',
      // The copy shares node_modules with the project.
      '--experimental.fsModuleCachePath=module-cache',
      '--reporter=json',
      `--outputFile=${reportFile}`,
      ...(names.length === 0 ? [] : ['-t', names.join('|')]),
      ...paths,
    ],
    { cwd, timeoutMs: timeoutMs * paths.size, signal },
  );
  const report = readReport(reportFile);
  if (!report) return broken('no test ran', child);
  const files = report.testResults;
  const tests = files.flatMap((file) =>
    file.assertionResults.map(({ status, fullName }) => ({
      status,
      name: `${basename(file.name)}: ${fullName.trim()}`,
    })),
  );
  const ran = tests.filter(({ status }) => status === 'passed' || status === 'failed');
  const failed = ran.find(({ status }) => status === 'failed');
  if (failed) return { result: 'caught', by: failed.name, effort: counted(ran.length, 'test') };
  const unloaded = files.find((file) => file.status === 'failed');
  if (unloaded) return broken(`${unloaded.name} does not load: ${unloaded.message ?? ''}`, child);
  if (ran.length === 0 || child.exitCode !== 0) return broken('no test ran', child);
  return { result: 'survived', by: '', effort: counted(ran.length, 'test') };
}

function readReport(path: string): VitestReport | null {
  try {
    return JSON.parse(readFileSync(path, 'utf8')) as VitestReport;
  } catch {
    return null;
  }
}

async function unittest({ test, named }: TestCatcher, cwd: string, signal: AbortSignal): Promise<Finding> {
  const child = await runChild(
    process.env.PYTHON ?? 'python3',
    [
      ...['-m', 'unittest', 'discover', '--failfast', '-s', 'clients/python/tests', '-p', basename(test)],
      ...(named === undefined ? [] : ['-k', named]),
    ],
    { cwd, timeoutMs, signal },
  );
  const ran = Number(/^Ran (\d+) tests?/m.exec(child.stderr)?.[1] ?? 0);
  const [, failed, where] = /^(?:FAIL|ERROR): (\w+) \((.*)\)/m.exec(child.stderr) ?? [];
  if (ran === 0 || where?.includes('_FailedTest')) return broken('no test ran', child);
  if (failed) return { result: 'caught', by: `${basename(test)}: ${failed}`, effort: counted(ran, 'test') };
  if (child.exitCode !== 0) return broken('Python ended', child);
  return { result: 'survived', by: '', effort: counted(ran, 'test') };
}

const counted = (count: number, what: string) => `${count} ${what}${count === 1 ? '' : 's'}`;

const escaped = (text: string) => text.replace(/[.*+?^${}()|[\]\\]/g, '\\$&');
