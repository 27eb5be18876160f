import type { RaftConfig } from '../types.ts';

/** How long a member waits for a leader before it campaigns. */
export class ElectionTimer {
  readonly #config: RaftConfig;
  #startTick = 0;
  /**
   * In `[electionTicks, 2 * electionTicks)`, drawn anew for each campaign and each leader. Longer after failed elections, and
   * shorter while the leader's process may be gone.
   */
  #timeoutTicks: number;
  /** Terms that this member entered since it last knew a leader. */
  #termsWithoutLeader = 0;

  constructor(config: RaftConfig) {
    this.#config = config;
    this.#timeoutTicks = this.#draw(0);
  }

  isDue(nowTick: number): boolean {
    return nowTick - this.#startTick >= this.#timeoutTicks;
  }

  /** Waits for a new timeout from now on. */
  restart(nowTick: number, failedElections = Math.max(0, this.#termsWithoutLeader - 1)): void {
    this.#startTick = nowTick;
    this.#timeoutTicks = this.#draw(failedElections);
  }

  /** The leader was heard: waits for the same timeout from now on. */
  postpone(nowTick: number): void {
    this.#startTick = nowTick;
  }

  /** Waits for at most so long from now on. */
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
   * Grows with each election that failed. A candidate and its voters store their votes before they count, and on slow disks
   * this can take longer than the configured timeout.
   */
  #draw(failedElections: number): number {
    const { electionTicks, writeStallTicks, randomInteger } = this.#config;
    const ticks = Math.min(electionTicks * 2 ** failedElections, Math.max(electionTicks, writeStallTicks));
    return ticks + randomInteger(ticks);
  }
}
