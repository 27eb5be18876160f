import { randomBytes, randomInt } from 'node:crypto';
import { performance } from 'node:perf_hooks';
import { clearImmediate, setImmediate } from 'node:timers';
import type { Clock, Random } from '../clock.ts';

/**
 * The operating system's clocks and timers. `performance` is imported instead of using the global object, because a
 * test's fake timers replace the global object with a clock that starts at 0.
 */
export const systemClock: Clock = {
  monotonicMs: () => performance.now(),
  wallMs: () => Date.now(),
  after(delayMs, callback) {
    if (delayMs <= 0) {
      // An immediate runs after the poll phase, so all input of this iteration of the event loop is read first.
      const immediate = setImmediate(callback);
      return () => clearImmediate(immediate);
    }
    const timer = setTimeout(callback, delayMs);
    return () => clearTimeout(timer);
  },
};

export const systemRandom: Random = {
  integer: (bound) => randomInt(bound),
  hex: (digits) =>
    randomBytes(Math.ceil(digits / 2))
      .toString('hex')
      .slice(0, digits),
};

/**
 * Returns the resident memory, or `null` if it is unknown. On Linux, this opens a file, which fails while too many are
 * open.
 */
export function processMemoryBytes(): number | null {
  try {
    return process.memoryUsage.rss();
  } catch {
    return null;
  }
}
