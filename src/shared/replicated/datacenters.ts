/**
 * Each region runs its own cluster, and keeps copies of the instances of other regions in remote sources
 * (docs/regions.md). The filter `datacenter` chooses among the regions. Its name comes from Consul, because
 * `metadata.region` is free text that any client can write.
 */

import type { InstanceFilter } from './queries/catalog-queries.ts';
import type { Registration } from './records.ts';

/** A cluster has this name unless its option `datacenter` is set. */
export const defaultDatacenter = 'dc1';

/** These values of the filter `datacenter` name no single other region, so no remote source may have such a name. */
export const localDatacenter = 'local';
export const allDatacenters = '*';
export const nearestDatacenter = 'nearest';

/** `all` means the same as `*`, and needs no quotes in a shell. */
export const datacenterKeywords: readonly string[] = [localDatacenter, allDatacenters, 'all', nearestDatacenter];

/** `nearest` prefers the region with the lowest distance. */
export const defaultDistance = 100;
export const maxDistance = 65_535;

/** Returns the value of the filter `datacenter` with one spelling for each meaning. `own` is this cluster's name. */
export function normalDatacenter(asked: string, own?: string): string {
  if (asked === 'all') return allDatacenters;
  return asked === own && !datacenterKeywords.includes(asked) ? localDatacenter : asked;
}

/** Returns the regions that a filter asks for. A filter that names a source also finds the copies in that source. */
export function datacenterOf({ datacenter, source }: Pick<InstanceFilter, 'datacenter' | 'source'>): string {
  if (datacenter !== undefined) return normalDatacenter(datacenter);
  return source === undefined ? localDatacenter : allDatacenters;
}

/** All regions count for `nearest`, because that choice needs the other instances of the service (`nearest.ts`). */
export function readsRegion(asked: string, region: string | undefined): boolean {
  return asked === allDatacenters || asked === nearestDatacenter || asked === region;
}

export function isInDatacenter(instance: Pick<Registration, 'datacenter'>, filter: InstanceFilter): boolean {
  const asked = datacenterOf(filter);
  return asked === localDatacenter ? instance.datacenter === undefined : readsRegion(asked, instance.datacenter);
}

/** Returns the words that name the requested regions in an error, with a space before them. */
export function regionsPhraseOf(filter: InstanceFilter): string {
  const asked = datacenterOf(filter);
  if (asked === localDatacenter) return '';
  if (asked === nearestDatacenter) return ' in the nearest usable region';
  return asked === allDatacenters ? ' in any region' : ` in the region ${asked}`;
}
