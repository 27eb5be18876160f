/** Divides the instances of a service into the groups that get one verdict each. */

import type { EnvironmentVerdict } from '../../../shared/model/verdict.ts';
import { isPreview, standardEnvironments } from '../../../shared/replicated/environment-names.ts';
import { assumedEnvironment, type Environment } from '../../../shared/replicated/records.ts';
import { type Covers, covering } from '../subject.ts';
import { type Environments, inReportOrder } from './needs.ts';
import type { Tallies } from './tally.ts';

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
 * Production has one verdict, which includes the instances without a label.
 * @param present the environments in which the service runs, has failed or is needed
 */
export function scopesOf(present: Environments, tallies: Tallies): readonly Scope[] {
  const only = present.size === 1 ? onlyScopes.get(present.values().next().value) : undefined;
  return only ?? divided(present, tallies);
}

function divided(present: Environments, tallies: Tallies): readonly Scope[] {
  const isLabelled = present.has(assumedEnvironment) && !tallies.has(undefined);
  const keys = inReportOrder(present).filter((key) => key !== (isLabelled ? undefined : assumedEnvironment));
  const isAlone = [...present].filter((key) => !isPreview(key)).length === 1;
  const withoutName: Scope['fields'] = isAlone ? {} : { environment: assumedEnvironment, environment_assumed: true };
  return keys.map((key) => ({
    key,
    covers: covering(key ?? assumedEnvironment),
    fields: key ? { environment: key } : withoutName,
  }));
}
