/** Says which callers get another environment when `expect NAME 0` releases a kept name, or when a last instance leaves. */

import { formatList } from '../base/text/formats.ts';
import { assumedEnvironment, type Environment, type InstanceRecord } from '../replicated/records.ts';
import { isWithin, placedOf, reachOf } from './selector/reach.ts';

/**
 * Returns a sentence about the callers that will get another environment, or `null` if none will.
 * @param records the instances of the service in all environments, from before the change
 * @param environment the environment that gives up the name
 * @param remaining the instances that stay
 */
export function movedCallersText(
  records: readonly InstanceRecord[],
  environment: Environment,
  remaining = records,
): string | null {
  // Only the callers without an environment ever leave production.
  const caller = environment === assumedEnvironment ? 'plain' : environment;
  const reachedAmong = (instances: readonly InstanceRecord[], claims: readonly string[]): ReadonlySet<string> => {
    const placed = instances.map((record) => placedOf(record));
    const reach = reachOf(caller, placed, claims);
    return new Set(placed.flatMap((each) => (isWithin(reach, each) ? (each.environment ?? assumedEnvironment) : [])));
  };
  const claims = records.find((each) => each.claims)?.claims ?? [];
  const others = claims.filter((each) => each !== environment);
  const gained = reachedAmong(remaining, others).difference(reachedAmong(records, claims));
  if (gained.size === 0) return null;
  const who = caller === 'plain' ? 'without an environment' : `in ${caller}`;
  return `Callers ${who} will get ${records[0]?.name} from ${formatList([...gained].sort())}.`;
}
