import { unservedText } from '../../model/advice/unserved.ts';
import { belowMinimumText } from '../../model/drains/minimum-texts.ts';
import type { Problem } from '../../model/overview.ts';
import { verdictText } from '../../model/verdict.ts';
import { breaksCallers, isDownInProduction, verdictOfProblem } from '../parts/shown-verdict.ts';
import { count, counted } from '../parts/time.tsx';

/** Returns the verdict on a service and its details, as a phrase that follows the name of the service. */
export function summaryOf(problem: Problem): string {
  const text = verdictText(verdictOfProblem(problem));
  // The counts cover all environments, so they would contradict an outage of production alone.
  return isDownInProduction(problem) && !problem.unserved ? text : `${text}: ${detailsOf(problem)}`;
}

/** Returns which instances of a service have the problem, and which interfaces have no instance to return. */
export function detailsOf(problem: Problem): string {
  const { kind, unserved } = problem;
  const below = problem.verdict && belowMinimumText(problem.verdict);
  if (!unserved) return kind === 'below_minimum' && below ? below : failureOf(problem);
  return kind === 'unserved' ? `it has ${unservedText(unserved)}` : `${failureOf(problem)}; ${unservedText(unserved)}`;
}

function failureOf({ kind, instances, instances_up: up, instances_expired: expired, ...problem }: Problem): string {
  if (kind === 'missing') {
    return `no instances registered${expired > 0 ? `, ${count(expired)} removed after a failure` : ''}`;
  }
  const removed = `${counted(expired, 'instance')} removed after a failure`;
  if (kind === 'expired') return `${removed}, ${count(up)} up`;
  if (kind === 'flapping') {
    const { affected_total: failing } = problem;
    // More ids fail than are registered if a process gets a new id at each start. Short jobs look the same.
    if (failing > instances) return `new instances keep stopping, ${count(up)} up`;
    return `${counted(failing, 'instance')} ${failing === 1 ? 'keeps' : 'keep'} failing, ${count(up)} up`;
  }
  const registered =
    kind === 'unhealthy'
      ? `${count(problem.affected_total)} of ${count(instances)} unhealthy`
      : kind !== 'down' || up > 0
        ? `${count(up)} of ${count(instances)} up`
        : instances === 1
          ? 'its only instance is unhealthy'
          : `none of ${count(instances)} up`;
  return expired > 0 ? `${registered}, ${removed}` : registered;
}

export function breaksDependents(problem: Problem): boolean {
  const verdict = verdictOfProblem(problem);
  // A service that stops after each start has no instance to call in between.
  return breaksCallers(verdict) || (verdict.state === 'flapping' && problem.instances === 0);
}
