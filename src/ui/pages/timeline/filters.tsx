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
  'failures',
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
  const { name, service, instance_id, type, failures, status, owner, region, tag, since, until } = query;
  return {
    name,
    services: service ? [service] : undefined,
    instance_id,
    types: type ? [type as ChangeType] : undefined,
    failures: failures === 'true' || undefined,
    status: status as QueryableStatus | undefined,
    metadata: owner || region ? { ...(owner && { owner }), ...(region && { region }) } : undefined,
    tags: tag ? [tag] : undefined,
    since: since || undefined,
    until: until || undefined,
  };
}

/** The first option stands for a filter of its own, because failures have several types. */
const types = [
  ['failures', 'Failed or crashed'],
  ['registered', 'Registered'],
  ['updated', 'Updated'],
  ['status', 'Status changed'],
  ['deregistered', 'Deregistered'],
  ['expired', 'Expired'],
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
  const changeType = (type: string) => {
    const chosen = type === 'failures' ? { type: '', failures: 'true' } : { type, failures: '' };
    replaceRoute(linkTo('timeline', revision, { ...used, ...chosen }));
  };
  return (
    <>
      <NameFilter value={query.name} onChange={changeName} />
      <Dropdown
        title="Change"
        value={query.failures === 'true' ? 'failures' : query.type}
        options={types}
        onChoose={changeType}
      />
      <Dropdown title="Status" value={query.status} options={statuses} onChoose={(value) => change('status', value)} />
      <TimeFilter title="From" value={query.since} onChange={(time) => change('since', time)} />
      <TimeFilter title="Until" isEnd value={query.until} onChange={(time) => change('until', time)} />
      {Object.keys(used).length > 0 && (
        <a class="action" href={linkTo('timeline', revision)}>
          Show all
        </a>
      )}
    </>
  );
}
