import { randomBytes, randomInt } from 'node:crypto';
import { performance } from 'node:perf_hooks';
import { clearImmediate, setImmediate } from 'node:timers';
import type { Clock, Random } from '../clock.ts';

/**
 * The operating system's clocks and timers. The monotonic clock is imported: if a test replaces the global one, that one starts at 0.
 */
export const systemClock: Clock = {
  monotonicMs: () => performance.now(),
  wallMs: () => Date.now(),
  after(delayMs, callback) {
    if (delayMs <= 0) {
      // After the poll phase: everything that arrived in this turn of the loop is gathered first.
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

/** @returns `null` if it is unknown: on Linux, this opens a file, which fails while too many are open */
export function processMemoryBytes(): number | null {
  try {
    return process.memoryUsage.rss();
  } catch {
    return null;
  }
}
