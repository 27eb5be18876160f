import { isTakenAsUp } from '../../shared/replicated/conditions.ts';
import type { InstanceHeader } from '../../shared/replicated/instance-header.ts';
import { positionOfTtl, removalByCheck } from './check-states.ts';
import { type BareLease, isRenewable } from './locks/bare-leases.ts';

export interface Deadline {
  readonly to: 'unhealthy' | 'removed';
  /** The time of the deadline on the lease clock. It is infinite for an instance that needs no heartbeats. */
  readonly atLeaseMs: number;
  /** The log index of the last renewal of the lease. A later renewal makes an expiry by this deadline void. */
  readonly heartbeatIndex: number;
  /**
   * The shortest time from a heartbeat to the next deadline. A heartbeat can make the deadline earlier, for example
   * from a removal to `unhealthy`, but never closer than this.
   */
  readonly minMs: number;
  /** True if no heartbeat can move the deadline, so a lost heartbeat is no reason to wait. */
  readonly isFinal?: boolean;
}

/** Returns what happens to an instance next if no heartbeat arrives, and when it happens. */
export function deadline(instance: InstanceHeader): Deadline {
  const { leaseRenewedAtMs, lastHeartbeatIndex: heartbeatIndex } = instance;
  const { unhealthy_after, remove_after } = instance.registration.ttl;
  const minMs = unhealthy_after * 1_000;
  if (instance.checks || instance.registration.permanent || instance.registration.source) {
    const position = positionOfTtl(instance.registration);
    const isRunning = position >= 0 && instance.checks?.[position]?.status !== 'critical';
    return isRunning
      ? { to: 'unhealthy', atLeaseMs: leaseRenewedAtMs + minMs, heartbeatIndex, minMs }
      : { to: 'removed', atLeaseMs: removalByCheck(instance, position), heartbeatIndex, minMs };
  }
  // An `unknown` instance keeps its status, and is only presumed to be unhealthy. The cluster was down, so the instance
  // gets all of `remove_after` to report.
  return isTakenAsUp(instance)
    ? { to: 'unhealthy', atLeaseMs: leaseRenewedAtMs + minMs, heartbeatIndex, minMs }
    : { to: 'removed', atLeaseMs: leaseRenewedAtMs + remove_after * 1_000, heartbeatIndex, minMs };
}

/**
 * Returns when a lease without an instance ends if it is not renewed.
 * @param marginMs how far the stamp of a renewal can lag behind the time at which the leader received it
 */
export function deadlineOfBare(lease: BareLease, marginMs: number): Deadline {
  const { lifeMs, renewedAtMs, renewedIndex } = lease;
  const minMs = lifeMs ?? Number.POSITIVE_INFINITY;
  return {
    to: 'removed',
    atLeaseMs: renewedAtMs + minMs + marginMs,
    heartbeatIndex: renewedIndex,
    minMs,
    isFinal: !isRenewable(lease),
  };
}
