/**
 * This file searches the catalogs of several regions as if they were one. Each search takes what it needs from all
 * catalogs before its first pause, so its result is one state of the registry.
 */

import { longStep, type Sliced, slice, sorting } from '../../../shared/base/slices.ts';
import { isPreferredToAllCopies, nearestInstances } from '../../../shared/model/regions/nearest.ts';
import type { InstanceHeader } from '../../../shared/replicated/instance-header.ts';
import type { Instance } from '../../../shared/replicated/machine.ts';
import { HealthyFirst } from '../../../shared/replicated/maintenance.ts';
import type { InstanceFilter, InstanceKey } from '../../../shared/replicated/queries/catalog-queries.ts';
import { hidesAny, type VisibleFilter } from '../../../shared/replicated/queries/visible-filter.ts';
import type { ReadonlyCatalog } from '../../../state/registry/catalog/catalog.ts';
import type { Page, Selection } from '../../../state/registry/catalog/page.ts';
import { RowFilter } from '../../../state/registry/catalog/row-filter.ts';

/** The catalog of one region, with the filter for its instances. */
export interface RegionSearch {
  readonly catalog: ReadonlyCatalog;
  readonly filter: VisibleFilter;
}

/** Finds the matching instances of one service in all regions, or in the nearest one, in the order of a lookup. */
export function* mergingService(
  searches: readonly RegionSearch[],
  name: string,
  onlyNearest: boolean,
): Sliced<readonly Instance[]> {
  const local = onlyNearest ? searches.find(({ filter }) => filter.datacenter === undefined) : undefined;
  if (local && isKnownToStayLocal(local, name)) return yield* local.catalog.selectingOf(name, local.filter);
  const found = yield* together(searches.map(({ catalog, filter }) => catalog.selectingOf(name, filter)));
  const all = ([] as Instance[]).concat(...found);
  if (onlyNearest) return nearestInstances(all);
  if (found.length < 2) return all;
  const ordered = new HealthyFirst<Instance>();
  for (const instance of yield* sorting(all, byKey)) {
    if (slice.isOver()) yield;
    ordered.add(instance, instance.status, instance.maintenance?.draining);
  }
  return ordered.all();
}

/** Tests a few local instances, because one usable instance saves the search of all copies. */
function isKnownToStayLocal({ catalog, filter }: RegionSearch, name: string): boolean {
  const test = new RowFilter(filter);
  let left = 16;
  for (const row of catalog.service(name)?.headers() ?? []) {
    if (test.matches(row.registration, row) && isPreferredToAllCopies(row)) return true;
    if (--left === 0) break;
  }
  return false;
}

/** Finds a page of the matching instances of all regions. A name and an id occur in only one region, so cursors work. */
export function* mergingPages(
  searches: readonly RegionSearch[],
  limit: number,
  offset: number,
  after?: InstanceKey,
): Sliced<Selection> {
  const [only] = searches;
  if (only && searches.length === 1) return yield* only.catalog.selecting(filterOf(only), limit, offset, after);
  // Any one region can have all instances up to the end of the page.
  const end = offset + limit;
  const pages = yield* together(searches.map((each) => each.catalog.selecting(filterOf(each), end, 0, after)));
  const merged = yield* sorting(([] as Instance[]).concat(...pages.map(({ instances }) => instances)), byKey);
  return {
    instances: merged.slice(offset, end),
    total: pages.reduce((sum, { total }) => sum + total, 0),
    hasMore: merged.length > end || pages.some(({ hasMore }) => hasMore),
  };
}

/** Fills the page with the matching instances of each service's nearest region. The total needs a scan of all of them. */
export function* selectingNearest(searches: readonly RegionSearch[], page: Page): Sliced<Selection> {
  const lists = searches.flatMap(({ catalog, filter }) =>
    (filter.services === undefined ? catalog.names : [...new Set(filter.services)])
      .filter((name) => name.startsWith(filter.name ?? ''))
      .map((name) => ({ name, filter, instances: catalog.service(name)?.sortedHeaders(true) ?? [] })),
  );
  const inOrder = yield* sorting(lists, (a, b) => compare(a.name, b.name));
  let found: InstanceHeader[] = [];
  for (const [at, { name, filter, instances }] of inOrder.entries()) {
    const test = new RowFilter(filter);
    for (const instance of instances) {
      if (slice.isOver()) yield;
      if (test.matches(instance.registration, instance)) found.push(instance);
    }
    if (inOrder[at + 1]?.name === name) continue;
    page.takeInstances(name, nearestInstances(found));
    if (slice.isOver(Math.min(found.length + 1, longStep))) yield;
    found = [];
  }
  return yield* page.selection();
}

/** Begins all searches without a pause between them, because each one returns the state at its first step. */
function* together<T>(works: readonly Sliced<T>[]): Sliced<T[]> {
  const begun = works.map((work) => ({ work, first: work.next() }));
  if (begun.some(({ first }) => !first.done)) yield;
  const results: T[] = [];
  for (const { work, first } of begun) results.push(first.done ? first.value : yield* work);
  return results;
}

/**
 * Omits the region if it is the only condition on instances. The catalog then takes whole services without testing their
 * instances, and knows the total without a scan. Any other search needs the region, because `matches` hides copies.
 */
function filterOf({ catalog, filter }: RegionSearch): InstanceFilter {
  const { datacenter: _, name, services, visibility, ...conditions } = filter;
  if (visibility && hidesAny(visibility, catalog.hasFurtherEnvironments)) return filter;
  return Object.values(conditions).every((each) => each === undefined) ? { name, services } : filter;
}

function byKey({ registration: a }: Instance, { registration: b }: Instance): number {
  return compare(a.name, b.name) || compare(a.id, b.id);
}

function compare(a: string, b: string): number {
  return a < b ? -1 : a > b ? 1 : 0;
}
