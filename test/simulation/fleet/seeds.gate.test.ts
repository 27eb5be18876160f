import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { timeLimit } from '../../background/time-limit.ts';
import { isLongRun } from '../../long-run.ts';
import { SimulatedRandom } from '../random.ts';
import { keptPromises, live } from './live.ts';
import { plainDay, randomDay } from './random-day.ts';

const limitMs = timeLimit(120_000);

/** The plain day of each of these seeds has found a fault of the reports. Seeds 122 and 324 have containers. */
const seeds = [33, 122, 324, 22_032, ...(isLongRun ? [10, 27, 28, 29, 31, 54, 124, 126] : [])];

test.each(seeds)(
  'a fleet keeps its promises under seed %i',
  async (seed) => {
    const day = plainDay(new SimulatedRandom(`fleet ${seed}`));
    const story = await live(day);
    expect(story.breaches, `${day}\n----\n${story.text}`).toEqual([]);
    expect(story.counts['4-wrong-count'], 'the looks at which the reports were judged').toBeGreaterThan(0);
  },
  limitMs,
);

test('a day has the same course every time', { timeout: limitMs }, async () => {
  const day = randomDay(new SimulatedRandom('fleet 33'));
  const tell = async () => (await live(day, keptPromises, false)).text;
  expect(await tell()).toBe(await tell());
});

test.each([
  'truth.ts',
  'bounds.ts',
  'capacity.ts',
  'usual-number.ts',
  'counter-evidence.ts',
  'day.ts',
  'hearing.ts',
  'attempts.ts',
  'seen-calls.ts',
  'recorded-changes.ts',
  'promises/calls-succeed.ts',
  'promises/errors-bounded.ts',
  'promises/witnesses-heard.ts',
])('%s takes no rule from the product', (file) => {
  expect(readFileSync(new URL(file, import.meta.url), 'utf8')).not.toContain('/src/');
});
