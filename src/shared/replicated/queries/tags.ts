/** Says when a tag or an environment matches a filter of the catalog. `model/selector/selector.ts` has the reasons. */

import { environmentSpelled, isFurther, longName } from '../environment-names.ts';
import type { MetadataHeader } from '../instance-header.ts';
import { electionOf } from '../locks/election-groups.ts';
import { assumedEnvironment } from '../records.ts';
import type { InstanceFilter } from './catalog-queries.ts';
import type { VisibleFilter } from './visible-filter.ts';

/**
 * Returns whether a label in lower case excludes the instances of all other environments. Words such as `dev` and `test` do
 * not, because they are also common as ordinary tags. `prod` does, so that no tag attracts the traffic of production.
 */
export function namesEnvironment(label: string): boolean {
  const environment = environmentSpelled(label);
  return environment === label || environment === 'production';
}

/** Returns whether an instance meets the filter `environment` of Manifest's own APIs, for which no tag counts. */
export function isInEnvironment({ environment }: MetadataHeader, wanted: string | undefined): boolean {
  return wanted === undefined || wanted === environment;
}

/** Returns whether a filter asks for the leader of production, which can be an instance without an environment. */
function isForLeaderOfProduction(filter: Pick<InstanceFilter, 'leader' | 'environment'>): boolean {
  return filter.leader === true && filter.environment === electionOf(undefined);
}

type EnvironmentFilter = Pick<InstanceFilter, 'environment' | 'include_environment'>;

/** Returns the filter that selects what a report counts for an environment. For production, that includes what names none. */
export function belongingTo(environment: string | undefined): EnvironmentFilter {
  if (environment === undefined) return {};
  return environment === assumedEnvironment ? { environment, include_environment: environment } : { environment };
}

export function isForAllOfProduction({ environment, include_environment }: EnvironmentFilter): boolean {
  return environment === assumedEnvironment && include_environment === assumedEnvironment;
}

/** Returns whether the instances without an environment meet the condition `environment` of a filter. */
export function acceptsUnlabelled(filter: VisibleFilter): boolean {
  return filter.includesUnlabelled || isForAllOfProduction(filter) || isForLeaderOfProduction(filter);
}

/** Returns whether a tag in lower case names another environment than that of its instance. Such a tag never counts. */
export function isForeignTag(tag: string, { environment }: MetadataHeader): boolean {
  if (environment === undefined || tag === environment) return false;
  return namesEnvironment(tag) ? longName(tag) !== environment : isFurther(environment) && isFurther(tag);
}

/** Returns whether an instance meets the filter `tag` of Manifest's own APIs. */
export function carriesTag(metadata: MetadataHeader, tag: string): boolean {
  return metadata.tags?.includes(tag) === true && !isForeignTag(tag, metadata);
}
