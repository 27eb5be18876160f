/**
 * A caller that could not reach the registry must assume that its services could not either. So when the caller returns, it
 * keeps the instances that were lost only through silence, until those have had time to return too. The views of the client
 * and the host agent follow this rule, and `client_partition.py` repeats it for Python. Both clients pass
 * `test/client-cases/client-partition-cases.json`.
 */

import type { CheckRecord } from '../replicated/checks/checks.ts';
import { isTakenAsUp } from '../replicated/conditions.ts';
import type { InstanceRecord } from '../replicated/records.ts';
import { silenceCodeOf } from './checks/probe-results.ts';
import type { ChangeEvent, WatchedRecord } from './results.ts';

/** A time in which a caller did not reach the registry, on the caller's monotonic clock. */
export interface ClientPartition {
  readonly fromMs: number;
  readonly untilMs: number;
}

/** A shorter interruption is an election or a move to another member, and must not delay the news of a failure. */
const shortestCutMs = 5_000;

/**
 * A resumed watch does not mark the end of the missed changes. For this time after a cut, an instance that seems to serve may
 * be one whose failure has not arrived yet.
 */
export const catchUpMs = 1_000;

export function countsAsCut({ fromMs, untilMs }: ClientPartition): boolean {
  return untilMs - fromMs >= shortestCutMs;
}

/** Returns whether an instance is out of traffic after this change, although nothing has shown that it has failed. */
export function isSilentAfter({ type, record }: Pick<ChangeEvent, 'type' | 'record'>): boolean {
  if (type === 'deregistered' || record.matches === false || isTakenAsUp(record)) return false;
  // A source reports the failures of its instances. Its own silence makes them `unknown`.
  if (record.source !== undefined && record.status === 'unhealthy') return false;
  // After a restart of the registry, a failed check is `unknown` since the registration, and still has its output.
  const hasFailed = ({ status, since }: CheckRecord) =>
    status === 'critical' || (record.presumed === 'unhealthy' && status === 'unknown' && since <= record.registered_at);
  return (record.checks ?? []).filter(hasFailed).every(showsSilence);
}

/**
 * Returns whether the caller keeps this instance as a last resort, which means only while no other instance serves. A source
 * does not say why an instance is unhealthy, and Kubernetes also calls the pods of a cut-off node not ready. Another region
 * does not share the caller's cut, and a pod that drains is being deleted.
 */
export function isLastResortAfter({ type, record }: Pick<ChangeEvent, 'type' | 'record'>): boolean {
  if (type === 'deregistered' || record.matches === false || record.draining) return false;
  return record.source !== undefined && record.datacenter === undefined && record.status === 'unhealthy';
}

/** Returns whether a failed check shows only that its host and the registry did not reach each other. */
export function showsSilence({ type, output }: Pick<CheckRecord, 'type' | 'output'>): boolean {
  return silenceCodeOf(type, output) !== undefined;
}

/** The last heartbeat of an instance can be one interval older than its silence. */
export function canExpire({ permanent, ttl }: InstanceRecord, silentMs: number): boolean {
  return !permanent && silentMs >= (ttl.remove_after - ttl.heartbeat_interval) * 1_000;
}

/** Only the health is from before the cut. A silent instance has lost its leadership for certain. */
export function standInOf({ status, presumed, checks }: InstanceRecord, latest: WatchedRecord): InstanceRecord {
  const { changed: _, leader: _leader, leader_token: _token, presumed: _presumed, ...facts } = latest;
  return { ...facts, status, ...(presumed && { presumed }), ...(checks && { checks }) };
}

/** Returns until when the caller waits for a silent instance. */
export function awaitedUntilMs({ untilMs }: ClientPartition, { ttl }: Pick<InstanceRecord, 'ttl'>): number {
  return untilMs + ttl.unhealthy_after * 1_000;
}
