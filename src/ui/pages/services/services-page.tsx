import { useMemo, useRef } from 'preact/hooks';
import type { Overview, Problem } from '../../../shared/model/overview.ts';
import { maxLimit } from '../../../shared/model/queries/query-parameters.ts';
import type { WatchedRecord } from '../../../shared/model/results.ts';
import type { ServiceSummary } from '../../../shared/model/service.ts';
import { statedVersion } from '../../../shared/replicated/nodes/instance-names.ts';
import type { CatalogQuery } from '../../../shared/replicated/queries/catalog-queries.ts';
import type { QueryableStatus } from '../../../shared/replicated/records.ts';
import { environment, hasChoice, inEnvironment, useCatalog, useHistory, useOverview } from '../../live/environment.ts';
import { hasLeader } from '../../live/freshness.ts';
import { useView } from '../../live/use-view.ts';
import { ClusterAttention, hasAdvice } from '../../parts/cluster/cluster-attention.tsx';
import { countedServices, isUnlisted, notCheckedHeadline, numberOfServices } from '../../parts/counted-services.ts';
import { Loading } from '../../parts/frame/loading.tsx';
import { PageTitle } from '../../parts/frame/page-title.tsx';
import { compareNaturally } from '../../parts/lists/natural-order.ts';
import { hasOutages, NeedAttention, Outages } from '../../parts/outages.tsx';
import { useSources } from '../../parts/sources.ts';
import { Dropdown, NameFilter, TextFilter, Tools } from '../../parts/tools.tsx';
import { count, counted } from '../../parts/words.ts';
import { linkTo, type PageRoute, replaceRoute, unknownParameters } from '../../route.ts';
import { servingSentence } from '../overview/overview-words.ts';
import { ServiceTable } from './service-table.tsx';
import './services.css';

type Query = PageRoute['query'];

/** The page asks for the most services that the API returns at once. */
const limit = 10_000;
/** The API returns this many services if a request has no limit. */
const defaultLimit = 1_000;

/**
 * This many service names fit into a URL. With more problems, the page reads all matching services and filters them
 * itself.
 */
const maxNamed = 100;

/**
 * The version filter offers at most this many options, because thousands would block input. The URL can name any
 * version.
 */
const maxVersions = 200;

/** The page's URL accepts these filters of `GET /v1/catalog`, under the same names. */
const filters = ['name', 'status', 'tag', 'interface', 'owner', 'version', 'region'] as const;

const needsAttention = 'attention';

/** These values of the status filter exist only in the UI. They select among the problems of `GET /v1/overview`. */
function selectsProblems(status: string | undefined): boolean {
  return status === needsAttention || status === 'down';
}

function problemsWith(status: string | undefined, problems: readonly Problem[]): readonly Problem[] {
  return status === 'down' ? problems.filter(({ verdict }) => verdict.state === 'down') : problems;
}

/** Returns the filters that test the fields of an instance. */
function conditionsOf({ tag, interface: type, owner, version, region }: Query) {
  const metadata = owner || region ? { ...(owner && { owner }), ...(region && { region }) } : undefined;
  return { tags: tag?.split(','), interface: type, version, metadata };
}

function queryFor(query: Query, problems: readonly Problem[]): CatalogQuery {
  const { name, status, datacenter } = query;
  return {
    limit,
    datacenter,
    name,
    ...conditionsOf(query),
    ...(selectsProblems(status)
      ? { services: problems.length > maxNamed ? undefined : problems.map(({ service }) => service) }
      : { status: status as QueryableStatus | undefined }),
  };
}

/**
 * The filter Region takes the name of this cluster or of a peer region, which the API calls `datacenter`. Any other
 * text is compared with `metadata.region`.
 */
function withDatacenter(query: Query, datacenters: readonly (string | undefined)[]): Query {
  const { region, datacenter: _ignored, ...others } = query;
  if (!region) return others;
  return { ...others, [datacenters.includes(region) ? 'datacenter' : 'region']: region };
}

/** Returns the API request that gives the same services as this page, for the user to copy. */
function requestFor(query: Query, problems: readonly Problem[], total: number): string {
  const parameters = new URLSearchParams(hasChoice.value ? { environment: environment.value } : {});
  const withParameters = (path: string) => (parameters.size > 0 ? `${path}?${parameters}` : path);
  // The catalog cannot express this filter without a list of names: it would return all services.
  if (selectsProblems(query.status) && (problems.length === 0 || problems.length > maxNamed))
    return withParameters('/v1/overview');
  for (const filter of filters) {
    const value = query[filter];
    if (filter === 'status' && selectsProblems(value)) {
      for (const { service } of problems) parameters.append('service', service);
    } else if (filter === 'tag') {
      for (const tag of value?.split(',') ?? []) parameters.append('tag', tag);
    } else if (value) parameters.set(filter, value);
  }
  if (query.datacenter) parameters.set('datacenter', query.datacenter);
  if (total > defaultLimit) parameters.set('limit', String(limit));
  return withParameters('/v1/catalog');
}

