import type { NodeId, ReadState } from '../types.ts';

/** A read that a leader has to confirm. */
export interface ReadRequest {
  /** The follower that asked; `null` for a read of the leader itself. */
  readonly from: NodeId | null;
  readonly context: number;
}

export interface ConfirmedRead extends ReadRequest {
  readonly index: number;
}

/**
 * ReadIndex on the leader (dissertation, section 6.4): a read may be served at the commit index of its arrival once a
 * quorum has answered a heartbeat that was sent after the read arrived. Such a heartbeat broadcast is a round. Reads
 * that arrive during a round share the next round.
 *
 * Invariants: a read's round begins after the read arrived; rounds grow within a term and start again with it; nothing
 * is confirmed before the leader committed an entry of its own term (early ReadIndex).
 */
export class LeaderReads {
  /** Reads that arrived before the leader committed an entry of its own term. Their read index is not known yet. */
  #waiting: ReadRequest[] = [];
  /** Reads that have their read index and wait for the next round to begin. */
  #gathered: ConfirmedRead[] = [];
  /** The rounds that have begun and are not confirmed yet, oldest first. */
  #underWay: { readonly round: number; readonly reads: readonly ConfirmedRead[] }[] = [];
  #round = 0;

  /** The number of the last round that began. Heartbeats carry this number. */
  get round(): number {
    return this.#round;
  }

  get hasRoundUnderWay(): boolean {
    return this.#underWay.length > 0;
  }

  get hasGathered(): boolean {
    return this.#gathered.length > 0;
  }

  add(request: ReadRequest, commitIndex: number, termOpened: boolean): void {
    if (termOpened) this.#gathered.push({ ...request, index: commitIndex });
    else this.#waiting.push(request);
  }

  termOpened(commitIndex: number): void {
    for (const request of this.#waiting) this.#gathered.push({ ...request, index: commitIndex });
    this.#waiting = [];
  }

  /** Begins a round for all gathered reads. The caller broadcasts a heartbeat with the round's number. */
  beginRound(): void {
    this.#round++;
    this.#underWay.push({ round: this.#round, reads: this.#gathered });
    this.#gathered = [];
  }

  /** Removes and returns the reads of `round` and of all earlier rounds, after a quorum has responded to `round`. */
  confirm(round: number): readonly ConfirmedRead[] {
    const confirmed = this.#underWay.filter((begun) => begun.round <= round);
    if (confirmed.length > 0) this.#underWay = this.#underWay.filter((begun) => begun.round > round);
    return confirmed.flatMap((begun) => begun.reads);
  }

  /**
   * Removes and returns all reads, because leadership ends or is being transferred (reads across leadership transfer).
   */
  fail(): readonly ReadRequest[] {
    const failed = [...this.#underWay.flatMap((begun) => begun.reads), ...this.#gathered, ...this.#waiting];
    this.#underWay = [];
    this.#gathered = [];
    this.#waiting = [];
    return failed;
  }
}

/**
 * The reads for which a follower awaits a read index from its leader. Each read has a unique number on the wire. The
 * numbers start at a random value in every process, so that a response to the process before a restart cannot confirm a
 * new read (read context reuse).
 *
 * Reads do not time out while the leader stays the same. If they timed out and started again, an overloaded cluster
 * would never confirm any read.
 */
export class FollowerReads {
  /** Maps the number on the wire to the caller's context, in ascending order of the numbers. */
  readonly #pending = new Map<number, number>();
  #nextWireContext: number;
  #askedTick = 0;

  constructor(randomInteger: (bound: number) => number) {
    // The start has 31 random bits above a 21-bit counter. It is below 2^53, so later numbers are exact integers.
    this.#nextWireContext = randomInteger(2 ** 31) * 2 ** 21;
  }

  get isEmpty(): boolean {
    return this.#pending.size === 0;
  }

  /** Adds a read, and returns the number that identifies it on the wire. */
  add(context: number, nowTick: number): number {
    const wireContext = this.#nextWireContext++;
    this.#pending.set(wireContext, context);
    this.#askedTick = nowTick;
    return wireContext;
  }

  /**
   * Returns the number of the read to resend in case a message was lost; `null` if no read has waited for `afterTicks`.
   */
  repeat(nowTick: number, afterTicks: number): number | null {
    if (this.isEmpty || nowTick - this.#askedTick < afterTicks) return null;
    this.#askedTick = nowTick;
    return this.#nextWireContext - 1;
  }

  /**
   * Completes the read with this number and all earlier reads, whose responses may be lost. Unknown numbers are
   * ignored.
   */
  answered(wireContext: number, index: number | null): readonly ReadState[] {
    return this.#pending.has(wireContext) ? this.#take(wireContext, index) : [];
  }

  /** Removes all pending reads, and returns them as failed. */
  fail(): readonly ReadState[] {
    return this.#take(this.#nextWireContext, null);
  }

  #take(throughWireContext: number, index: number | null): readonly ReadState[] {
    const states: ReadState[] = [];
    for (const [wireContext, context] of this.#pending) {
      if (wireContext > throughWireContext) break;
      this.#pending.delete(wireContext);
      states.push({ context, index });
    }
    return states;
  }
}
