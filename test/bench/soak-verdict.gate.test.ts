import { expect, test } from 'vitest';
import { compareThirds, hasWorked, type Sample } from '../../scripts/soak/verdict.ts';

const hourSeconds = 3_600;

function samplesOf(heapAt: (minute: number) => number, process = 'member'): Sample[] {
  return Array.from({ length: 120 }, (_, i) => ({ seconds: 30 * (i + 1), process, heapMiB: heapAt((i + 1) / 2) }));
}

test.each<[string, string, (minute: number) => number]>([
  ['a store that fills in the first third', 'level', (minute) => 40 + 2 * Math.min(minute, 20)],
  ['a cache that fills and empties', 'level', (minute) => 60 + 4 * (minute % 7)],
  ['one high sample', 'level', (minute) => (minute === 50 ? 120 : 60)],
  ['a steady leak', 'grows', (minute) => 60 + minute / 3],
  ['a leak below a cache that fills and empties', 'grows', (minute) => 60 + 4 * (minute % 7) + minute / 2],
  ['a leak that begins late', 'grows', (minute) => 60 + Math.max(0, minute - 50)],
])('%s gets the verdict "%s"', (_, verdict, heapAt) => {
  expect(compareThirds(samplesOf(heapAt), hourSeconds)).toMatchObject([{ measure: 'heapMiB', verdict }]);
});

test('each process has its own verdict, and one without samples in the last third does not pass', () => {
  const samples = [
    ...samplesOf(() => 200),
    ...samplesOf((m) => m, 'gateway'),
    ...samplesOf(() => 9, 'sync').slice(0, 80),
  ];
  expect(compareThirds(samples, hourSeconds).map(({ verdict }) => verdict)).toEqual(['level', 'grows', 'no samples']);
});

test.each([
  [0, 0, false],
  [98, 2, false],
  [99, 1, true],
])('a load with %i successes and %i failures has worked: %s', (succeeded, failed, expected) => {
  expect(hasWorked({ succeeded, failed })).toBe(expected);
});
