import type { NodeId, RaftConfig } from '../types.ts';

/**
 * When this member last heard from a leader, and what it can vouch for.
 *
 * Invariant: it follows at most one leader in a term (paper, section 5.2).
 */
export class LeaderContact {
  readonly #config: RaftConfig;
  /** Whoever led the present term, even if it was lost from sight since. */
  #leaderInTerm: NodeId | null = null;
  /** When the leader of the present term was last heard; `null` when not at all. */
  #heardTick: number | null = null;
  /** The leader's process was reported to have ended, and no message of it arrived since. */
  #isDoubtful = false;
  /** When a leader whose term was opened was last witnessed; `null` when not since this process began. */
  #servingTick: number | null = null;
  /** Length of the last pause, when it ended, and the tick up to which messages may be from before its end. */
  #pause = { ticks: 0, endTick: 0, untilTick: 0 };

  constructor(config: RaftConfig) {
    this.#config = config;
  }

  termEntered(): void {
    this.#leaderInTerm = null;
    this.#heardTick = null;
    this.#isDoubtful = false;
  }

  /** Returns false when another member leads this term: then one of them is faulty, and this member keeps to the first. */
  claimTerm(leaderId: NodeId): boolean {
    this.#leaderInTerm ??= leaderId;
    return this.#leaderInTerm === leaderId;
  }

  heard(nowTick: number): void {
    this.#heardTick = nowTick;
    this.#isDoubtful = false;
  }

  doubted(): void {
    this.#isDoubtful = true;
  }

  get isDoubtful(): boolean {
    return this.#isDoubtful;
  }

  ageTicks(nowTick: number): number | null {
    return this.#heardTick === null ? null : nowTick - this.#heardTick;
  }

  isRecent(nowTick: number): boolean {
    return !this.#isDoubtful && this.#heardTick !== null && nowTick - this.#heardTick < this.#config.electionTicks;
  }

  servingLeaderWitnessed(nowTick: number): void {
    // A message that waited in a socket may be as old as the pause.
    const ageTicks = nowTick < this.#pause.untilTick ? this.#pause.ticks : 0;
    this.#servingTick = Math.max(this.#servingTick ?? Number.NEGATIVE_INFINITY, nowTick - ageTicks);
  }

  missedTicks(count: number, nowTick: number): void {
    if (this.#servingTick !== null) this.#servingTick -= count;
    const { electionTicks } = this.#config;
    if (count < electionTicks) return;
    // Without a tick in between, nothing was read from the sockets.
    const ticksBefore = nowTick === this.#pause.endTick ? this.#pause.ticks : 0;
    // A paused leader that was replaced finds out within an election timeout.
    this.#pause = { ticks: ticksBefore + count, endTick: nowTick, untilTick: nowTick + 2 * electionTicks };
  }

  vouches(nowTick: number): boolean {
    return this.#servingTick !== null && nowTick - this.#servingTick <= this.#config.vouchTicks;
  }
}
