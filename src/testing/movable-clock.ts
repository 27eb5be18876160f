import { setImmediate } from 'node:timers';
import type { Clock } from '../shared/base/clock.ts';
import { systemClock } from '../shared/base/runtime/system-facilities.ts';

/** This many iterations of the event loop are enough to write, commit and apply whatever a timer has started. */
const iterationsPerTimer = 8;

/** The most that the clock may run past a due timer. Any further delay counts as a pause of the process. */
const maxLateMs = 50;

export const nextIteration = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

interface Timer {
  readonly atMs: number;
  readonly callback: () => void;
  cancel: () => void;
}

/**
 * A system clock that a test can also move forward. It stands still while the process is paused, as at a breakpoint.
 * Otherwise the member would refuse writes after the pause, and would not count the paused time against leases,
 * although `advance` does.
 */
export class MovableClock implements Clock {
  /** New clocks follow this clock between the calls of `advance`. Manifest's own tests replace it. */
  static source: Clock = systemClock;

  readonly #source = MovableClock.source;
  readonly #timers = new Set<Timer>();
  #aheadMs = 0;
  #pausedMs = 0;
  /** Whether work was scheduled for the next iteration of the event loop. */
  #isBusy = false;
  /** The monotonic time at which `hold` has stopped the clock. */
  #heldAtMs: number | null = null;

  monotonicMs(): number {
    const nowMs = this.#source.monotonicMs() + this.#aheadMs - this.#pausedMs;
    const excessMs = Math.max(0, nowMs - (this.#heldAtMs ?? (this.#next()?.atMs ?? nowMs) + maxLateMs));
    this.#pausedMs += excessMs;
    return nowMs - excessMs;
  }

  wallMs(): number {
    return this.#source.wallMs() + this.#aheadMs;
  }

  after(delayMs: number, callback: () => void): () => void {
    if (delayMs <= 0) {
      this.#isBusy = true;
      return this.#source.after(0, callback);
    }
    const timer: Timer = {
      atMs: this.monotonicMs() + delayMs,
      callback,
      cancel: () => {},
    };
    this.#runIn(delayMs, timer);
    this.#timers.add(timer);
    return () => {
      timer.cancel();
      this.#timers.delete(timer);
    };
  }

  /** Moves the clock from timer to timer, so everything happens in the same order as if the time had passed. */
  async advance(durationMs: number): Promise<void> {
    if (this.#heldAtMs !== null) {
      this.#aheadMs += durationMs;
      return;
    }
    const untilMs = this.monotonicMs() + durationMs;
    for (let next = this.#next(); next && next.atMs <= untilMs; next = this.#next()) {
      this.#moveTo(next.atMs);
      this.#run(next);
      await nextIteration();
      // The extra iterations are skipped for timers that start no work. Most start none, and an hour has 36,000 timers.
      if (!this.#isBusy) continue;
      for (let iteration = 1; iteration < iterationsPerTimer; iteration++) await nextIteration();
      this.#isBusy = false;
    }
    this.#moveTo(untilMs);
  }

  /** Stops the monotonic clock and its timers until `release`. Only the wall clock moves meanwhile. */
  hold(): void {
    this.#heldAtMs = this.monotonicMs();
  }

  release(): void {
    const nowMs = this.monotonicMs();
    this.#heldAtMs = null;
    for (const timer of this.#timers) {
      timer.cancel();
      this.#runIn(Math.max(1, timer.atMs - nowMs), timer);
    }
  }

  #next(): Timer | null {
    let next: Timer | null = null;
    for (const timer of this.#timers) if (!next || timer.atMs < next.atMs) next = timer;
    return next;
  }

  #moveTo(ms: number): void {
    this.#aheadMs += Math.max(0, ms - this.monotonicMs());
  }

  #runIn(delayMs: number, timer: Timer): void {
    timer.cancel = this.#source.after(delayMs, () => {
      if (this.#heldAtMs !== null) return;
      const leftMs = timer.atMs - this.monotonicMs();
      if (leftMs > maxLateMs) this.#runIn(leftMs, timer);
      else this.#run(timer);
    });
  }

  #run(timer: Timer): void {
    timer.cancel();
    if (this.#timers.delete(timer)) timer.callback();
  }
}
