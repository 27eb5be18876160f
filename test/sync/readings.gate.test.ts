import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { sleep } from '../../src/client/calls/facilities.ts';
import { OriginError } from '../../src/sync/origin-error.ts';
import { Readings } from '../../src/sync/readings.ts';
import { facilities, pass } from './local-registry.ts';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

/** Returns the pauses between attempts that succeed at first, last for the given times, and then fail. */
async function pausesOf(random: number, lastingMs: readonly number[]): Promise<number[]> {
  const stopping = new AbortController();
  onTestFinished(() => stopping.abort());
  const log = { info: vi.fn(), warn: vi.fn() };
  const reading = new Readings({ ...facilities, random: () => random }, log, { problemOf: () => 'down' }).add();
  const pauses: number[] = [];
  let failedMs: number | undefined;
  const attempt = async () => {
    if (failedMs !== undefined) pauses.push(Date.now() - failedMs);
    if (pauses.length === lastingMs.length) return stopping.abort();
    reading.succeeded();
    await sleep(facilities, lastingMs[pauses.length] ?? 0);
    failedMs = Date.now();
    throw new OriginError('down', 'unavailable');
  };
  void reading.repeat(attempt, { signal: stopping.signal, longestPauseMs: 500 });
  await pass(60_000);
  return pauses;
}

test('the pause doubles up to its limit, and is reset only after an attempt that has lasted', async () => {
  expect(await pausesOf(1, [1, 1, 1, 1, 1, 600, 1])).toEqual([100, 200, 400, 500, 500, 100, 200]);
});

test('jitter shortens a pause by up to a half', async () => {
  expect(await pausesOf(0, [1, 1, 1, 1])).toEqual([50, 100, 200, 250]);
});