/** Returns the removed instances of some services that meet the conditions. */
function useRemoved(
  problems: readonly Problem[],
  conditions?: ReturnType<typeof conditionsOf>,
): readonly WatchedRecord[] {
  const services = problems.slice(0, maxNamed).map(({ service }) => service);
  const query = {
    ...conditions,
    services,
    types: ['deregistered', 'expired'],
    grouped: true,
    limit: maxLimit,
  } as const;
  const { value } = useHistory(services.length > 0 ? query : null);
  return useMemo(() => value?.changes.map(({ record }) => record) ?? [], [value]);
}

/**
 * Finds the services that need attention and that the catalog does not list, because they have no instance here. The
 * filters test their removed instances, so that a team finds its services that are completely down.
 * @returns also the number of such services that the filters cannot test, and all their removed instances
 */
function useGoneServices(query: Query, problems: readonly Problem[]) {
  const unlisted = useMemo(() => problems.filter((problem) => isUnlisted(problem, environment.value)), [problems]);
  const conditions = conditionsOf(query);
  const hasConditions = Object.values(conditions).some(Boolean);
  const removed = useRemoved(unlisted);
  const matching = useRemoved(hasConditions ? unlisted : [], conditions);
  return useMemo(() => {
    const isWanted = !query.status || selectsProblems(query.status);
    const named = isWanted ? unlisted.filter(({ service }) => service.startsWith(query.name ?? '')) : [];
    if (!hasConditions) return { gone: named, mayMatch: 0, removed };
    const among = (records: readonly WatchedRecord[]) => {
      const names = new Set(records.map(({ name }) => name));
      return named.filter(({ service }) => names.has(service));
    };
    return { gone: among(matching), mayMatch: named.length - among(removed).length, removed };
  }, [unlisted, removed, matching, hasConditions, query.name, query.status]);
}

export default function ServicesPage({ query }: { readonly query: Query }) {
  const { value: overview } = useOverview();
  const own = useView('status', []).value?.datacenter;
  const peers = useSources().flatMap(({ name, remote }) => (remote ? name : []));
  const asked = withDatacenter(query, [own, ...peers]);
  const isPeer = asked.datacenter !== undefined && asked.datacenter !== own;
  // The problems are those of this region, so they say nothing about the copies from a peer region.
  const problems = useMemo(
    () => (isPeer ? [] : problemsWith(query.status, overview?.problems ?? [])),
    [overview, isPeer, query.status],
  );
  const { value: all } = useCatalog({ limit });
  const { value: found, isCurrent, error } = useCatalog(queryFor(asked, problems));
  const shownQuery = useRef(query);
  if (isCurrent) shownQuery.current = query;
  const problemOf = useMemo(() => new Map(problems.map((problem) => [problem.service, problem])), [problems]);
  const isOnlyProblems = selectsProblems(shownQuery.current.status);
  const services = useMemo(
    () => (isOnlyProblems ? found?.services.filter(({ name }) => problemOf.has(name)) : found?.services) ?? [],
    [found, isOnlyProblems && problemOf],
  );
  const isFiltered = filters.some((filter) => query[filter]);
  const { gone, mayMatch, removed } = useGoneServices(asked, problems);
  if (!overview || !all) return <Loading />;
  if (all.total === 0 && overview.problems_total === 0 && peers.length === 0) {
    return (
      <h1>
        No services are registered{inEnvironment.value}.{' '}
        {!hasChoice.value && <a href={linkTo('')}>Register the first one</a>}
      </h1>
    );
  }
  const request = requestFor(asked, problems, found?.total ?? 0);
  const countMatches = (total: number) => {
    if (selectsProblems(query.status)) return counted(services.length + gone.length, 'service');
    return isPeer ? counted(total, 'service') : `${count(total + gone.length)} of ${count(numberOfServices(overview))}`;
  };
  const asksForProblems = query.status === needsAttention && !isPeer;
  return (
    <>
      <Headline overview={overview} />
      <Tools request={request} ignored={unknownParameters(query, [...filters, 'sort'])}>
        <Filters query={query} all={all.services} removed={removed} />
        {isFiltered && !error && (
          <span class="soft" role="status">
            {found && isCurrent ? countMatches(found.total) : '…'}
          </span>
        )}
      </Tools>
      {error ? (
        <p class="bad" role="alert">
          {error.message}
        </p>
      ) : (
        <FilterNotes query={asked} isPeer={isPeer} mayMatch={mayMatch} />
      )}
      {found && (
        <ServiceTable
          services={services}
          shown={JSON.stringify(shownQuery.current)}
          gone={gone}
          problems={problemOf}
          query={query}
        />
      )}
      {!found && !error && <Loading />}
      {isFiltered && found && isCurrent && services.length + gone.length === 0 && (
        <p class="links none">
          {asksForProblems && problems.length === 0 ? 'No service needs attention.' : 'No matching services.'}{' '}
          <a href={linkTo('services', null, { sort: query.sort })}>Show all</a>
        </p>
      )}
      {asksForProblems && problems.length < overview.problems_total && (
        <p class="soft none">
          Only {count(problems.length)} of the {count(overview.problems_total)} problems are listed.
        </p>
      )}
      {found?.next && (
        <p class="soft none">
          These are the first {count(found.services.length)} of {counted(found.total, 'service')}. Use the filters to
          find the others.
        </p>
      )}
    </>
  );
}

