import type { HistoryQuery } from '../../../shared/model/history.ts';
import type { ChangeType, QueryableStatus } from '../../../shared/replicated/records.ts';
import { Dropdown, NameFilter, TimeFilter } from '../../parts/tools.tsx';
import { linkTo, type PageRoute, replaceRoute } from '../../route.ts';

type Query = PageRoute['query'];

/** The page's URL accepts these filters of `GET /v1/history`, under the same names. */
const filters = [
  'name',
  'service',
  'instance_id',
  'type',
  'status',
  'owner',
  'region',
  'tag',
  'since',
  'until',
] as const;

export function filtersOf(query: Query): Query {
  return Object.fromEntries(filters.flatMap((filter) => (query[filter] ? [[filter, query[filter]]] : [])));
}

export function historyFilter(query: Query): HistoryQuery {
  const { name, service, instance_id, type, status, owner, region, tag, since, until } = query;
  return {
    name,
    services: service ? [service] : undefined,
    instance_id,
    types: type ? [type as ChangeType] : undefined,
    status: status as QueryableStatus | undefined,
    metadata: owner || region ? { ...(owner && { owner }), ...(region && { region }) } : undefined,
    tags: tag ? [tag] : undefined,
    since: since || undefined,
    until: until || undefined,
  };
}

const types = [
  ['registered', 'Registered'],
  ['updated', 'Updated'],
  ['status', 'Status changed'],
  ['deregistered', 'Deregistered'],
  ['expired', 'Removed after a failure'],
] as const;

const statuses = [
  ['up', 'Up'],
  ['unhealthy', 'Unhealthy'],
  ['unknown', 'Unknown'],
] as const;

export interface FiltersProps {
  readonly query: Query;
  /** The selected revision, which stays selected when a filter changes. */
  readonly revision: number | null;
}

export function Filters({ query, revision }: FiltersProps) {
  const used = filtersOf(query);
  const change = (filter: string, value: string) => {
    replaceRoute(linkTo('timeline', revision, { ...used, [filter]: value }));
  };
  // Typing a name clears the filters for a service and an instance. Only links set those, they have no input field, and
  // together with another name they would match nothing.
  const changeName = (name: string) => {
    replaceRoute(linkTo('timeline', revision, { ...used, service: '', instance_id: '', name }));
  };
  const select = (filter: (typeof filters)[number], title: string, options: readonly (readonly [string, string])[]) => (
    <Dropdown title={title} value={query[filter]} options={options} onChoose={(value) => change(filter, value)} />
  );
  return (
    <>
      <NameFilter value={query.name} onChange={changeName} />
      {select('type', 'Change', types)}
      {select('status', 'Status', statuses)}
      <TimeFilter title="From" value={query.since} onChange={(time) => change('since', time)} />
      <TimeFilter title="Until" value={query.until} onChange={(time) => change('until', time)} />
      {Object.keys(used).length > 0 && (
        <a class="action" href={linkTo('timeline', revision)}>
          Show all
        </a>
      )}
    </>
  );
}
