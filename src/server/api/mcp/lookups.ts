/**
 * This file has the reads from which several tools build their results. A call reserves memory for one response at a
 * time, so the tools run their reads one after another.
 */

import { unlessBeyondReadLimit } from '../../../shared/model/access/limited-reads.ts';
import type { PastChange } from '../../../shared/model/history.ts';
import { cursorAfter } from '../../../shared/model/queries/cursor.ts';
import type { CapabilityQuery, ServiceSummary } from '../../../shared/model/service.ts';
import { regionsPhraseOf } from '../../../shared/replicated/datacenters.ts';
import { allEnvironments, isFurther, standardEnvironments } from '../../../shared/replicated/environment-names.ts';
import { RegistryError } from '../../../shared/replicated/errors.ts';
import type { InstanceFilter } from '../../../shared/replicated/queries/catalog-queries.ts';
import type { InstanceRecord } from '../../../shared/replicated/records.ts';
import { nearestName } from '../../../shared/replicated/validation/nearest-name.ts';
import { maxIdCharacters } from '../../../shared/replicated/validation/registration-schemas.ts';
import { operations } from '../operations.ts';
import { findReached, refusalOf } from '../traffic-lookup.ts';
import type { McpReader } from './reader.ts';

const maxRecordsPerRead = 200;
const recordsPerService = 10;

/** No instance id sorts after this one, so a cursor with it continues at the next service. */
const lastId = 'z'.repeat(maxIdCharacters);

/** The lists that replace the catalog for a limited reader cover all environments, as the catalog does. */
export const likeCatalog: InstanceFilter = { include_environment: allEnvironments };

/** Returns the first matching instance of each service, without reading all instances of large services. */
export async function oneOfEachService(
  reader: McpReader,
  filter: InstanceFilter,
  maxReads = Number.POSITIVE_INFINITY,
): Promise<Map<string, InstanceRecord>> {
  const found = new Map<string, InstanceRecord>();
  let unread = filter.services?.toSorted();
  let page = { cursor: '', limit: maxRecordsPerRead };
  for (let reads = 0; reads < maxReads && unread?.length !== 0; reads++) {
    // Each read counts the instances of all its services, so it names no more of them than its page can show.
    const services = unread?.slice(0, page.limit);
    const { instances, next } = (await reader.run(operations.list, { ...filter, services, ...page })).value;
    const known = found.size;
    for (const record of instances) if (!found.has(record.name)) found.set(record.name, record);
    const last = (next === null ? services : instances.map(({ name }) => name))?.at(-1);
    if (last === undefined) break;
    unread = unread?.filter((name) => name > last);
    // The pages shrink while the services are large, because only one record of each service is needed.
    const limit = Math.min(maxRecordsPerRead, recordsPerService * Math.max(1, found.size - known));
    page = { cursor: cursorAfter({ name: last, id: lastId }), limit };
  }
  return found;
}

/**
 * Returns the latest removal of each service, as far as one page of the history has it. Like a lookup, it omits the further
 * environments that the filter does not name, so that the end of a preview does not look like an outage.
 */
export async function latestRemovals(reader: McpReader, filter: InstanceFilter): Promise<Map<string, PastChange>> {
  if (filter.services?.length === 0) return new Map();
  const query = { ...filter, types: ['deregistered', 'expired'], grouped: true, limit: maxRecordsPerRead } as const;
  const { changes } = (await reader.run(operations.history, query)).value;
  const named = changes.filter(({ record }) => filter.environment || !isFurther(record.metadata.environment));
  return new Map(named.toReversed().map((change) => [change.record.name, change]));
}

/** Returns the summaries of those of the services that have instances. */
export async function summariesOf(
  reader: McpReader,
  services: readonly string[],
  environment?: string,
): Promise<Map<string, ServiceSummary>> {
  if (services.length === 0) return new Map();
  const { value } = await reader.run(operations.catalog, { services, environment });
  return new Map(value.services.map((summary) => [summary.name, summary]));
}

/** Returns the owners of services, separated by commas. A service without instances has the owner of its last instance. */
export async function ownersOf(
  reader: McpReader,
  services: readonly string[],
): Promise<Map<string, string | undefined>> {
  const summaries = await summariesOf(reader, services);
  const absent = services.filter((name) => !summaries.has(name));
  const removals = await unlessUnavailable(latestRemovals(reader, { services: absent }));
  const ownerOf = (name: string) =>
    summaries.get(name)?.owners.join(', ') ?? removals?.get(name)?.record.metadata.owner;
  return new Map(services.map((name) => [name, ownerOf(name)]));
}

/** Returns the registered service that a mistyped name most likely means, or `undefined` if the name is registered. */
export function similarService(reader: McpReader, name: string): Promise<string | undefined> {
  return nearestInCatalog(reader, name).catch(unlessBeyondReadLimit);
}

async function nearestInCatalog(reader: McpReader, name: string): Promise<string | undefined> {
  // The first read reaches every part of a large catalog, and the second read finds a mistake in the first letter.
  for (const prefix of [name.charAt(0), undefined]) {
    const { services } = (await reader.run(operations.catalog, { name: prefix, limit: maxRecordsPerRead })).value;
    const names = services.map((each) => each.name);
    const similar = nearestName(name, names);
    if (similar) return similar === name ? undefined : similar;
  }
  return undefined;
}

export function environmentPhraseOf({ environment }: InstanceFilter): string {
  return environment ? ` in ${environment}` : '';
}

export async function notRegistered(
  reader: McpReader,
  name: string,
  filter: InstanceFilter = {},
): Promise<RegistryError> {
  return new RegistryError(
    'service_not_found',
    `No instance of service '${name}' is registered${environmentPhraseOf(filter)}${regionsPhraseOf(filter)}. Use find_capability or list_services to search, why or list_changes to see whether it has stopped, or wait_for if it is starting.`,
    { details: { similar_service: await similarService(reader, name) } },
  );
}

/** Explains an empty search by task, if the best service for the task runs in an environment that the caller does not reach. */
export async function refusalOfSearch(reader: McpReader, query: CapabilityQuery): Promise<string | undefined> {
  for (const environment of query.environment ? [] : standardEnvironments.toReversed()) {
    const [best] = (await reader.run(operations.capabilities, { ...query, environment, limit: 1 })).value;
    const refusal = best && refusalOf(await findReached(reader, { name: best.name, filter: {} }));
    if (refusal) return refusal;
  }
  return undefined;
}

/** Lets a tool return its main result although the registry is too busy for a read that only adds to that result. */
export async function unlessUnavailable<T>(reading: Promise<T>): Promise<T | undefined> {
  try {
    return await reading;
  } catch (error) {
    if (error instanceof RegistryError && error.retryable) return undefined;
    throw error;
  }
}
