/** Lists the services of a catalog by name, in pages. */

import { longStep, type Sliced, slice } from '../../../shared/base/slices.ts';
import { lowerBound } from '../../../shared/replicated/collections/sorted-keys.ts';
import type { CatalogQuery, CatalogSummary } from '../../../shared/replicated/queries/catalog-queries.ts';
import type { ListedService } from './listed-service.ts';
import { hasConditions } from './searches.ts';

export interface ListedServices {
  /** The sorted names of all services. */
  readonly names: readonly string[];
  service(name: string): ListedService | undefined;
}

/** A page of services. */
export interface ServicesSelection {
  readonly services: readonly CatalogSummary[];
  /** The number of matching services on all pages. */
  readonly total: number;
  readonly hasMore: boolean;
}

/**
 * Finds a page of services, each with its counts, in slices. The result is the state at the last step.
 * @param after the name of the last service of the previous page
 */
export function* summarizing(
  catalog: ListedServices,
  query: CatalogQuery,
  limit: number,
  after: string,
): Sliced<ServicesSelection> {
  const first = pageOf(catalog, query, limit, after);
  let hasPaused = false;
  // This pass builds the summaries in slices. Services cache them, so the final pass rebuilds only those that changed.
  for (const service of first.services) {
    service.summaryIn(query.environment);
    if (!slice.isOver(longStep)) continue;
    hasPaused = true;
    yield;
  }
  const { services, total, hasMore } = hasPaused ? pageOf(catalog, query, limit, after) : first;
  return { services: services.map((service) => service.summaryIn(query.environment)), total, hasMore };
}

function pageOf(catalog: ListedServices, query: CatalogQuery, limit: number, after: string) {
  const { services, name: prefix = '', ...conditions } = query;
  const all =
    services === undefined ? catalog.names : [...new Set(services)].sort().filter((name) => catalog.service(name));
  const named = all.slice(lowerBound(all, prefix), lowerBound(all, `${prefix}~`));
  const matching = hasConditions(conditions) ? named.filter((name) => catalog.service(name)?.meets(conditions)) : named;
  const begin = lowerBound(matching, `${after}\0`);
  const page = matching.slice(begin, begin + limit);
  return {
    services: page.flatMap((name) => catalog.service(name) ?? []),
    total: matching.length,
    hasMore: begin + limit < matching.length,
  };
}
