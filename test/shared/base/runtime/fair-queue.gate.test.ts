import { expect, test } from 'vitest';
import { FairQueue } from '../../../../src/shared/base/runtime/fair-queue.ts';

test('clients take turns, and each gets its items in order', () => {
  const queue = new FairQueue<string>();
  for (let i = 0; i < 3_000; i++) queue.push('busy', `busy-${i}`);
  queue.push('other', 'other-0');
  const taken = Array.from({ length: 3_001 }, () => queue.shift());
  const expected = Array.from({ length: 3_000 }, (_, i) => `busy-${i}`);
  expected.splice(1, 0, 'other-0');
  expect(taken).toEqual(expected);
  expect([queue.isEmpty, queue.shift()]).toEqual([true, undefined]);
});

test('taking an item does not take longer when many wait', () => {
  const timeOf = (waiting: number) => {
    const queue = new FairQueue<number>();
    for (let i = 0; i < waiting; i++) queue.push('client', i);
    const startMs = performance.now();
    for (let i = 0; i < 2_000; i++) queue.shift();
    return performance.now() - startMs;
  };
  timeOf(1_000);
  // `shift` of an array took 400 times as long.
  const slower = Math.min(...Array.from({ length: 5 }, () => timeOf(200_000) / timeOf(2_000)));
  expect(slower).toBeLessThan(30);
});
