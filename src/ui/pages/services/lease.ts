import { isProbed, statusOfChecks } from '../../../model/checks/checks.ts';
import type { InstanceRecord } from '../../../model/records.ts';

/** Whether it is removed after `ttl.remove_after` without a heartbeat. */
export function endsWithLease({ checks, permanent }: Pick<InstanceRecord, 'checks' | 'permanent'>): boolean {
  return !permanent && (checks?.some((check) => !isProbed(check) && check.remove_after === undefined) ?? true);
}

/** With the status that its heartbeats alone would give it. */
export function withoutProbes(instance: InstanceRecord): InstanceRecord {
  const { checks } = instance;
  return checks ? { ...instance, status: statusOfChecks(checks.filter((check) => !isProbed(check))) } : instance;
}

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
