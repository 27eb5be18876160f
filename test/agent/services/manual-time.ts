import { setImmediate } from 'node:timers/promises';
import type { Facilities } from '../../../src/client/calls/facilities.ts';

/** Time passes only when the test says so. */
export class ManualTime implements Facilities {
  readonly #timers = new Set<{ readonly atMs: number; readonly callback: () => void }>();
  #nowMs = 0;

  monotonicMs = () => this.#nowMs;
  random = () => 0.5;

  after(delayMs: number, callback: () => void): () => void {
    const timer = { atMs: this.#nowMs + delayMs, callback };
    this.#timers.add(timer);
    return () => this.#timers.delete(timer);
  }

  /** @param settle runs after each timer, and waits for the work that the timer has started */
  async pass(durationMs: number, settle: () => Promise<unknown> = () => setImmediate()): Promise<void> {
    const untilMs = this.#nowMs + durationMs;
    for (;;) {
      await settle();
      const [next] = [...this.#timers].sort((a, b) => a.atMs - b.atMs);
      if (!next || next.atMs > untilMs) break;
      this.#nowMs = next.atMs;
      this.#timers.delete(next);
      next.callback();
    }
    this.#nowMs = untilMs;
  }
}
