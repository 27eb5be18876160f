import { belowMinimumText } from '../../shared/model/drains/minimum-texts.ts';
import type { Problem } from '../../shared/model/overview.ts';
import {
  countClause,
  countFailing,
  type EnvironmentVerdict,
  hasCount,
  namesEnvironment,
  serves,
  startingText,
  type Verdict,
  verdictsOf,
  verdictText,
} from '../../shared/model/verdict.ts';
import { breaksCallers } from '../parts/shown-verdict.ts';
import { capitalised } from '../parts/words.ts';

/** Returns the count of the verdict's first environment, which it names unless the words of the verdict do. */
export function countOf(verdict: Verdict): string {
  const { others, environment } = verdict;
  const where = others && environment && !namesEnvironment(verdict) ? ` in ${environment}` : '';
  return countClause(verdict) + where;
}

/** Returns the verdict on a service with its count, as a phrase that follows the name of the service. */
export function summaryOf(problem: Problem): string {
  const { verdict } = problem;
  return `${verdictText(verdict)}${hasCount(verdict) ? `: ${countOf(verdict)}` : ''}`;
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
  const { verdict } = problem;
  // A service that stops after each start has no instance to call in between.
  return breaksCallers(verdict) || (verdict.state === 'flapping' && problem.instances === 0);
}

/**
 * Divides the services that need a service into those that its problem breaks, and those that it may break. While
 * instances serve, only a caller's own report shows that the caller is broken.
 */
export function impactOf(problem: Problem): { readonly broken: readonly string[]; readonly atRisk: readonly string[] } {
  const { service, dependents, instances } = problem;
  const { verdict } = problem;
  const callersOf = (each: EnvironmentVerdict) => each.failing_calls?.callers ?? [];
  const all = verdictsOf(verdict);
  // A caller goes around a failing instance while it finds another one.
  const stuck = all.filter((each) => countFailing(each) === each.serving).flatMap(callersOf);
  const isOut = breaksDependents(problem) && (!serves(verdict) || instances === 0);
  const others = (names: readonly string[]) => [...new Set(names)].filter((name) => name !== service);
  const broken = others([...(isOut ? dependents : []), ...stuck]);
  return {
    broken,
    atRisk: others([...dependents, ...all.flatMap(callersOf)]).filter((name) => !broken.includes(name)),
  };
}
