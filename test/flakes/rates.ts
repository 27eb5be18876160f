import { stripVTControlCharacters } from 'node:util';
import type { JsonTestResults } from 'vitest/node';
import { pathInProject } from '../durations/durations.ts';

export interface Failure {
  /** The file, and the title of the test unless the file has failed as a whole. */
  readonly test: string;
  readonly message: string;
}

const shownLines = 8;

/** Lists the failures in the JSON report of one run of Vitest. */
export function failuresIn({ testResults }: JsonTestResults): Failure[] {
  return testResults.flatMap(({ name, status, message, assertionResults }) => {
    const file = pathInProject(name);
    const failures = assertionResults
      .filter((result) => result.status === 'failed')
      .map(({ fullName, failureMessages }) => ({ test: `${file}: ${fullName}`, message: failureMessages?.[0] ?? '' }));
    return status === 'failed' && failures.length === 0 ? [{ test: file, message }] : failures;
  });
}

/** Gives the rate of failed runs, and then that of each test with its first error. The worst test comes first. */
export function describeRates(runs: readonly (readonly Failure[])[]): string {
  const rate = (count: number) => `${count} of ${runs.length} runs (${Math.round((100 * count) / runs.length)} %)`;
  const tests = [...Map.groupBy(runs.flat(), ({ test }) => test)].map(([test, [first]]) => ({
    test,
    count: runs.filter((failures) => failures.some((each) => each.test === test)).length,
    lines: stripVTControlCharacters(first?.message ?? '').split('\n', shownLines),
  }));
  return [
    `${rate(runs.filter((failures) => failures.length > 0).length)} have failed.`,
    ...tests
      .toSorted((one, other) => other.count - one.count)
      .map(({ test, count, lines }) => [`${rate(count)}: ${test}`, ...lines].join('\n    ')),
  ].join('\n\n');
}
