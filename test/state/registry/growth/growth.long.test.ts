/**
 * Each member applies each log entry, and does nothing else meanwhile. So this check compares the CPU time of an entry in a
 * state and in one of ten times its size. `TEST_GROWTH_TABLE=true` prints all times.
 */

import { expect, onTestFinished, test } from 'vitest';
import { RegistryState } from '../../../../src/state/registry/registry-state.ts';
import { type Growth, Meter, type Scenario } from './meter.ts';
import { scenarios } from './scenarios.ts';

/** A larger state misses the caches of the processor more often. A scan would show as 10, and a nested scan as 100. */
const maxFactors: Readonly<Record<Growth, number>> = { constant: 3, linear: 25 };

/** A smaller difference is within the noise of the measurement. */
const toleranceMicroseconds = 30;

/** The first round warms up. More rounds follow while an entry looks too steep, because noise passes and a scan does not. */
const rounds = { min: 2, max: 10 };
const maxRetryMs = 30_000;

function compare(small: Meter, large: Meter): { readonly text: string; readonly isSteep: boolean }[] {
  return Array.from(small.costs, ([what, { growth, microseconds: few }]) => {
    const many = large.costs.get(what)?.microseconds ?? Number.POSITIVE_INFINITY;
    const isSteep = many > few * maxFactors[growth] + toleranceMicroseconds;
    return { text: `${what} (${growth}): ${few} and ${many} µs`, isSteep };
  });
}

function findSteepEntries({ title, size = 200, fill, round }: Scenario): string[] {
  const [small, large] = [new Meter(), new Meter()];
  fill(small, size);
  fill(large, 10 * size);
  const deadline = performance.now() + maxRetryMs;
  const isUndecided = (): boolean =>
    compare(small, large).some(({ isSteep }) => isSteep) && performance.now() < deadline;
  for (let done = 0; done < rounds.min || (done < rounds.max && isUndecided()); done++) {
    // The large state comes first, so that the small one runs code that is just as well optimized.
    round(large, 10 * size);
    round(small, size);
  }
  const entries = compare(small, large);
  if (process.env.TEST_GROWTH_TABLE) console.log([title, ...entries.map(({ text }) => text)].join('\n  '));
  return entries.filter(({ isSteep }) => isSteep).map(({ text }) => text);
}

test.for(scenarios.map((each) => [each.title, each] as const))('%s', { timeout: 600_000 }, ([, scenario]) => {
  // The check of the invariants reads the whole state after an entry.
  const { inspect } = RegistryState;
  RegistryState.inspect = undefined;
  onTestFinished(() => {
    RegistryState.inspect = inspect;
  });
  expect(findSteepEntries(scenario)).toEqual([]);
});
