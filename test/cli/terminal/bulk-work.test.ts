import { EventEmitter } from 'node:events';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { inBulk } from '../../../src/cli/terminal/bulk-work.ts';
import type { CommandIo } from '../../../src/cli/terminal/command-io.ts';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

/** Each item takes as many milliseconds as it says. A negative item fails after that time. */
function start(items: readonly number[], isTerminal = false) {
  const seen = { progress: [] as string[], begun: [] as number[], reported: [] as number[] };
  const signals = new EventEmitter();
  const showProgress = isTerminal ? (text: string) => seen.progress.push(text) : undefined;
  const outcome = inBulk(items, { signals, showProgress } as unknown as CommandIo, {
    unit: 'things',
    limit: 2,
    async run(item) {
      seen.begun.push(item);
      await new Promise((resolve) => setTimeout(resolve, Math.abs(item)));
      if (item < 0) throw new Error('broken');
      return item;
    },
    report: (result) => seen.reported.push(result),
  }).then(
    () => 'done',
    (error: Error) => error.message,
  );
  return { seen, signals, outcome };
}

test('limits the concurrency, and reports in the order of the items', async () => {
  const { seen, signals, outcome } = start([3_000, 10, 20]);
  expect(seen.begun).toEqual([3_000, 10]);
  await vi.advanceTimersByTimeAsync(3_000);
  expect([await outcome, seen.reported, seen.progress, signals.eventNames()]).toEqual([
    'done',
    [3_000, 10, 20],
    [],
    [],
  ]);
});

test('shows the progress on a terminal after a second, and clears it', async () => {
  const { seen } = start([10, 1_500], true);
  await vi.advanceTimersByTimeAsync(999);
  expect(seen.progress).toEqual([]);
  await vi.advanceTimersByTimeAsync(501);
  expect(seen.progress).toEqual(['1 of 2 things done', '']);
});

test('finishes the running items after a signal, and begins no other', async () => {
  const { seen, signals, outcome } = start([10, 20, 30]);
  signals.emit('SIGTERM');
  await vi.advanceTimersByTimeAsync(100);
  expect([await outcome, seen.reported]).toEqual(['interrupted after 2 of 3 things', [10, 20]]);
});

test('reports an item that succeeds after another has failed', async () => {
  const { seen, outcome } = start([-10, 20, 30]);
  await vi.advanceTimersByTimeAsync(100);
  expect([await outcome, seen.begun, seen.reported]).toEqual(['broken', [-10, 20], [20]]);
});
