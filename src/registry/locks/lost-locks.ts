import { checkCounts, parsed } from '../../formats/stored-values.ts';
import type { InstanceHeader } from '../../model/instance-header.ts';
import { maxSessions } from '../../model/keys/sessions.ts';
import { hostOf } from '../../model/nodes/hosts.ts';
import { nodeNameOf } from '../../model/nodes/nodes.ts';
import type { Registration } from '../../model/records.ts';

/** The latest time at which a session of a node ended while it held a lock. */
export interface LostLock {
  /** The name is in lower case. */
  readonly node: string;
  readonly atLeaseMs: number;
  readonly atWallMs: number;
}

/** A loss is remembered for at least this long, unless more than `maxSessions` nodes lose a lock. */
const rememberedMs = 900_000;

/** Remembers which nodes may run a former primary, so that neither a cold start nor a mass silence presumes it to be up. */
export class LostLocks {
  /** The oldest loss comes first. */
  readonly #byNode = new Map<string, LostLock>();

  get size(): number {
    return this.#byNode.size;
  }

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

  /** Returns whether the node has lost a lock since the last heartbeat of the instance, and not before `fromLeaseMs`. */
  isLostSince(node: string, { leaseRenewedAtMs, lastHeartbeatMs, presumed }: InstanceHeader, fromLeaseMs = 0): boolean {
    const lost = this.#byNode.get(node);
    if (!lost || lost.atLeaseMs < fromLeaseMs) return false;
    // A cold start renews the lease without a heartbeat, so only the wall clock still shows the order.
    return lost.atLeaseMs >= leaseRenewedAtMs || (presumed !== undefined && lost.atWallMs >= lastHeartbeatMs);
  }
}

/** Returns the names, in lower case, that a session of the instance's process can have as its node. */
export function sessionNodesOf(registration: Registration): string[] {
  const names = [nodeNameOf(registration), registration.compat?.consul.agent, hostOf(registration)];
  return names.flatMap((name) => name?.toLowerCase() ?? []);
}

export function parseLostLock(line: string): LostLock {
  const lost = parsed<LostLock>(line);
  checkCounts(lost.atLeaseMs, lost.atWallMs);
  if (typeof lost.node === 'string') return lost;
  throw new Error('The snapshot is damaged: a lost lock names no node.');
}
