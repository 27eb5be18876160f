import type { InstanceHeader } from '../../../shared/replicated/instance-header.ts';
import { maxSessions } from '../../../shared/replicated/keys/sessions.ts';
import { hostOf } from '../../../shared/replicated/nodes/hosts.ts';
import { nodeNameOf } from '../../../shared/replicated/nodes/nodes.ts';
import type { Registration } from '../../../shared/replicated/records.ts';
import { checkCounts, parsed } from '../../instance-encoding/stored-values.ts';

/** The latest time at which a session of a node ended while it held a lock. */
export interface LostLock {
  /** The name is in lower case. */
  readonly node: string;
  readonly atLeaseMs: number;
  readonly atWallMs: number;
}

/** A loss is remembered for at least this long, unless the losses exceed `maxSessions` or `maxLostLockBytes`. */
const rememberedMs = 900_000;

/** This is enough for `maxSessions` nodes whose names have up to 100 characters. */
export const maxLostLockBytes = 16_000_000;

const memoryOf = (node: string): number => 120 + 2 * node.length;

/** Remembers which nodes may run a former primary, so that no cold start presumes it to be up. */
export class LostLocks {
  /** The oldest loss comes first. */
  readonly #byNode = new Map<string, LostLock>();
  #bytes = 0;

  get size(): number {
    return this.#byNode.size;
  }

  all(): LostLock[] {
    return [...this.#byNode.values()];
  }

  /** @param maxBytes is absent for the losses of a snapshot, which an earlier feature level may have allowed */
  add(lost: LostLock, maxBytes = Number.POSITIVE_INFINITY): void {
    if (!this.#byNode.delete(lost.node)) this.#bytes += memoryOf(lost.node);
    this.#byNode.set(lost.node, lost);
    for (const { node, atLeaseMs } of this.#byNode.values()) {
      const hasRoom = this.#byNode.size <= maxSessions && this.#bytes <= maxBytes;
      if (lost.atLeaseMs - atLeaseMs < rememberedMs && hasRoom) break;
      this.#byNode.delete(node);
      this.#bytes -= memoryOf(node);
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
