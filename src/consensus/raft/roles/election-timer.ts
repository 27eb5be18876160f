import type { RaftConfig } from '../types.ts';

/** Decides how long a member waits for a leader before it campaigns. */
export class ElectionTimer {
  readonly #config: RaftConfig;
  #startTick = 0;
  /**
   * The timeout is drawn from `[electionTicks, 2 * electionTicks)` for each campaign and each new leader. It is longer
   * after failed elections, and shorter after a report that the leader's process has ended.
   */
  #timeoutTicks: number;
  /** The number of terms that this member has entered since it last knew a leader. */
  #termsWithoutLeader = 0;

  constructor(config: RaftConfig) {
    this.#config = config;
    this.#timeoutTicks = this.#draw(0);
  }

  isDue(nowTick: number): boolean {
    return nowTick - this.#startTick >= this.#timeoutTicks;
  }

  /** Restarts the timer with a new random timeout. */
  restart(nowTick: number, failedElections = Math.max(0, this.#termsWithoutLeader - 1)): void {
    this.#startTick = nowTick;
    this.#timeoutTicks = this.#draw(failedElections);
  }

  /** Restarts the timer with the same timeout, after a message from the leader. */
  postpone(nowTick: number): void {
    this.#startTick = nowTick;
  }

  /** Makes the timer expire in `waitTicks`, unless it expires earlier anyway. */
  shorten(nowTick: number, waitTicks: number): void {
    if (nowTick + waitTicks >= this.#startTick + this.#timeoutTicks) return;
    this.#startTick = nowTick;
    this.#timeoutTicks = waitTicks;
  }

  termEntered(): void {
    this.#termsWithoutLeader++;
  }

  leaderFound(): void {
    this.#termsWithoutLeader = 0;
  }

  /**
   * Draws a random timeout, which grows with each failed election. A vote counts only once it is stored, and on slow
   * disks this can take longer than the configured timeout.
   */
  #draw(failedElections: number): number {
    const { electionTicks, writeStallTicks, randomInteger } = this.#config;
    const ticks = Math.min(electionTicks * 2 ** failedElections, Math.max(electionTicks, writeStallTicks));
    return ticks + randomInteger(ticks);
  }
}
