const failuresBeforePause = 3;
const firstPauseMs = 1_000;
const maxPauseMs = 30_000;

/** Pauses one registration of an instance for the calls of this process, with an exponential backoff. */
export class CircuitBreaker {
  /** The number of attempts that have begun at the instance, and not ended. */
  inFlight = 0;
  #failuresInARow = 0;
  #isTripped = false;
  #pauseMs = 0;
  #pausedUntilMs = Number.NEGATIVE_INFINITY;

  /** Whether the instance has failed enough for a pause, and has not passed its tests since. */
  get isTripped(): boolean {
    return this.#isTripped;
  }

  get #hasHadPause(): boolean {
    return this.#pauseMs > 0;
  }

  isPaused(nowMs: number): boolean {
    return nowMs < this.#pausedUntilMs;
  }

  /** After a pause, the breaker is half open: one call at a time tests whether the instance works again. */
  isAvailable(nowMs: number): boolean {
    return !this.#hasHadPause || (!this.isPaused(nowMs) && this.inFlight === 0);
  }

  reset(): void {
    this.#failuresInARow = 0;
    this.#isTripped = false;
    this.#pauseMs = 0;
    this.#pausedUntilMs = Number.NEGATIVE_INFINITY;
  }

  /**
   * Counts a failure that pauses the instance only if it repeats, or if it was a test.
   * @param isImprobable whether the rate of failures at the instance's siblings does not explain those of the instance
   * @param mayPause if this is false, a breaker that had no pause yet trips, but leaves the instance its calls
   */
  failed(nowMs: number, isImprobable: boolean, mayPause: boolean): void {
    if (++this.#failuresInARow >= failuresBeforePause && isImprobable) this.#isTripped = true;
    if (this.#isTripped && (mayPause || this.#hasHadPause)) this.trip(nowMs);
  }

  /** Calls that fail together, as at a crash, lengthen the pause only once. */
  trip(nowMs: number): void {
    if (this.isPaused(nowMs)) return;
    this.#isTripped = true;
    this.#pauseMs = Math.min(maxPauseMs, this.#pauseMs * 2 || firstPauseMs);
    this.#pausedUntilMs = nowMs + this.#pauseMs;
  }
}
