/** This file checks the filter `datacenter` against what only a member knows: its own name and its remote sources. */

import {
  allDatacenters,
  datacenterKeywords,
  nearestDatacenter,
  normalDatacenter,
} from '../../../shared/replicated/datacenters.ts';
import { RegistryError } from '../../../shared/replicated/errors.ts';
import type { InstanceFilter } from '../../../shared/replicated/queries/catalog-queries.ts';
import type { RegistryState } from '../../../state/registry/registry-state.ts';

type RegionFilter = Pick<InstanceFilter, 'datacenter' | 'leader'>;

/** Returns the peer region that the filter names, or `undefined` if it names none. The filter must be normalized. */
export function namedRegionOf({ datacenter }: RegionFilter): string | undefined {
  return datacenter === undefined || datacenterKeywords.includes(datacenter) ? undefined : datacenter;
}

/**
 * Returns the query with one spelling for each meaning of `datacenter`.
 * @param own the name of this cluster's region, which becomes `local`
 * @throws RegistryError `invalid_parameter` if the query asks for the leader of a peer region
 */
export function normalized<Query extends RegionFilter>(query: Query, own: string | undefined): Query {
  if (query.datacenter === undefined) return query;
  const normal = { ...query, datacenter: normalDatacenter(query.datacenter, own) };
  const region = namedRegionOf(normal);
  if (region === undefined || !query.leader) return normal;
  const message = `leader cannot be combined with another region, because a copy is never a leader. Ask the registry of the region '${region}' for its leader.`;
  throw new RegistryError('invalid_parameter', message, { field: 'leader', value: true });
}

/**
 * Works like `normalized` for a watch or the history. They refuse `nearest`, because the choice of a region can change
 * without an event for the instances that it adds or drops.
 */
export function normalizedForEvents<Query extends RegionFilter>(query: Query, own: string | undefined): Query {
  if (query.datacenter !== nearestDatacenter) return normalized(query, own);
  throw invalid(query, 'cannot be "nearest" in a watch or the history, so use "*" to get the changes of all regions');
}

/** Works like `normalized` for the catalog, whose summaries each describe one region. */
export function normalizedForCatalog<Query extends RegionFilter>(query: Query, own: string | undefined): Query {
  const normal = normalized(query, own);
  if (normal.datacenter !== allDatacenters && normal.datacenter !== nearestDatacenter) return normal;
  throw invalid(query, 'must be "local" or the name of one region, because the catalog describes one region at a time');
}

/** @throws RegistryError `not_found` if the normalized filter names a region of which the state has no copy */
export function checkRegionExists(state: RegistryState, filter: RegionFilter, own: string | undefined): void {
  const region = namedRegionOf(filter);
  if (region === undefined || state.copies.of(region)) return;
  const others = Array.from(state.copies.all(), ([name]) => name).sort();
  const known = [own === undefined ? 'local' : `${own} (local)`, ...others].join(', ');
  const message = `This cluster has no copy of the region '${region}'. The known regions are: ${known}. To copy a region, run "chora-manifest sync manifest".`;
  throw new RegistryError('not_found', message, { field: 'datacenter', value: region });
}

function invalid({ datacenter: value }: RegionFilter, problem: string): RegistryError {
  return new RegistryError('invalid_parameter', `datacenter ${problem}.`, { field: 'datacenter', value });
}
