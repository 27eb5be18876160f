import { isWithin } from '../../model/access/environments.ts';
import type { HeartbeatTarget } from '../../model/records.ts';
import type { RegistryState } from '../../registry/registry-state.ts';

/**
 * The lease that a heartbeat renews; `null` if the state has none that the caller may renew. Every kind of renewal
 * finds its lease here, so this is where heartbeats meet the boundary of environments.
 * @param environments the environments to which the caller is limited
 */
export function renewableLease(
  { catalog }: RegistryState,
  { name, id, lease_id }: HeartbeatTarget,
  environments: readonly string[] | undefined,
): number | null {
  if (environments) {
    const registration = catalog.registrationOf(name, id);
    if (!registration || !isWithin(environments, registration)) return null;
  }
  const leaseId = catalog.leaseIdOf(name, id);
  const listed = leaseId === null ? undefined : catalog.entryOfLease(leaseId)?.instance.registration;
  if (listed?.source) return null;
  if (lease_id !== undefined) return lease_id === leaseId ? leaseId : null;
  // Without a lease id, a replaced process would get the leader token of the process that has its id now.
  return listed?.confirms_handover ? null : leaseId;
}
