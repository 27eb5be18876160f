import { expect, test } from 'vitest';
import { inOneGo, longStep, type Sliced, slice, sorting } from '../../../src/shared/base/slices.ts';

/** Does steps that take `stepMs` each. @returns the steps of each slice, and how often the clock was read */
function run(steps: number, stepMs: number, size = 1) {
  let done = 0;
  let readings = 0;
  const monotonicMs = () => {
    readings++;
    return done * stepMs;
  };
  function* working(): Sliced<void> {
    while (++done < steps) if (slice.isOver(size)) yield;
  }
  const work = working();
  const slices: number[] = [];
  for (let before = 0; done < steps; before = done) {
    slice.run(work, { monotonicMs }, slices.length === 0);
    slices.push(done - before);
  }
  return { slices, readings };
}

test('a slice takes 2 ms, and the first one much less', () => {
  expect(run(1_000, 1 / 128).slices).toEqual([48, 256, 256, 256, 184]);
});

test('the clock is read after 16 short steps, and after each long one', () => {
  expect(run(16, 1).readings).toBe(0);
  expect(run(1_600, 1e-6).readings).toBe(99);
  expect(run(7, 1, longStep).slices).toEqual([2, 2, 2, 1]);
});

test('steps are counted if the clock stands still, as in the simulation', () => {
  expect(run(2_500, 0).slices).toEqual([128, 1_024, 1_024, 324]);
});

test.each([0, 1, 201, 1_500])('sorts %i items in slices, and keeps the order of equal ones', (length) => {
  const items = Array.from({ length }, (_, i) => ({ i, key: (i * 7_919) % 101 }));
  const byKey = (one: { key: number }, other: { key: number }) => one.key - other.key;
  expect(inOneGo(sorting(items, byKey))).toEqual(items.toSorted(byKey));
});
