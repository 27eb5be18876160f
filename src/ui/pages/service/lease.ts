import { isProbed, statusOfChecks } from '../../../shared/replicated/checks/checks.ts';
import type { InstanceRecord } from '../../../shared/replicated/records.ts';

/** Tests whether the registry removes the instance after `ttl.remove_after` seconds without a heartbeat. */
export function endsWithLease({
  checks,
  permanent,
  source,
}: Pick<InstanceRecord, 'checks' | 'permanent' | 'source'>): boolean {
  if (source !== undefined) return false;
  return !permanent && (checks?.some((check) => !isProbed(check) && check.remove_after === undefined) ?? true);
}

/**
 * Returns the instance with the status that its heartbeats alone would give it, ignoring the checks that the registry
 * probes.
 */
export function withoutProbes(instance: InstanceRecord): InstanceRecord {
  const { checks } = instance;
  return checks ? { ...instance, status: statusOfChecks(checks.filter(({ type }) => type === 'ttl')) } : instance;
}

/**
 * Returns how many seconds of its lease an instance has used. Leases pause while there is no leader, so after an outage
 * this can be less than the age of the last heartbeat.
 * @param atMs the current time by the registry's clock
 * @param nextRemovalAt the time that the registry reports for the next removal of an instance of this service
 */
export function usedSeconds(
  { status, ttl, last_heartbeat }: Pick<InstanceRecord, 'status' | 'ttl' | 'last_heartbeat'>,
  atMs: number,
  nextRemovalAt: string | null,
): number {
  if (status === 'unknown') return 0;
  const sinceHeartbeat = Math.max(0, (atMs - Date.parse(last_heartbeat)) / 1_000);
  if (status === 'up') return Math.min(sinceHeartbeat, ttl.unhealthy_after);
  const minSecondsLeft = nextRemovalAt === null ? 0 : Math.max(0, (Date.parse(nextRemovalAt) - atMs) / 1_000);
  return Math.min(sinceHeartbeat, ttl.remove_after - minSecondsLeft);
}
