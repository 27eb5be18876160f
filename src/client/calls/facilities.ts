import { maxTimerMs } from '../../shared/base/clock.ts';

/** The clock, the timers and the random numbers of a client. Tests and the simulator replace them. */
export interface Facilities {
  /** Milliseconds on a clock that never goes back. */
  monotonicMs(): number;
  /** Calls `callback` once after `delayMs`; returns a function that cancels it. */
  after(delayMs: number, callback: () => void): () => void;
  /** Returns a random number that is at least 0 and less than 1. */
  random(): number;
}

/**
 * A timer that is this late was delayed by other work of the process. Timers run before the sockets are read, so a response that
 * has arrived would count as timed out. Therefore the timer waits a little longer.
 */
const lateMs = 50;

export const systemFacilities: Facilities = {
  monotonicMs: () => performance.now(),
  after(delayMs, callback) {
    const waitMs = Math.max(0, Math.min(maxTimerMs, Math.ceil(delayMs)));
    const dueMs = performance.now() + waitMs;
    let timer = setTimeout(() => {
      if (performance.now() - dueMs < lateMs) callback();
      else timer = setTimeout(callback, lateMs);
    }, waitMs);
    return () => clearTimeout(timer);
  },
  // Some programs seed or replace `Math.random`. Their instances must still get different ids.
  random: () => (crypto.getRandomValues(new Uint32Array(1))[0] ?? 0) / 2 ** 32,
};

/** Resolves after `delayMs`, or when the signal is aborted. */
export function sleep(facilities: Facilities, delayMs: number, signal?: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    if (signal?.aborted) return resolve();
    const done = () => {
      cancel();
      signal?.removeEventListener('abort', done);
      resolve();
    };
    const cancel = facilities.after(delayMs, done);
    signal?.addEventListener('abort', done);
  });
}
