import type { Instance } from '../../model/machine.ts';

/** The fields of an instance that a heartbeat updates. */
export type Renewal = Pick<Instance, 'lastHeartbeatMs' | 'leaseRenewedAtMs' | 'lastHeartbeatIndex'>;

/**
 * Returns a copy of the instance with a renewed lease. Pass `status` and `revision` if the heartbeat changes the
 * status.
 */
export function renewed(
  before: Instance,
  { lastHeartbeatMs, leaseRenewedAtMs, lastHeartbeatIndex }: Renewal,
  status = before.status,
  revision = before.revision,
): Instance {
  // The fields are written out, because a spread takes several times as long.
  const after: Instance = {
    registration: before.registration,
    leaseId: before.leaseId,
    status,
    registeredAtMs: before.registeredAtMs,
    lastHeartbeatMs,
    leaseRenewedAtMs,
    lastHeartbeatIndex,
    revision,
    maintenance: before.maintenance,
    checks: before.checks,
  };
  const { leaderToken, presumed } = before;
  const withToken = leaderToken === undefined ? after : { ...after, leaderToken };
  return presumed && status === before.status ? { ...withToken, presumed } : withToken;
}
