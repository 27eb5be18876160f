import { belowMinimumText } from '../../model/drains/minimum-texts.ts';
import type { Problem } from '../../model/overview.ts';
import {
  countWorking,
  type EnvironmentVerdict,
  namesEnvironment,
  servingText,
  startingText,
  type Verdict,
  verdictsOf,
  verdictText,
} from '../../model/verdict.ts';
import { breaksCallers, verdictOfProblem } from '../parts/shown-verdict.ts';
import { capitalised } from '../parts/words.ts';

/** Returns a clause such as "1 of 3 instances is serving". While callers report failures, it counts those that work. */
export function countClause(counts: Pick<EnvironmentVerdict, 'serving' | 'served_before'>, working: number): string {
  if (working === counts.serving) return servingText(counts);
  const served_before = counts.served_before ?? counts.serving;
  return servingText({ serving: working, served_before }).replace(/serving$/, 'working');
}

/** Returns the count of the verdict's first environment, which it names unless the words of the verdict do. */
export function countOf(verdict: Verdict): string {
  const { others, environment } = verdict;
  const where = others && environment && !namesEnvironment(verdict) ? ` in ${environment}` : '';
  return countClause(verdict, countWorking(verdict)) + where;
}

/** Returns the verdict on a service with its count, as a phrase that follows the name of the service. */
export function summaryOf(problem: Problem): string {
  const verdict = verdictOfProblem(problem);
  return `${verdictText(verdict)}${verdict.serving > 0 || verdict.served_before ? `: ${countOf(verdict)}` : ''}`;
}

/** Returns a sentence for each broken minimum of a service, for the instances that are not ready, and for failing calls. */
export function remarksOf(verdict: Verdict): readonly string[] {
  return verdictsOf(verdict).flatMap((each) => {
    const where = verdict.others && each.environment ? ` in ${each.environment}` : '';
    const [below, starting] = [belowMinimumText(each), startingText({ ...each, served_before: undefined })];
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
