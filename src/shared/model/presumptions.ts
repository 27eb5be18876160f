/**
 * A presumption affects only traffic: no wait accepts a presumed instance, and no report calls it up (docs/failures.md).
 * This file has the words that they use instead.
 */

import { formatDuration } from '../base/text/formats.ts';
import { isTakenAsUp } from '../replicated/conditions.ts';
import type { InstanceRecord } from '../replicated/records.ts';

export const sinceRestart = 'since the registry restarted';

/** Returns whether an instance is `up` by an observation. A wait accepts only such an instance. */
export function isUp({ status }: Pick<InstanceRecord, 'status'>): boolean {
  return status === 'up';
}

/** Returns whether an instance is `unknown`, and keeps the traffic that it had before a restart of the registry. */
export function isPresumed(instance: Parameters<typeof isTakenAsUp>[0]): boolean {
  return instance.status === 'unknown' && isTakenAsUp(instance);
}

/** Returns the words that follow the names or the number of presumed instances. */
export function presumedText(count: number): string {
  return count === 1
    ? `is unknown ${sinceRestart}, and keeps its traffic`
    : `are unknown ${sinceRestart}, and keep their traffic`;
}

/** Tells a caller whose wait has failed when a presumed instance will be up. It returns `null` without such an instance. */
export function presumptionNote(instances: readonly InstanceRecord[]): string | null {
  const record = instances.find(isPresumed);
  return record ? `The instance ${record.name}/${record.id} ${presumedText(1)}. ${dueText(record)}.` : null;
}

function dueText({ source, checks = [], ttl }: InstanceRecord): string {
  if (source !== undefined) return `It is up again when the source ${source} confirms it`;
  const awaited = checks.filter(({ status }) => status === 'unknown');
  const seconds = awaited.length > 0 ? Math.max(...awaited.map(({ interval }) => interval)) : ttl.heartbeat_interval;
  const observation = awaited.every(({ type }) => type === 'ttl') ? 'heartbeat' : 'check';
  return `If it still runs, its next ${observation} is due within ${formatDuration(seconds, 'exact')}`;
}
