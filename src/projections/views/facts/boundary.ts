/** Says in the words of a refused lookup why a caller finds no instance of a service that has some. */

import type { Sliced } from '../../../shared/base/slices.ts';
import { boundaryText } from '../../../shared/model/selector/boundary-text.ts';
import { baseOf, isFurther } from '../../../shared/replicated/environment-names.ts';
import type { Environment } from '../../../shared/replicated/records.ts';
import { claimsFor, type ReachFacts, reachFor } from '../reach.ts';
import { reachedTallies, tallying } from '../verdict/tally.ts';

/** @param caller is `undefined` for a caller without an environment */
export function* describingBoundary(
  facts: ReachFacts,
  service: string,
  caller: Environment | undefined,
): Sliced<string | undefined> {
  // The service has run in the caller's own environment, so its absence there has nothing to do with the boundary.
  if (facts.rosters.of(service).some(({ environment }) => environment === caller)) return undefined;
  const tallies = yield* tallying(facts.catalog.service(service));
  if (reachedTallies(tallies, reachFor(facts, service, caller), facts.sharing).length > 0) return undefined;
  const claims = claimsFor(facts, service, caller);
  // A lookup does not see the further environments of others.
  const environments = [...tallies.keys()].filter((each) => !isFurther(each) || each === baseOf(caller));
  return boundaryText({ service, caller: caller ?? 'plain', environments, claims });
}
