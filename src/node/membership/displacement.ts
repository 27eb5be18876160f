import type { NodeId } from '../../raft/types.ts';

/** Members introduce themselves once a second to a member that is not in their cluster. */
const countsForMs = 3_000;

interface Claim {
  /** Other members of the cluster that has a leader. */
  readonly members: readonly NodeId[];
  readonly sinceMs: number;
  readonly atMs: number;
}

/**
 * Decides whether another cluster continues in place of this one, which has only this member. It does if it has a leader.
 *
 * After a pause, a member names its last leader until its election timeout is over, and it can be the only one that still
 * runs. So this member stops serving at once, but only for good if the other one says the same later.
 */
export class Displacement {
  readonly #lastingMs: number;
  readonly #claims = new Map<NodeId, Claim>();
  #lasting: readonly NodeId[];

  /** @param lastingMs for which a claim is repeated before it counts for good. @param stored as `lasting` of an earlier process */
  constructor(lastingMs: number, stored: readonly NodeId[]) {
    this.#lastingMs = lastingMs;
    this.#lasting = stored;
  }

  /** Other members of the cluster that continues for good; empty if there is none. */
  get lasting(): readonly NodeId[] {
    return this.#lasting;
  }

  /** Other members of the cluster that continues, as far as is known now. */
  by(nowMs: number): readonly NodeId[] {
    if (this.#lasting.length > 0) return this.#lasting;
    return [...this.#claims.values()].find(({ atMs }) => nowMs - atMs <= countsForMs)?.members ?? [];
  }

  /** @param members other members of the sender's cluster; empty if it has no leader */
  heard(from: NodeId, members: readonly NodeId[], nowMs: number): void {
    const last = this.#claims.get(from);
    this.#claims.delete(from);
    if (members.length === 0) return;
    const sinceMs = last && nowMs - last.atMs <= countsForMs ? last.sinceMs : nowMs;
    this.#claims.set(from, { members, sinceMs, atMs: nowMs });
    if (this.#lasting.length === 0 && nowMs - sinceMs >= this.#lastingMs) this.#lasting = members;
  }
}
