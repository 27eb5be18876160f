import { parseInstanceFilter } from '../../../shared/model/queries/queries.ts';
import { serviceFilters } from '../../../shared/model/queries/query-parameters.ts';
import type { InstancePage, ListQuery, ReadResponse } from '../../../shared/model/service.ts';
import { datacenterOf, localDatacenter } from '../../../shared/replicated/datacenters.ts';
import { RegistryError } from '../../../shared/replicated/errors.ts';
import type { InstanceRecord } from '../../../shared/replicated/records.ts';
import { freshnessOf, queryOf } from '../http/requests.ts';
import { type RestRequest, type Route, route } from '../http/route.ts';
import { ListInPieces } from '../http/sliced-json.ts';
import { operations } from '../operations.ts';
import { textsOf } from '../prometheus-targets.ts';
import { getPrometheusTargets } from './contract/read-operations.ts';
import { listPages } from './list-pages.ts';
import { conditions, show } from './reads.ts';

/** The routes for programs that need instances in their own format, such as Prometheus. */
export const discoveryRoutes: readonly Route[] = [
  route(getPrometheusTargets, async (request, reply) => {
    const filter = parseInstanceFilter(queryOf(request), [...serviceFilters, 'consistency']);
    const read = createPageReader(request);
    const pages = listPages((query) => read(narrowedToTargets(query)), filter);
    // The first page provides the revision for the headers. If a later page fails, the connection is closed, so that
    // Prometheus does not use an incomplete list.
    const first = await pages.next();
    if (first.done) throw new Error('The list of instances returned no first page.');
    const { instances } = first.value.value;
    const body = new ListInPieces(targetTexts(instances, pages));
    return show(request, reply, first.value, ['prometheus', conditions(filter)], body);
  }),
];

/**
 * Lets the index of interfaces find the first page, so that a few targets cost little in a large registry. Later pages go
 * without the condition, because counting its matches can take a scan for each page. So does a read of other regions, in
 * which all instances decide which region is the nearest.
 */
function narrowedToTargets(query: ListQuery): ListQuery {
  if (query.cursor || datacenterOf(query) !== localDatacenter) return query;
  return { ...query, interface: query.interface ?? 'REST' };
}

/**
 * Monitoring is needed most during an outage. So a request that names no consistency gets a stale read if the
 * linearizable read fails.
 */
function createPageReader(request: RestRequest): (query: ListQuery) => Promise<ReadResponse<InstancePage>> {
  const mayFallBack = queryOf(request).consistency === undefined;
  let freshness = freshnessOf(request);
  return async (query) => {
    try {
      return await request.call.run(operations.list, query, freshness);
    } catch (error) {
      const isUnavailable = error instanceof RegistryError && error.code === 'service_unavailable';
      if (!isUnavailable || !mayFallBack || freshness.consistency === 'stale') throw error;
      freshness = { ...freshness, consistency: 'stale' };
      return request.call.run(operations.list, query, freshness);
    }
  };
}

async function* targetTexts(
  first: readonly InstanceRecord[],
  others: AsyncIterable<ReadResponse<InstancePage>>,
): AsyncGenerator<string, void> {
  yield* textsOf(first);
  for await (const { value } of others) yield* textsOf(value.instances);
}
