import type { Clock } from '../../shared/base/clock.ts';
import { periodMs } from './heartbeat-pace.ts';

/** The leader's periods end this much later than those of its followers, so that their commands have reached it. */
export const gatherMs = 5;

/** The wall clock is read this rarely. However it jumps, it can then cause only one extra command in this time. */
const alignEveryMs = 5_000;

/**
 * Divides time into periods that end together on all members. Busy members send their heartbeats at these ends, and
 * so share one round of consensus. A member whose wall clock differs gets a round of its own.
 */
export class SharedPeriods {
  readonly #clock: Clock;
  #wallAheadMs = 0;
  #alignedMs = Number.NEGATIVE_INFINITY;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Returns the end of the current period on the monotonic clock. It is at most `periodMs` away. */
  endMs(isLeader: boolean): number {
    const nowMs = this.#clock.monotonicMs();
    if (nowMs - this.#alignedMs >= alignEveryMs) {
      this.#alignedMs = nowMs;
      this.#wallAheadMs = Math.round(this.#clock.wallMs() - nowMs) % periodMs;
    }
    const shiftMs = this.#wallAheadMs - (isLeader ? gatherMs : 0);
    return (Math.floor((nowMs + shiftMs) / periodMs) + 1) * periodMs - shiftMs;
  }
}
