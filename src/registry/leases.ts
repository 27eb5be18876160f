import type { Instance } from '../model/machine.ts';
import { positionOfTtl, removalByCheck } from './check-states.ts';

export interface Deadline {
  readonly to: 'unhealthy' | 'removed';
  /** On the lease clock, in milliseconds. Infinite for an instance that needs no heartbeats. */
  readonly atLeaseMs: number;
  /** Log index of the entry that renewed the lease last: an expiry by this deadline is void once another has. */
  readonly heartbeatIndex: number;
  /** From the next heartbeat on, the instance has this long. Its deadline can become earlier, but never closer than this. */
  readonly leastMs: number;
}

/** What happens to an instance next, and when, if no heartbeat comes. */
export function deadline(instance: Instance): Deadline {
  const { status, leaseRenewedAtMs, lastHeartbeatIndex: heartbeatIndex } = instance;
  const { unhealthy_after, remove_after } = instance.registration.ttl;
  // An unknown instance does not become unhealthy: nobody watched it, so it has the full period to report.
  const leastMs = unhealthy_after * 1_000;
  if (instance.checks || instance.registration.permanent) {
    const position = positionOfTtl(instance.registration);
    const isRunning = position >= 0 && instance.checks?.[position]?.status !== 'critical';
    return isRunning
      ? { to: 'unhealthy', atLeaseMs: leaseRenewedAtMs + leastMs, heartbeatIndex, leastMs }
      : { to: 'removed', atLeaseMs: removalByCheck(instance, position), heartbeatIndex, leastMs };
  }
  return status === 'up'
    ? { to: 'unhealthy', atLeaseMs: leaseRenewedAtMs + leastMs, heartbeatIndex, leastMs }
    : { to: 'removed', atLeaseMs: leaseRenewedAtMs + remove_after * 1_000, heartbeatIndex, leastMs };
}
