/** This file builds the pages of `list_services`: first the services with a problem, then the others, each part by name. */

import { unlessBeyondReadLimit } from '../../../shared/model/access/limited-reads.ts';
import { isNotChecked } from '../../../shared/model/checks/not-checked.ts';
import type { ProblemKind } from '../../../shared/model/overview.ts';
import { cursorAfter, parseCursor } from '../../../shared/model/queries/cursor.ts';
import { serves, type Verdict } from '../../../shared/model/verdict.ts';
import { isTakenAsUp } from '../../../shared/replicated/conditions.ts';
import { localDatacenter } from '../../../shared/replicated/datacenters.ts';
import type {
  CatalogQuery,
  InstanceFilter,
  ServiceHealth,
} from '../../../shared/replicated/queries/catalog-queries.ts';
import { belongingTo } from '../../../shared/replicated/queries/tags.ts';
import type { Environment, InstanceRecord, Metadata } from '../../../shared/replicated/records.ts';
import { descriptionIn } from '../../../shared/search/description.ts';
import { operations } from '../operations.ts';
import { latestRemovals, likeCatalog, oneOfEachService, summariesOf } from './lookups.ts';
import type { McpReader } from './reader.ts';
import { copyAgeOf } from './regions.ts';
import { cut, cutName, maxItems, type ToolOutput } from './results.ts';
import { verdictBeside } from './verdicts.ts';

export const servicesPerPage = 200;
const maxDescriptionCharacters = 80;

/** `up` and `down` select by whether the verdict says that an instance serves. The other values test the status. */
export const listedStatuses = ['up', 'down', 'unhealthy', 'unknown', 'missing'] as const;

export interface ServiceListQuery {
  readonly status?: (typeof listedStatuses)[number] | undefined;
  readonly owner?: string | undefined;
  readonly environment?: Environment | undefined;
  readonly datacenter?: string | undefined;
  readonly cursor?: string | undefined;
}

/** A cursor has this text in place of an instance id while the list is still in the part with the problems. */
const amongProblems = 'problem';

interface Row {
  readonly service: string;
  readonly status: ServiceHealth;
  readonly problem?: ProblemKind | undefined;
  readonly verdict?: Verdict | undefined;
  readonly instances_unhealthy?: number;
  /** The metadata of the last instance, if the service has no instance now. */
  readonly lastMetadata?: Metadata | undefined;
  /** The `copy_age` of the read that returned this row. */
  readonly copyAge?: number | undefined;
}

export async function listServices(reader: McpReader, query: ServiceListQuery): Promise<ToolOutput> {
  const page = await pageFromReports(reader, query).catch(unlessBeyondReadLimit);
  return page ?? pageOf(reader, query, rowsFromInstances(reader, query), likeCatalog);
}

async function pageFromReports(reader: McpReader, asked: ServiceListQuery): Promise<ToolOutput> {
  const query = (await namesOwnRegion(reader, asked)) ? { ...asked, datacenter: localDatacenter } : asked;
  return pageOf(reader, query, rowsOf(reader, query));
}

async function pageOf(
  reader: McpReader,
  query: ServiceListQuery,
  all: AsyncIterable<Row>,
  filter: InstanceFilter = {},
): Promise<ToolOutput> {
  const rows: Row[] = [];
  // One row more than a page shows whether there is a next page.
  for await (const row of all) if (rows.push(row) > servicesPerPage) break;
  const page = rows.slice(0, servicesPerPage);
  const last = rows.length > page.length ? page.at(-1) : undefined;
  const records = await oneOfEachService(reader, {
    ...filter,
    ...belongingTo(query.environment),
    ...regionOf(query),
    services: page.map(({ service }) => service),
  });
  const services = page.map(({ lastMetadata = {}, copyAge: _, verdict, instances_unhealthy, ...row }) => ({
    ...row,
    ...verdictBeside(row.status, verdict, { name: row.service, instances_unhealthy }),
    ...(!verdict && lacksChecks(records.get(row.service)) && { not_checked: true }),
    description: cut(descriptionIn(records.get(row.service)?.metadata ?? lastMetadata), maxDescriptionCharacters),
  }));
  return {
    services,
    ...copyAgeOf({ copy_age: page.at(-1)?.copyAge }),
    next_cursor: last && cursorAfter({ name: last.service, id: last.problem ? amongProblems : '' }),
    ...(rows.length === 0 && query.owner !== undefined && (await ownerHint(reader, query.owner))),
  };
}

/** A limited reader gets no verdict, so one instance of the service must show whether it is checked. */
function lacksChecks(record: InstanceRecord | undefined): boolean {
  return record !== undefined && isNotChecked(record);
}

/** Returns whether the query calls the local region by its name. Only a read of another region has a `copy_age`. */
async function namesOwnRegion(reader: McpReader, query: ServiceListQuery): Promise<boolean> {
  const region = regionOf(query);
  if (!region.datacenter) return false;
  return (await reader.run(operations.catalog, { ...region, limit: 1 })).copy_age === undefined;
}

