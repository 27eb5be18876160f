import { expect, test } from 'vitest';
import { memoryBudget } from '../../../src/base/runtime/memory-budget.ts';

test('watches and open gRPC calls fit into the heap of a small member', () => {
  const heapBytes = 128 * 2 ** 20;
  const { watches, calls } = memoryBudget(heapBytes);
  // As measured, with a connection for each watch.
  expect(watches * 14_000 + calls * 3_300).toBeLessThan(heapBytes / 2);
  expect(memoryBudget(2 ** 30)).toMatchObject({ watches: 10_000, calls: 32_768 });
});
