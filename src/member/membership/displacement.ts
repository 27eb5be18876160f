import type { NodeId } from '../../consensus/raft/types.ts';

/** How long a claim stays valid. Members repeat their introduction once a second to a member outside their cluster. */
const countsForMs = 3_000;

interface Claim {
  /** The other voters of the claiming cluster, which has a leader. */
  readonly members: readonly NodeId[];
  readonly sinceMs: number;
  readonly atMs: number;
}

/**
 * Decides whether another cluster has replaced this single-member cluster. That is the case if the other cluster lists
 * this member's name and has a leader.
 *
 * After a pause, a peer still reports its last leader until its election timeout ends, even if it is the only one
 * running. So this member stops serving at the first claim, but permanently only if the peer keeps repeating the claim.
 */
export class Displacement {
  readonly #lastingMs: number;
  readonly #claims = new Map<NodeId, Claim>();
  #lasting: readonly NodeId[];

  /**
   * @param lastingMs how long a claim must be repeated before it becomes permanent
   * @param stored the value of `lasting` that an earlier process has stored
   */
  constructor(lastingMs: number, stored: readonly NodeId[]) {
    this.#lastingMs = lastingMs;
    this.#lasting = stored;
  }

  /** The members of the cluster that has permanently replaced this cluster; empty if there is none. */
  get lasting(): readonly NodeId[] {
    return this.#lasting;
  }

  /**
   * Returns the members of the cluster that has replaced this cluster, permanently or by a recent claim; empty if there
   * is none.
   */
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
