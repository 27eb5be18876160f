import type { InstanceRecord } from '../../../model/records.ts';

/**
 * How much of its lease an instance has used, in seconds. Leases stand still without a leader, so after an outage, the last
 * heartbeat can be older than the lease.
 * @param atMs by the clock of the registry
 * @param nextRemovalAt when the next instance of the service is removed, as the registry says
 */
export function usedSeconds(
  { status, ttl, last_heartbeat }: Pick<InstanceRecord, 'status' | 'ttl' | 'last_heartbeat'>,
  atMs: number,
  nextRemovalAt: string | null,
): number {
  if (status === 'unknown') return 0;
  const sinceHeartbeat = Math.max(0, (atMs - Date.parse(last_heartbeat)) / 1_000);
  if (status === 'up') return Math.min(sinceHeartbeat, ttl.unhealthy_after);
  const leastLeft = nextRemovalAt === null ? 0 : Math.max(0, (Date.parse(nextRemovalAt) - atMs) / 1_000);
  return Math.min(sinceHeartbeat, ttl.remove_after - leastLeft);
}
