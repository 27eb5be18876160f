import { generationOf } from '../../consensus/raft/membership.ts';
import type { NodeId, RaftStatus } from '../../consensus/raft/types.ts';

const tickMs = 1_000;

/** Identifies one data directory of a peer during one term. */
export function keyOf(id: NodeId, { term, membership }: RaftStatus): string {
  return `${term} ${id} ${generationOf(membership, id)}`;
}

/**
 * Measures for a leader how long each peer has been silent, and how long it has stored nothing. It counts only ticks of
 * the current term, so that a pause of the leader or a time without a leader does not count against the peers.
 */
export class PeerAbsences {
  #silentMs: ReadonlyMap<string, number> = new Map();
  /** The keys of this map include the peer's match index, so a peer's time starts again whenever it stores an entry. */
  #stuckMs: ReadonlyMap<string, number> = new Map();

  /** Call this once a second. */
  tick(status: RaftStatus): void {
    const silent = status.progress.flatMap(({ id, recentlyActive }) => (recentlyActive ? [] : keyOf(id, status)));
    this.#silentMs = aged(this.#silentMs, silent);
    const behind = status.progress.filter(({ matchIndex }) => matchIndex < status.commitIndex);
    this.#stuckMs = aged(
      this.#stuckMs,
      behind.map(({ id }) => positionOf(id, status)),
    );
  }

  isSilent(id: NodeId, forMs: number, status: RaftStatus): boolean {
    const responds = status.progress.some((peer) => peer.id === id && peer.recentlyActive);
    return !responds && (this.#silentMs.get(keyOf(id, status)) ?? -1) >= forMs;
  }

  /** Whether the peer has lacked committed entries for this long, and has stored none of them. It may still respond. */
  storesNothing(id: NodeId, forMs: number, status: RaftStatus): boolean {
    return (this.#stuckMs.get(positionOf(id, status)) ?? -1) >= forMs;
  }
}

function positionOf(id: NodeId, status: RaftStatus): string {
  return `${keyOf(id, status)} ${status.progress.find((peer) => peer.id === id)?.matchIndex}`;
}

/** Returns the ages of `keys` one tick later. A new key starts at 0, and all other keys are dropped. */
function aged(agesMs: ReadonlyMap<string, number>, keys: readonly string[]): ReadonlyMap<string, number> {
  return new Map(keys.map((key) => [key, (agesMs.get(key) ?? -tickMs) + tickMs]));
}
