// Not the global: timers of an earlier file can run while another one has replaced it with a fake.
import { performance } from 'node:perf_hooks';
import { afterEach, beforeEach, vi } from 'vitest';
import { systemFacilities } from '../../src/client/calls/facilities.ts';

const { after: afterRealTime } = systemFacilities;

/** Stands still while this process computes, or could compute but gets no core. Whole, so that sums are exact. */
export const idleMs = () => Math.floor(performance.eventLoopUtilization().idle);

function after(delayMs: number, callback: () => void): () => void {
  const dueMs = idleMs() + delayMs;
  const check = () => {
    if (idleMs() >= dueMs) callback();
    else cancel = afterRealTime(dueMs - idleMs(), check);
  };
  let cancel = afterRealTime(delayMs, check);
  return () => cancel();
}

function timeout(delayMs: number): AbortSignal {
  const ending = new AbortController();
  after(delayMs, () => ending.abort(new DOMException('The operation timed out.', 'TimeoutError')));
  return ending.signal;
}

/**
 * The clients and commands of a test file count only the time in which the process has nothing to do. If their members run in
 * the same process, a time limit ends only when a member does not respond, and not because the machine is busy.
 */
export function useIdleClock(): void {
  let spies: { mockRestore(): void }[] = [];
  beforeEach(() => {
    spies = [
      vi.spyOn(systemFacilities, 'monotonicMs').mockImplementation(idleMs),
      vi.spyOn(systemFacilities, 'after').mockImplementation(after),
      vi.spyOn(AbortSignal, 'timeout').mockImplementation(timeout),
    ];
  });
  afterEach(() => {
    for (const spy of spies) spy.mockRestore();
  });
}
