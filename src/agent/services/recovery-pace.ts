import type { Facilities } from '../../client/calls/facilities.ts';
import { backoffMs, jittered } from '../../shared/base/backoff.ts';
import { RequestLane } from '../forward/lane.ts';
import { NoMemberError } from '../member-link.ts';

/** Each request in progress needs a connection of its own, and a busy member accepts new connections only slowly. */
const maxRequests = 4;

/** Even the shortest pause lasts the second for which an overloaded member asks in `Retry-After`. */
const firstPauseMs = 2_000;
const longestPauseMs = 30_000;

/**
 * Paces the requests that give the members what they have lost. After a restart of the cluster, all agents have such
 * requests for all their instances. So an agent sends only a few at a time, and pauses all of them if one is not served.
 */
export class RecoveryPace {
  readonly #facilities: Facilities;
  readonly #lane = new RequestLane(maxRequests);
  #pausesInARow = 0;
  #pausedUntilMs = Number.NEGATIVE_INFINITY;

  constructor(facilities: Facilities) {
    this.#facilities = facilities;
  }

  /** The rest of the current pause, or 0. Instances that retry after this time can share one confirmation again. */
  get pauseMs(): number {
    return Math.max(0, this.#pausedUntilMs - this.#facilities.monotonicMs());
  }

  /** @throws NoMemberError during a pause or if the signal is aborted, and what `send` throws */
  async run<T>(signal: AbortSignal, send: () => Promise<T>): Promise<T> {
    try {
      return await this.#lane.run(signal, () => this.runNow(signal, send));
    } catch (error) {
      throw error === signal.reason ? new NoMemberError('No member has responded in time.') : error;
    }
  }

  /** Call this when a member responds again after an outage, or has accepted a write. Returns whether there was a pause. */
  endPause(): boolean {
    const wasPaused = this.pauseMs > 0;
    this.#pausedUntilMs = Number.NEGATIVE_INFINITY;
    return wasPaused;
  }

  /** Works like `run`, for a sender that limits its requests itself. */
  async runNow<T>(signal: AbortSignal, send: () => Promise<T>): Promise<T> {
    if (this.pauseMs > 0) throw new NoMemberError('The agent waits, because no member has served its last request.');
    try {
      const result = await send();
      this.#pausesInARow = 0;
      return result;
    } catch (error) {
      // Requests that fail together begin only one pause.
      if (error instanceof NoMemberError && !signal.aborted && this.pauseMs === 0) this.#beginPause();
      throw error;
    }
  }

  #beginPause(): void {
    const pauseMs = backoffMs(firstPauseMs, longestPauseMs, this.#pausesInARow++);
    this.#pausedUntilMs = this.#facilities.monotonicMs() + jittered(pauseMs, this.#facilities.random());
  }
}
