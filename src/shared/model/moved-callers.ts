/** `expect NAME 0` releases a kept name. The command and the web UI say with this file which callers that moves. */

import { formatList } from '../base/text/formats.ts';
import { isPreview } from '../replicated/environment-names.ts';
import { assumedEnvironment, type Environment, type InstanceRecord } from '../replicated/records.ts';
import { isWithin, placedOf, reachOf } from './selector/reach.ts';

/**
 * Returns a sentence about the callers that will get another environment, or `null` if none will.
 * @param records the instances of the service in all environments, from before the release
 * @param environment the environment in which the service is retired
 */
export function movedCallersText(records: readonly InstanceRecord[], environment: Environment): string | null {
  // Only production and previews keep names, and only the callers without an environment ever leave production.
  if (environment !== assumedEnvironment && !isPreview(environment)) return null;
  const caller = isPreview(environment) ? environment : 'plain';
  const placed = records.map((record) => placedOf(record));
  const reachedWith = (claims: readonly string[]): ReadonlySet<string> => {
    const reach = reachOf(caller, placed, claims);
    return new Set(placed.flatMap((each) => (isWithin(reach, each) ? (each.environment ?? assumedEnvironment) : [])));
  };
  const claims = records.find((each) => each.claims)?.claims ?? [];
  const gained = reachedWith(claims.filter((each) => each !== environment)).difference(reachedWith(claims));
  if (gained.size === 0) return null;
  const who = caller === 'plain' ? 'without an environment' : `in ${caller}`;
  return `Callers ${who} will get ${records[0]?.name} from ${formatList([...gained].sort())}.`;
}
