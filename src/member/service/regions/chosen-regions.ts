import type { Sliced } from '../../../shared/base/slices.ts';
import type { CopyAge } from '../../../shared/model/results.ts';
import type { ReadResponse } from '../../../shared/model/service.ts';
import {
  allDatacenters,
  datacenterOf,
  localDatacenter,
  nearestDatacenter,
} from '../../../shared/replicated/datacenters.ts';
import type { Instance } from '../../../shared/replicated/machine.ts';
import type { InstanceFilter, InstanceKey } from '../../../shared/replicated/queries/catalog-queries.ts';
import type { ReadonlyCatalog } from '../../../state/registry/catalog/catalog.ts';
import { Page, type Selection } from '../../../state/registry/catalog/page.ts';
import type { RegistryState } from '../../../state/registry/registry-state.ts';
import { mergingPages, mergingService, type RegionSearch, selectingNearest } from './merged-searches.ts';
import { namedRegionOf } from './region-filters.ts';

/**
 * The catalogs that a filter reads, which can be searched like one catalog. Do not keep the object across an `await`
 * before its search has begun, because regions come and go. After that, only `copyAgeOf` may be used.
 */
export class ChosenRegions {
  readonly #filter: InstanceFilter;
  readonly #searches: RegionSearch[] = [];
  /** The age of each chosen copy in seconds, as of the state that is searched. */
  readonly #ages = new Map<string, number>();

  /** @param filter must be normalized. A region without a copy counts as empty. */
  constructor(state: RegistryState, filter: InstanceFilter) {
    this.#filter = filter;
    const { datacenter: _, ...conditions } = filter;
    const asked = datacenterOf(filter);
    const takesAny = asked === allDatacenters || asked === nearestDatacenter;
    const { source } = filter;
    if (asked === localDatacenter || (takesAny && (source === undefined || !state.copies.of(source)))) {
      this.#searches.push({ catalog: state.catalog, filter: conditions });
    }
    if (asked === localDatacenter) return;
    for (const [name, catalog] of state.copies.all()) {
      if (takesAny ? (source ?? name) !== name : asked !== name) continue;
      this.#searches.push({ catalog, filter: { ...conditions, datacenter: name } });
      this.#ages.set(name, state.sources.record(name)?.age ?? 0);
    }
  }

  get catalogs(): readonly ReadonlyCatalog[] {
    return this.#searches.map(({ catalog }) => catalog);
  }

  /** The age of each chosen copy. */
  get copyAges(): readonly CopyAge[] {
    return Array.from(this.#ages, ([datacenter, age]) => ({ datacenter, age }));
  }

  /** Adds up a figure, such as the number of instances, over the catalogs. */
  sum(figureOf: (catalog: ReadonlyCatalog) => number): number {
    return this.#searches.reduce((sum, { catalog }) => sum + figureOf(catalog), 0);
  }

  /** Works like `Catalog.selectingOf`. */
  selectingOf(name: string): Sliced<readonly Instance[]> {
    const searches = this.#searches.filter(({ catalog }) => catalog.has(name));
    return mergingService(searches, name, this.#filter.datacenter === nearestDatacenter);
  }

  /** Works like `Catalog.selecting`. */
  selecting(limit: number, offset: number, after?: InstanceKey): Sliced<Selection> {
    const isNearest = this.#filter.datacenter === nearestDatacenter && this.#ages.size > 0;
    if (isNearest) return selectingNearest(this.#searches, new Page(limit, offset, after));
    return mergingPages(this.#searches, limit, offset, after);
  }

  /** Returns the field `copy_age` for a result. A region that the filter names counts even if the result is empty. */
  copyAgeOf(found: readonly Instance[]): Pick<ReadResponse<unknown>, 'copy_age'> {
    if (this.#ages.size === 0) return {};
    const used = new Set([namedRegionOf(this.#filter) ?? this.#filter.source]);
    for (const { registration } of found) used.add(registration.datacenter);
    const ages = [...this.#ages].filter(([name]) => used.has(name)).map(([, age]) => age);
    return ages.length === 0 ? {} : { copy_age: Math.max(...ages) };
  }
}
