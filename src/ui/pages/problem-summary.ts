import { unservedText } from '../../model/advice/unserved.ts';
import type { Problem } from '../../model/overview.ts';
import { isDownInProduction } from '../parts/service-icon.ts';
import { count, counted } from '../parts/time.tsx';

/** Returns what is wrong with a service, as a phrase that follows the name of the service. */
export function summaryOf(problem: Problem): string {
  const { kind, unserved } = problem;
  if (!unserved) return failureOf(problem);
  return kind === 'unserved' ? `has ${unservedText(unserved)}` : `${failureOf(problem)}; ${unservedText(unserved)}`;
}

function failureOf({ kind, instances, instances_up: up, instances_expired: expired, ...problem }: Problem): string {
  if (kind === 'missing') {
    return `no instances registered${expired > 0 ? `, ${count(expired)} removed after a failure` : ''}`;
  }
  if (isDownInProduction({ kind, instances_up: up })) return 'down in production';
  const removed = `${counted(expired, 'instance')} removed after a failure`;
  if (kind === 'expired') return `${removed}, ${count(up)} up`;
  if (kind === 'flapping') {
    const { affected_total: failing } = problem;
    // More ids fail than are registered if a process gets a new id at each start. Short jobs look the same.
    if (failing > instances) return `new instances keep stopping, ${count(up)} up`;
    return `${counted(failing, 'instance')} ${failing === 1 ? 'keeps' : 'keep'} failing, ${count(up)} up`;
  }
  const registered =
    kind !== 'down'
      ? `${count(problem.affected_total)} of ${count(instances)} ${kind}`
      : instances === 1
        ? 'down: its only instance is unhealthy'
        : `down: none of ${count(instances)} up`;
  return expired > 0 ? `${registered}, ${removed}` : registered;
}

/**
 * Returns whether the service has no instance left to call. A count of 0 `up` is not enough: after a restart of the
 * cluster, all instances are `unknown`, but clients still call them.
 */
export function breaksDependents({ kind, instances }: Problem): boolean {
  return kind === 'down' || instances === 0;
}
