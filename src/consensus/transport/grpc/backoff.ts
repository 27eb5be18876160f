import { backoffMs, jittered } from '../../../shared/base/backoff.ts';

/** Counts the failures of a connection, and returns the pause before each retry. */
export class Backoff {
  readonly #firstMs: number;
  readonly #longestMs: number;
  #failures = 0;

  constructor(firstMs: number, longestMs: number) {
    this.#firstMs = firstMs;
    this.#longestMs = longestMs;
  }

  nextDelayMs(): number {
    return jittered(backoffMs(this.#firstMs, this.#longestMs, this.#failures++), Math.random());
  }

  reset(): void {
    this.#failures = 0;
  }
}
