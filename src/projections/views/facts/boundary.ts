/** Says in the words of a refused lookup why a caller finds no instance of a service that has some. */

import type { Sliced } from '../../../shared/base/slices.ts';
import { boundaryText } from '../../../shared/model/selector/boundary-text.ts';
import { stepsOf } from '../../../shared/model/selector/reach.ts';
import { type EnvironmentVerdict, namedEnvironmentOf } from '../../../shared/model/verdict.ts';
import { baseOf, isFurther } from '../../../shared/replicated/environment-names.ts';
import type { Environment } from '../../../shared/replicated/records.ts';
import { claimsFor, keepsClaim, type ReachFacts, reachFor } from '../reach.ts';
import { environmentOfVerdict } from '../subject.ts';
import type { Records } from '../verdict/index.ts';
import { reachedTallies, tallying } from '../verdict/tally.ts';

/** @param caller is `undefined` for a caller without an environment */
export function* describingBoundary(
  facts: ReachFacts,
  service: string,
  caller: Environment | undefined,
): Sliced<string | undefined> {
  // The service has run in the caller's own environment or in its base, so its absence has nothing to do with the boundary.
  // But a preview that keeps the name does not reach its base.
  const steps = !caller ? [] : keepsClaim(facts, service, caller) ? [caller] : stepsOf(caller);
  if (facts.rosters.of(service).some(({ environment }) => steps.includes(environment))) return undefined;
  const tallies = yield* tallying(facts.catalog.service(service));
  if (reachedTallies(tallies, reachFor(facts, service, caller), facts.sharing).length > 0) return undefined;
  const claims = claimsFor(facts, service, caller);
  // A lookup does not see the further environments of others.
  const environments = [...tallies.keys()].filter((each) => !isFurther(each) || each === baseOf(caller));
  return boundaryText({ service, caller: caller ?? 'plain', environments, claims });
}

/** A lookup in DNS leaves no record, so the registry cannot tell whether a dependent crosses the boundary on purpose. */
const crossingAdvice =
  'If its dependents already call another environment, remove it from their dependencies to end this alarm.';

/**
 * Returns the sentences for a service that is missing or has stopped in the environment of a verdict, although it runs in
 * another one. DNS and Consul's API give only an empty result, so their users learn the cause and the fix from the reports.
 */
export function* describingAbsence(facts: Records, service: string, verdict: EnvironmentVerdict): Sliced<string[]> {
  const { state } = verdict;
  if (state !== 'missing' && state !== 'stopped') return [];
  const isKept = environmentOfVerdict(verdict) === 'production' && keepsClaim(facts, service, 'production');
  if (state === 'stopped' && !isKept) return [];
  // The kept name concerns callers without an environment, and a report on production must not depend on what runs elsewhere.
  if (isKept && facts.environment) return [];
  const text = yield* describingBoundary(facts, service, isKept ? undefined : namedEnvironmentOf(verdict));
  if (!text) return [];
  return isKept ? [text] : [text, crossingAdvice];
}