function regionOf({ datacenter = localDatacenter }: ServiceListQuery): Pick<CatalogQuery, 'datacenter'> {
  return datacenter === localDatacenter ? {} : { datacenter };
}

async function* rowsOf(reader: McpReader, query: ServiceListQuery): AsyncGenerator<Row> {
  // The registry knows only the problems of its own region.
  if (regionOf(query).datacenter) return yield* otherRows(reader, query, new Map());
  const { problems } = (await reader.run(operations.overview, { environment: query.environment })).value;
  const byName = new Map(problems.map((problem) => [problem.service, problem]));
  const after = query.cursor === undefined ? { name: '', id: amongProblems } : parseCursor(query.cursor);
  if (after?.id !== amongProblems) return yield* otherRows(reader, query, byName);
  const names = [...byName.keys()].filter((name) => name > after.name).sort();
  for (let begin = 0; begin < names.length; begin += servicesPerPage) {
    const services = names.slice(begin, begin + servicesPerPage);
    for (const row of await rowsOfOwner(reader, services, query)) {
      const { kind, verdict } = byName.get(row.service) ?? {};
      if (hasStatus({ ...row, verdict }, query)) yield { ...row, problem: kind, verdict };
    }
  }
  yield* otherRows(reader, { ...query, cursor: undefined }, byName);
}

/** Returns the rows of those of the services that have the owner. It includes services without instances. */
async function rowsOfOwner(reader: McpReader, services: readonly string[], query: ServiceListQuery): Promise<Row[]> {
  const { owner, environment } = query;
  const summaries = await summariesOf(reader, services, environment);
  const removals = await latestRemovals(reader, {
    environment,
    services: services.filter((name) => !summaries.has(name)),
  });
  return services.flatMap((service): Row | [] => {
    const [summary, lastMetadata] = [summaries.get(service), removals.get(service)?.record.metadata];
    const owners = summary?.owners ?? [lastMetadata?.owner];
    if (owner !== undefined && !owners.includes(owner)) return [];
    return { service, status: summary?.status ?? 'missing', lastMetadata };
  });
}

async function* otherRows(
  reader: McpReader,
  query: ServiceListQuery,
  problems: ReadonlyMap<string, unknown>,
): AsyncGenerator<Row> {
  const conditions: CatalogQuery = {
    environment: query.environment,
    ...regionOf(query),
    ...(query.owner !== undefined && { metadata: { owner: query.owner } }),
    // The registry makes a verdict for each service of a page, so a longer page would be wasted.
    limit: servicesPerPage + 1,
  };
  for (let cursor: string | null = query.cursor ?? ''; cursor !== null;) {
    const { value, copy_age } = await reader.run(operations.catalog, { ...conditions, cursor });
    const { services, next } = value;
    for (const { name, status, verdict, instances_unhealthy } of services) {
      const row = { service: name, status, verdict, instances_unhealthy, copyAge: copy_age };
      if (!problems.has(name) && hasStatus(row, query)) yield row;
    }
    cursor = next as string | null;
  }
}

/** A limited reader may not read the catalog, so its rows have no verdict and no problem. */
async function* rowsFromInstances(reader: McpReader, query: ServiceListQuery): AsyncGenerator<Row> {
  const filter = {
    ...likeCatalog,
    ...belongingTo(query.environment),
    ...regionOf(query),
    ...(query.owner !== undefined && { metadata: { owner: query.owner } }),
  };
  const after = query.cursor === undefined ? '' : (parseCursor(query.cursor)?.name ?? '');
  const statuses = new Map<string, ServiceHealth>();
  // A service has the best status of its instances.
  for (const status of ['unknown', 'unhealthy', 'up'] as const) {
    for (const name of (await oneOfEachService(reader, { ...filter, status })).keys()) statuses.set(name, status);
  }
  for (const [service, status] of [...statuses].sort(([one], [other]) => (one < other ? -1 : 1))) {
    if (service > after && hasStatus({ service, status }, query)) yield { service, status };
  }
}

function hasStatus(row: Row, { status }: ServiceListQuery): boolean {
  const isUp = row.verdict ? serves(row.verdict) : isTakenAsUp(row);
  if (status === 'up' || status === 'down') return isUp === (status === 'up');
  return status === undefined || status === row.status;
}

/** An agent often knows a team only as "payments", while the registrations say "team-payments". */
async function ownerHint(reader: McpReader, owner: string): Promise<ToolOutput> {
  const search = async () => (await reader.run(operations.search, { text: owner, limit: 100 })).value;
  const hits = (await search().catch(unlessBeyondReadLimit)) ?? [];
  const similar = hits.filter(({ kind, match }) => kind === 'owner' && match !== owner).slice(0, maxItems);
  return {
    hint: 'No service matches. The owner must be written exactly as in the registrations.',
    ...(similar.length > 0 && { similar_owners: similar.map(({ match }) => cutName(match)) }),
  };
}
