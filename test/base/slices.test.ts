import { expect, test } from 'vitest';
import { inOneGo, Pace, type Sliced, sorting } from '../../src/base/slices.ts';

test('work in slices is the same in one go', () => {
  function* counting(): Sliced<number> {
    let count = 0;
    while (count < 3) {
      yield;
      count++;
    }
    return count;
  }
  expect(inOneGo(counting())).toBe(3);
});

test('a pace asks for a pause after so many steps, and the first time sooner: many may begin at once', () => {
  const pace = new Pace(80);
  const pauses: number[] = [];
  for (let step = 1; step <= 250; step++) if (pace.isOver()) pauses.push(step);
  expect(pauses).toEqual([10, 90, 170, 250]);
});

test('steps that come many at a time are counted, and the rest of them is not carried over', () => {
  const pace = new Pace(10);
  expect([1, 1, 9, 1, 30, 9, 1].map((steps) => pace.isOver(steps))).toEqual([
    false,
    true,
    false,
    true,
    true,
    false,
    true,
  ]);
});

test.each([0, 1, 201, 1_500])('sorts %i items in slices, and keeps the order of equal ones', (length) => {
  const items = Array.from({ length }, (_, i) => ({ i, key: (i * 7_919) % 101 }));
  const byKey = (one: { key: number }, other: { key: number }) => one.key - other.key;
  expect(inOneGo(sorting(items, byKey, new Pace(100)))).toEqual(items.toSorted(byKey));
});
