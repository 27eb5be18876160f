import type { CallFailure } from '../../model/causes/call-reports.ts';

/**
 * How an attempt has ended:
 * - `worked`: the instance has responded with a status other than 502, 503 and 504
 * - `unreached`: no connection was made, so the instance has not seen the request
 * - `failed`: the instance may have seen the request
 * - `cancelled`: the caller has given up or made a mistake, which says nothing about the instance
 */
export type Outcome = 'worked' | 'unreached' | 'failed' | 'cancelled';

const failuresBeforePause = 3;
const firstPauseMs = 1_000;
const longestPauseMs = 30_000;

/** The status 500 is no failure of the instance, because one bad request could then pause all instances. */
export function outcomeOfStatus(status: number): Outcome {
  return status >= 502 && status <= 504 ? 'failed' : 'worked';
}

export function failureOfStatus(status: number): CallFailure | undefined {
  return outcomeOfStatus(status) === 'failed' ? (String(status) as CallFailure) : undefined;
}

/** What the calls of this process have shown about one registration of an instance. */
export class Experience {
  #openCalls = 0;
  #failuresInARow = 0;
  #pauseMs = 0;
  #pausedUntilMs = Number.NEGATIVE_INFINITY;

  get openCalls(): number {
    return this.#openCalls;
  }

  /** Whether the instance was paused, and no call has worked since. */
  get isDoubted(): boolean {
    return this.#pauseMs > 0;
  }

  /** After a pause, one call at a time tests whether the instance works again. */
  isAvailable(nowMs: number): boolean {
    return !this.isDoubted || (nowMs >= this.#pausedUntilMs && this.#openCalls === 0);
  }

  begin(): void {
    this.#openCalls++;
  }

  end(outcome: Outcome, nowMs: number): void {
    this.#openCalls--;
    if (outcome === 'worked') {
      this.#failuresInARow = 0;
      this.#pauseMs = 0;
      this.#pausedUntilMs = Number.NEGATIVE_INFINITY;
      return;
    }
    // Calls that fail together, as at a crash, lengthen the pause only once.
    if (outcome === 'cancelled' || nowMs < this.#pausedUntilMs) return;
    if (++this.#failuresInARow < failuresBeforePause && outcome === 'failed' && !this.isDoubted) return;
    this.#pauseMs = Math.min(longestPauseMs, this.#pauseMs * 2 || firstPauseMs);
    this.#pausedUntilMs = nowMs + this.#pauseMs;
  }
}
