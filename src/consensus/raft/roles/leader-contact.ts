import type { NodeId, RaftConfig } from '../types.ts';

/**
 * Tracks when this member last heard from a leader, and whether it has recently seen a working leader (`vouches`).
 *
 * Invariant: a member follows at most one leader in a term (paper, section 5.2).
 */
export class LeaderContact {
  readonly #config: RaftConfig;
  /** The leader of the current term. It stays set even if contact with that leader is lost. */
  #leaderInTerm: NodeId | null = null;
  /** The tick of the last message from the current term's leader; `null` if there was none. */
  #heardTick: number | null = null;
  /** The leader's process was reported to have ended, and no message of it arrived since. */
  #isDoubtful = false;
  /**
   * The tick at which this member last saw a leader that had committed an entry of its own term; `null` if it has seen
   * none since this process started.
   */
  #servingTick: number | null = null;
  /**
   * The last pause of this process: its length, its end, and the tick until which received messages may predate its
   * end.
   */
  #pause = { ticks: 0, endTick: 0, untilTick: 0 };

  constructor(config: RaftConfig) {
    this.#config = config;
  }

  termEntered(): void {
    this.#leaderInTerm = null;
    this.#heardTick = null;
    this.#isDoubtful = false;
  }

  /**
   * Records the leader of this term. Returns false if another member claimed the term first: one of the two is faulty.
   */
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
    // Two pauses without a tick between them count as one, because no socket was read in between.
    const ticksBefore = nowTick === this.#pause.endTick ? this.#pause.ticks : 0;
    // A paused leader that was replaced finds out within an election timeout.
    this.#pause = { ticks: ticksBefore + count, endTick: nowTick, untilTick: nowTick + 2 * electionTicks };
  }

  servingAgeTicks(nowTick: number): number | null {
    return this.#servingTick === null ? null : nowTick - this.#servingTick;
  }

  vouches(nowTick: number): boolean {
    return this.#servingTick !== null && nowTick - this.#servingTick <= this.#config.vouchTicks;
  }
}
