import { expect, test } from 'vitest';
import { memoryBudget } from '../../../src/base/runtime/memory-budget.ts';

test('open gRPC calls fit into the heap of a small member', () => {
  const heapBytes = 128 * 2 ** 20;
  const { calls } = memoryBudget(heapBytes);
  // As measured.
  expect(calls * 3_300).toBeLessThan(heapBytes / 4);
  expect(memoryBudget(2 ** 30)).toMatchObject({ calls: 32_768 });
});
