import { maxSessions } from '../../model/keys/sessions.ts';
import type { Instance } from '../../model/machine.ts';
import { checkCounts, parsed } from '../../model/stored/stored-values.ts';

/** The latest time at which a session of a node ended while it held a lock. */
export interface LostLock {
  /** The name is in lower case. */
  readonly node: string;
  readonly atLeaseMs: number;
  readonly atWallMs: number;
}

/** A loss is remembered for at least this long, unless more than `maxSessions` nodes lose a lock. */
const rememberedMs = 900_000;

/** Remembers which nodes may run a former primary, so that no leader presumes it to be up during a mass silence. */
export class LostLocks {
  /** The oldest loss comes first. */
  readonly #byNode = new Map<string, LostLock>();

  all(): LostLock[] {
    return [...this.#byNode.values()];
  }

  add(lost: LostLock): void {
    this.#byNode.delete(lost.node);
    this.#byNode.set(lost.node, lost);
    for (const { node, atLeaseMs } of this.#byNode.values()) {
      if (lost.atLeaseMs - atLeaseMs < rememberedMs && this.#byNode.size <= maxSessions) break;
      this.#byNode.delete(node);
    }
  }

  /** Returns whether the node has lost a lock since the last heartbeat of the instance. */
  isLostSince(node: string, { leaseRenewedAtMs, lastHeartbeatMs, presumed }: Instance): boolean {
    const lost = this.#byNode.get(node);
    if (!lost) return false;
    // A cold start renews the lease without a heartbeat, so only the wall clock still shows the order.
    return lost.atLeaseMs >= leaseRenewedAtMs || (presumed !== undefined && lost.atWallMs >= lastHeartbeatMs);
  }
}

export function lostLockIn(line: string): LostLock {
  const lost = parsed<LostLock>(line);
  checkCounts(lost.atLeaseMs, lost.atWallMs);
  if (typeof lost.node === 'string') return lost;
  throw new Error('The snapshot is damaged: a lost lock names no node.');
}
