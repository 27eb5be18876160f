import { unservedText } from '../../model/advice/unserved.ts';
import { belowMinimumText } from '../../model/drains/minimum-texts.ts';
import type { Problem } from '../../model/overview.ts';
import {
  type EnvironmentVerdict,
  type Failure,
  type Fate,
  shortageTexts,
  type Verdict,
  verdictsOf,
  verdictText,
} from '../../model/verdict.ts';
import { breaksCallers, isDownInProduction, servingCount, verdictOfProblem } from '../parts/shown-verdict.ts';
import { capitalised, count, counted } from '../parts/words.ts';

/** Returns the verdict on a service and its details, as a phrase that follows the name of the service. */
export function summaryOf(problem: Problem): string {
  const text = verdictText(verdictOfProblem(problem));
  if (isToldByCount(problem) || problem.kind === 'failing_calls') return text;
  // The counts cover all environments, so they would contradict an outage of production alone.
  return isDownInProduction(problem) && !problem.unserved ? text : `${text}: ${detailsOf(problem)}`;
}

const fatesOfListed: readonly Fate[] = ['unhealthy', 'drained', 'unknown', 'starting'];

/** While all instances are registered, a phrase such as "2 of 3 serving" already has the usual number. */
function lacksUnlisted({ served_before, vacancies = [] }: EnvironmentVerdict): boolean {
  return !!served_before && vacancies.some(({ fate }) => !fatesOfListed.includes(fate));
}

/** Returns whether `countSentencesOf` says everything that `detailsOf` would. */
export function isToldByCount({ verdict, kind, unserved }: Problem): boolean {
  return !!verdict && lacksUnlisted(verdict) && kind !== 'flapping' && !unserved;
}

/**
 * Returns a sentence for each environment that lacks instances which are not registered.
 * @param shown a failure that the page shows anyway. A single crash is then not repeated.
 */
export function countSentencesOf(verdict: Verdict, shown?: Failure): readonly string[] {
  return verdictsOf(verdict).flatMap((each) => {
    const isTold =
      shown?.kind === 'crash' &&
      each.vacancies?.every((group) => group.count === 1 && group.instance === shown.instance);
    const text = lacksUnlisted(each) && shortageTexts(isTold ? { ...each, vacancies: [] } : each).count;
    return text ? `${verdict.others && each.environment ? `In ${each.environment}, ` : ''}${text}.` : [];
  });
}

/** Returns which instances of a service have the problem, and which interfaces have no instance to return. */
export function detailsOf(problem: Problem): string {
  const { kind, unserved } = problem;
  const counts = countsOf(problem);
  if (!unserved) return counts;
  return kind === 'unserved' ? `it has ${unservedText(unserved)}` : `${counts}; ${unservedText(unserved)}`;
}

function countsOf(problem: Problem): string {
  const { kind, instances, instances_expired: expired } = problem;
  const serving = count(servingCount(problem));
  if (kind === 'missing') {
    return `no instances registered${expired > 0 ? `, ${count(expired)} removed after a failure` : ''}`;
  }
  const removed = `${counted(expired, 'instance')} removed after a failure`;
  if (kind === 'expired') return `${removed}, ${serving} serving`;
  if (kind === 'flapping') {
    const { affected_total: failing } = problem;
    // More ids fail than are registered if a process gets a new id at each start. Short jobs look the same.
    if (failing > instances) return `new instances keep stopping, ${serving} serving`;
    return `${counted(failing, 'instance')} ${failing === 1 ? 'keeps' : 'keep'} failing, ${serving} serving`;
  }
  return `${serving} of ${count(instances + expired)} serving${expired > 0 ? `, ${removed}` : ''}`;
}

/** Returns a sentence for each broken minimum of a service, for the instances that are not ready, and for failing calls. */
export function remarksOf(verdict: Verdict): readonly string[] {
  return verdictsOf(verdict).flatMap((each) => {
    const where = verdict.others && each.environment ? ` in ${each.environment}` : '';
    const [below, starting] = [belowMinimumText(each), shortageTexts(each).starting];
    return [
      below && `Below its minimum${where}: ${below}.`,
      starting && `${capitalised(starting)}${where}.`,
      each.failing_calls?.text,
    ].flatMap((sentence) => sentence ?? []);
  });
}

export function breaksDependents(problem: Problem): boolean {
  const verdict = verdictOfProblem(problem);
  // A service that stops after each start has no instance to call in between.
  return breaksCallers(verdict) || (verdict.state === 'flapping' && problem.instances === 0);
}
