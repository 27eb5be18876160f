/** Divides the instances of a service into the groups that get one verdict each. */

import type { Sliced } from '../../../shared/base/slices.ts';
import type { EnvironmentVerdict } from '../../../shared/model/verdict.ts';
import { namedEnvironmentOf } from '../../../shared/model/verdict.ts';
import { isPreview, standardEnvironments } from '../../../shared/replicated/environment-names.ts';
import { assumedEnvironment, type Environment } from '../../../shared/replicated/records.ts';
import type { ListedService } from '../../../state/registry/catalog/listed-service.ts';
import type { Covers } from '../subject.ts';
import { type Environments, inReportOrder } from './needs.ts';
import type { Tallies, Tally } from './tally.ts';
import { tallying } from './tally.ts';

export interface Scope {
  /** The key of the tally. */
  readonly key: Environment | undefined;
  readonly covers: Covers;
  readonly fields: Pick<EnvironmentVerdict, 'environment' | 'environment_assumed'>;
}

/** Most services have one environment, and the overview asks for thousands of them. */
const onlyScopes = new Map<Environment | undefined, readonly Scope[]>(
  [...standardEnvironments, undefined].map((key) => [key, divided(new Set([key]), new Map())]),
);

/**
 * Instances without an environment share the verdict of production. They get their own while other listed instances name
 * production, because callers in production then do not reach them.
 * @param present the environments in which the service runs, has failed or is needed
 */
export function scopesOf(present: Environments, tallies: Tallies): readonly Scope[] {
  const only = present.size === 1 ? onlyScopes.get(present.values().next().value) : undefined;
  return only ?? divided(present, tallies);
}

/** Returns the test for whether an environment belongs to a verdict that was given earlier. */
export function* findingCovers(listed: ListedService | undefined, verdict: EnvironmentVerdict): Sliced<Covers> {
  const [scope] = scopesOf(new Set([namedEnvironmentOf(verdict)]), yield* tallying(listed));
  return scope?.covers ?? (() => true);
}

function divided(present: Environments, tallies: Tallies): readonly Scope[] {
  const isSplit = tallies.has(undefined) && tallies.has(assumedEnvironment);
  const shared = tallies.has(undefined) || !present.has(assumedEnvironment) ? undefined : assumedEnvironment;
  const keyOf = (each: Environment | undefined) =>
    !isSplit && (each ?? assumedEnvironment) === assumedEnvironment ? shared : each;
  const keys = inReportOrder(present);
  const isAlone = keys.filter((key) => !isPreview(key)).length === 1;
  const withoutName: Scope['fields'] =
    isSplit || isAlone ? {} : { environment: assumedEnvironment, environment_assumed: true };
  return keys
    .filter((key) => keyOf(key) === key)

    .map((key) => ({ key, covers: (each) => keyOf(each) === key, fields: key ? { environment: key } : withoutName }));
}

/** The guard of drains and the elections always count the instances without an environment as production. */
export function sharedBy(tallies: Tallies, key: Scope['key']): Pick<Tally, 'minUp' | 'counting' | 'hasLeader'> {
  const sum = { minUp: 0, counting: 0, hasLeader: false };
  for (const [environment = assumedEnvironment, { minUp, counting, hasLeader }] of tallies) {
    if (environment !== (key ?? assumedEnvironment)) continue;
    sum.minUp = Math.max(sum.minUp, minUp);
    sum.counting += counting;
    sum.hasLeader ||= hasLeader;
  }
  // One verdict is enough to report the minimum.
  return key === undefined && tallies.has(assumedEnvironment) ? { ...sum, minUp: 0 } : sum;
}
