/** This file tells an agent about the copies of other regions (docs/regions.md). */

import type { Eventually } from '../../../shared/base/eventually.ts';
import { formatList } from '../../../shared/base/text/formats.ts';
import { isUp } from '../../../shared/model/presumptions.ts';
import type { ReadResponse } from '../../../shared/model/service.ts';
import { isTakenAsUp } from '../../../shared/replicated/conditions.ts';
import { allDatacenters, datacenterOf, localDatacenter } from '../../../shared/replicated/datacenters.ts';
import { RegistryError } from '../../../shared/replicated/errors.ts';
import type { InstanceFilter } from '../../../shared/replicated/queries/catalog-queries.ts';
import { operations } from '../operations.ts';
import { findReached } from '../traffic-lookup.ts';
import type { McpReader } from './reader.ts';
import { countRecords, listOf, maxItems, type ToolOutput } from './results.ts';

export function copyAgeOf({ copy_age }: Pick<ReadResponse<unknown>, 'copy_age'>): ToolOutput {
  return copy_age === undefined ? {} : { copy_age_seconds: Math.round(copy_age) };
}

/**
 * Names the other regions in which a matching instance that the caller reaches is up or presumed, the nearest region first.
 * @returns `undefined` if there is no such region, or if the lookup already covered all regions
 */
export async function otherRegions(
  reader: McpReader,
  name: string,
  asked: InstanceFilter,
): Promise<ToolOutput | undefined> {
  if (datacenterOf(asked) === allDatacenters) return undefined;
  const filter = { ...asked, datacenter: allDatacenters } as const;
  const reading = async () => ({ value: (await findReached(reader, { name, filter })).reached });
  const copies = (await orNone(reading)).filter(isTakenAsUp);
  copies.sort((one, other) => (one.distance ?? 0) - (other.distance ?? 0));
  const regions = [...Map.groupBy(copies, ({ datacenter = localDatacenter }) => datacenter)];
  if (!regions[0]) return undefined;
  const [nearest, inNearest] = regions[0];
  const state = inNearest.some(isUp) ? 'is up' : 'keeps its traffic after a restart of the registry';
  return {
    ...listOf('other_regions', regions, ([datacenter, own]) => ({ datacenter, ...countRecords(own) })),
    region_hint: `The service ${state} in another region. To use it there, repeat the call with datacenter ${nearest}.`,
  };
}

/** Tells an agent where else to look, because the search by task covers only the local region. */
export async function unsearchedRegions(reader: McpReader): Promise<ToolOutput | undefined> {
  const nearestFirst = (await orNone(() => reader.run(operations.sources, undefined, { consistency: 'stale' })))
    .filter(({ remote, instances }) => remote && instances > 0)
    .sort((one, other) => (one.distance ?? 0) - (other.distance ?? 0));
  if (nearestFirst.length === 0) return undefined;
  const names = nearestFirst.slice(0, maxItems).map(({ name }) => name);
  return {
    region_hint: `Only this region was searched. If no result fits, call list_services with datacenter ${formatList(names, { word: 'or' })}.`,
  };
}

/** The read only adds to a result, so it may fail: the registry can be busy, or run a release without sources or regions. */
async function orNone<T>(read: () => Eventually<Pick<ReadResponse<readonly T[]>, 'value'>>): Promise<readonly T[]> {
  try {
    return (await read()).value;
  } catch (error) {
    if (error instanceof RegistryError) return [];
    throw error;
  }
}
