import { belowMinimumText } from '../../shared/model/drains/minimum-texts.ts';
import type { Problem } from '../../shared/model/overview.ts';
import {
  countClause,
  countFailing,
  hasCount,
  placedVerdictText,
  serves,
  startingText,
  type Verdict,
} from '../../shared/model/verdict.ts';
import { breaksCallers } from '../parts/shown-verdict.ts';
import { capitalised } from '../parts/words.ts';

/** Returns the verdict on a service with its count, as a phrase that follows the name of the service. */
export function summaryOf(problem: Problem, environment?: string): string {
  const { verdict } = problem;
  return `${placedVerdictText(verdict, environment)}${hasCount(verdict) ? `: ${countClause(verdict)}` : ''}`;
}

/** Returns a sentence each for a broken minimum, for the instances that are not ready, and for failing calls. */
export function remarksOf(verdict: Verdict): readonly string[] {
  const [below, starting] = [belowMinimumText(verdict), startingText({ ...verdict, served_before: undefined })];
  return [
    below && `Below its minimum: ${below}.`,
    starting && `${capitalised(starting)}.`,
    verdict.failing_calls?.text,
  ].flatMap((sentence) => sentence ?? []);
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
  const callers = verdict.failing_calls?.callers ?? [];
  // A caller goes around a failing instance while it finds another one.
  const stuck = countFailing(verdict) === verdict.serving ? callers : [];
  const isOut = breaksDependents(problem) && (!serves(verdict) || instances === 0);
  const others = (names: readonly string[]) => [...new Set(names)].filter((name) => name !== service);
  const broken = others([...(isOut ? dependents : []), ...stuck]);
  return {
    broken,
    atRisk: others([...dependents, ...callers]).filter((name) => !broken.includes(name)),
  };
}
