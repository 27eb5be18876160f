/** The source of time. It is injected, like `Random`, so that the simulator can supply its own. */

/** A timer with a longer delay fires at once. */
export const maxTimerMs = 2 ** 31 - 1;

export interface Clock {
  /** Returns milliseconds on a clock that never goes back, and that changes of the system time do not affect. */
  monotonicMs(): number;
  /** Milliseconds since the Unix epoch. Only ever shown to people, never compared across machines. */
  wallMs(): number;
  /** Calls `callback` once after `delayMs`; returns a function that cancels it. */
  after(delayMs: number, callback: () => void): () => void;
}

export function delay(clock: Pick<Clock, 'after'>, delayMs: number): Promise<void> {
  return new Promise((resolve) => clock.after(delayMs, resolve));
}

export interface Random {
  /** An integer in `[0, bound)`. */
  integer(bound: number): number;
  /** Returns a random string of this many lowercase hexadecimal digits. */
  hex(digits: number): string;
}