interface FilterNotesProps {
  /** The query as `withDatacenter` returns it. */
  readonly query: Query;
  readonly isPeer: boolean;
  readonly mayMatch: number;
}

/** Explains what the chosen filters cannot show. */
function FilterNotes({ query, isPeer, mayMatch }: FilterNotesProps) {
  return (
    <>
      {isPeer && <p class="soft">These are the copies of the services in the peer region {query.datacenter}.</p>}
      {(query.version || query.region) && (
        <p class="soft">
          While a service has instances, only those match a version or region. Each row counts all instances of its
          service.
        </p>
      )}
      {mayMatch > 0 && (
        <p class="soft links">
          {counted(mayMatch, 'service')} without instances may match as well.{' '}
          <a href={linkTo('services', null, { name: query.name, status: needsAttention })}>Show them</a>
        </p>
      )}
    </>
  );
}

function Headline({ overview }: { readonly overview: Overview }) {
  const { instances, instances_unknown: unknown, problems, problems_total: total } = overview;
  const { value: status } = useView('status', []);
  const are = hasLeader.value ? 'are' : 'were';
  const statement = () => {
    if (hasOutages(problems)) return <Outages problems={problems} />;
    if (total > 0) return <NeedAttention services={total} />;
    if (hasAdvice(status)) return <ClusterAttention />;
    // Unknown instances have not reported since a restart of the cluster.
    if (unknown > 0) return servingSentence(overview, hasLeader.value);
    if (overview.not_checked) return notCheckedHeadline(overview.not_checked);
    return overview.failures_known_since
      ? `No problem is known${inEnvironment.value}.`
      : `All services${inEnvironment.value} ${are} up.`;
  };
  return (
    <PageTitle showsAge headline={statement()}>
      {countedServices(overview)}, {counted(instances, 'instance')}.{' '}
      {hasOutages(problems) && <NeedAttention services={total} />}
    </PageTitle>
  );
}

interface FiltersProps {
  readonly query: Query;
  /** The filters offer the tags, interfaces, owners and versions of these services. */
  readonly all: readonly ServiceSummary[];
  /** The filters also offer the owners and tags of these instances, whose services have none left. */
  readonly removed: readonly WatchedRecord[];
}

function Filters({ query, all, removed }: FiltersProps) {
  const choices = useMemo(() => {
    const valuesOf = (list: (service: ServiceSummary) => readonly string[], more: readonly string[] = []) =>
      [...new Set([...all.flatMap(list), ...more])].sort(compareNaturally);
    return {
      tag: valuesOf(
        ({ tags }) => tags,
        removed.flatMap(({ metadata }) => metadata.tags ?? []),
      ),
      interface: valuesOf(({ interfaces }) => interfaces),
      owner: valuesOf(
        ({ owners }) => owners,
        removed.flatMap(({ metadata }) => metadata.owner ?? []),
      ),
      version: valuesOf(({ versions }) => versions.filter(statedVersion))
        .reverse()
        .slice(0, maxVersions),
    };
  }, [all, removed]);
  const change = (filter: string, value: string) => {
    replaceRoute(linkTo('services', null, { ...query, [filter]: value }));
  };
  const select = (
    filter: (typeof filters)[number],
    title: string,
    options: readonly (readonly [value: string, text: string])[],
  ) => <Dropdown title={title} value={query[filter]} options={options} onChoose={(value) => change(filter, value)} />;
  const chosen = (filter: keyof typeof choices) => choices[filter].map((each) => [each, each] as const);
  return (
    <>
      <NameFilter value={query.name} onChange={(name) => change('name', name)} />
      {select('status', 'Status', [
        [needsAttention, 'Needs attention'],
        ['down', 'Down'],
        // The labels explain the API's status: a service is up as soon as one instance is, although its icon shows the
        // worst status.
        ['up', 'At least one up'],
        ['unhealthy', 'All unhealthy'],
        ['unknown', 'None up, some unknown'],
      ])}
      {select('owner', 'Owner', chosen('owner'))}
      {select('tag', 'Tag', chosen('tag'))}
      {select('interface', 'Interface', chosen('interface'))}
      {select('version', 'Version', chosen('version'))}
      <TextFilter title="Region" value={query.region} onChange={(region) => change('region', region)} />
    </>
  );
}
