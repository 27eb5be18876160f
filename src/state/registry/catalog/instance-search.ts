/** Chooses how a search across services finds its instances: from the narrowest index, or by a scan in order. */

import type { Sliced } from '../../../shared/base/slices.ts';
import { mayLookUp } from '../../../shared/replicated/access/read-limits.ts';
import { lowerBound } from '../../../shared/replicated/collections/sorted-keys.ts';
import { standsForNodes } from '../../../shared/replicated/nodes/nodes.ts';
import type { InstanceFilter, InstanceKey } from '../../../shared/replicated/queries/catalog-queries.ts';
import {
  hidesAny,
  showsShared,
  type Visibility,
  type VisibleFilter,
} from '../../../shared/replicated/queries/visible-filter.ts';
import type { QueryableStatus } from '../../../shared/replicated/records.ts';
import type { ListedService } from './listed-service.ts';
import { type MatchCount, MatchCounts } from './match-counts.ts';
import { OwnValues } from './own-values.ts';
import { Page, type Selection } from './page.ts';
import type { Postings } from './postings.ts';
import type { FollowedRows } from './rows.ts';
import { searchingFew, searchingInOrder, takesWholeServices } from './searches.ts';
import type { ListedServices } from './service-pages.ts';
import type { ValueIndexes } from './value-indexes.ts';

/** What a search reads of its catalog. */
interface Searched extends ListedServices {
  readonly size: number;
  readonly rows: FollowedRows;
  readonly hasFurtherEnvironments: boolean;
  slotOfLease(leaseId: number): number | undefined;
}

export type StatusIndex = Readonly<Record<QueryableStatus, Postings<number>>>;

/** A search in fewer than this share of the services counts its matches by itself. */
const minCountedShare = 0.1;

export class InstanceSearch {
  readonly #catalog: Searched;
  readonly #byStatus: StatusIndex;
  readonly #byValue: ValueIndexes;
  readonly #ownValues: OwnValues;
  readonly #counts: MatchCounts;
  readonly #maxCandidates: number;

  constructor(catalog: Searched, byStatus: StatusIndex, byValue: ValueIndexes, maxCandidates: number) {
    this.#catalog = catalog;
    this.#byStatus = byStatus;
    this.#byValue = byValue;
    this.#ownValues = new OwnValues(catalog.rows);
    this.#counts = new MatchCounts(catalog.rows);
    this.#maxCandidates = maxCandidates;
  }

  /** Whether the indexes that the latest searches have asked for are built. */
  get isComplete(): boolean {
    return this.#ownValues.isComplete && this.#counts.isComplete;
  }

  *completing(): Sliced<void> {
    yield* this.#ownValues.completing();
    yield* this.#counts.completing();
  }

  /**
   * Finds a page of matching instances, sorted by name and id, in slices. The result is the state at the first step.
   * If the narrowest index has few candidates, they are filtered and sorted. Otherwise the rows are scanned in order, and
   * the scan stops at the end of the page if the indexes give the number of matches.
   */
  *selecting(given: VisibleFilter, limit: number, offset: number, after?: InstanceKey): Sliced<Selection> {
    // A visibility that hides nothing is dropped, because the indexes cannot count the matches of two conditions.
    const isIdle = given.visibility && !hidesAny(given.visibility, this.#catalog.hasFurtherEnvironments);
    const filter = isIdle ? { ...given, visibility: undefined } : given;
    const indexed = this.#indexedTotal(filter);
    const count = indexed === null ? this.#countOf(filter) : undefined;
    const total = indexed ?? count?.total ?? this.#totalOfServices(filter);
    if (total !== null && after === undefined && offset >= total) return { instances: [], total, hasMore: false };
    const page = new Page(limit, offset, after);
    // This estimates how many instances a scan visits if matches are spread evenly. An index is used if it has fewer.
    const visited = (count ? 0 : offset) + limit + 1;
    const looksInOrder = total === null ? this.#catalog.size : (visited / total) * this.#catalog.size;
    const few = this.#fewCandidates(filter, looksInOrder);
    if (few) yield* searchingFew(this.#catalog.rows, few, filter, page);
    else if (total === null) yield* searchingInOrder(this.#catalog.rows, this.inOrder(filter), filter, page, false);
    else {
      const services = count ? this.#withMatches(filter, count, page) : this.inOrder(filter, after?.name);
      yield* searchingInOrder(this.#catalog.rows, services, filter, page, true);
    }
    const selection = yield* page.selection();
    return total === null ? selection : { ...selection, total };
  }

  /** Returns the number of matches if the size of the catalog or of an index is that number, or else `null`. */
  #indexedTotal(filter: VisibleFilter): number | null {
    const { length } = Object.values(filter).filter((condition) => condition !== undefined);
    if (length === 0) return this.#catalog.size;
    if (length > 1 || filter.status === 'serving') return null;
    return filter.status === undefined ? this.#byValue.countOf(filter) : this.#byStatus[filter.status].size;
  }

  /** Only a search that would otherwise visit much of the catalog gets a count that follows the changes. */
  #countOf(filter: VisibleFilter): MatchCount | undefined {
    const { services, instance_id, name: prefix = '' } = filter;
    // A search for whole services tests no row. Its filter can lack the region of the rows, so a test would refuse them.
    if (services !== undefined || instance_id !== undefined || takesWholeServices(filter)) return undefined;
    const { names, size } = this.#catalog;
    const named = lowerBound(names, `${prefix}~`) - lowerBound(names, prefix);
    if (named < minCountedShare * names.length || this.#fewCandidates(filter, minCountedShare * size)) return undefined;
    return this.#counts.countFor(filter);
  }

  /** Returns the number of matches if the sizes of the services give it, or else `null`. */
  #totalOfServices(filter: VisibleFilter): number | null {
    const { visibility, ...others } = filter;
    if (!takesWholeServices(others)) return null;
    if (visibility) return visibleTotalOf(this.inOrder(filter), visibility);
    let total = 0;
    for (const { size } of this.inOrder(filter)) total += size;
    return total;
  }

  /** Yields the services with matches in order. It first lets the page pass those that lie within its offset. */
  *#withMatches(filter: VisibleFilter, count: MatchCount, page: Page): Iterable<ListedService> {
    const { names } = this.#catalog;
    let position = lowerBound(names, page.after?.name ?? '');
    for (let name = names[position]; name !== undefined && page.passes(name, count.of(name));) name = names[++position];
    if (position === names.length) return;
    for (const service of this.inOrder(filter, names[position])) if (count.of(service.name) > 0) yield service;
  }

  /** Returns the slots of the candidates from the narrowest index; `null` if no index narrows them to at most `most`. */
  #fewCandidates(filter: InstanceFilter, most: number): number[] | null {
    const { status, instance_id, services } = filter;
    // A search in named services reads few rows anyway.
    const byOwnValue = services === undefined ? this.#ownValues.candidatesFor(filter) : null;
    if (instance_id !== undefined)
      return byOwnValue ?? [...this.inOrder(filter)].flatMap((service) => service.slotOf(instance_id) ?? []);
    const byValue = this.#byValue.narrowest(filter);
    const byStatus = status === undefined || status === 'serving' ? null : this.#byStatus[status].members;
    const lists = byStatus && (!byValue || byStatus.length < byValue.size) ? [byStatus] : byValue?.lists;
    const size = lists?.reduce((sum, { length }) => sum + length, 0) ?? Number.POSITIVE_INFINITY;
    if (byOwnValue && byOwnValue.length <= Math.min(most, size, this.#maxCandidates)) return byOwnValue;
    if (!lists || size > Math.min(most, this.#maxCandidates)) return null;
    const slots: number[] = [];
    for (const leaseIds of lists)
      for (const leaseId of leaseIds) slots.push(this.#catalog.slotOfLease(leaseId) as number);
    return slots;
  }

  /**
   * Yields the services that may have matches, sorted by name. Finish the iteration before the next change.
   * @param from services with names before this name are skipped
   */
  *inOrder({ services, name: prefix = '', visibility }: VisibleFilter, from = ''): Iterable<ListedService> {
    const limit = visibility?.limit;
    const names = services === undefined ? this.#catalog.names : [...new Set(services)].sort();
    for (let position = lowerBound(names, from > prefix ? from : prefix); position < names.length; position++) {
      const name = names[position] ?? '';
      if (!name.startsWith(prefix)) return;
      const service = this.#catalog.service(name);
      if (service && (!limit || mayLookUp(limit, name))) yield service;
    }
  }
}

/** Counts the visible instances of some services. Returns `null` if that takes a look at each instance. */
function visibleTotalOf(services: Iterable<ListedService>, visibility: Visibility): number | null {
  let total = 0;
  for (const service of services) {
    const { name } = service;
    if (standsForNodes(name) && visibility.limit?.nodeId !== undefined) return null;
    total += service.size;
    if (!hidesAny(visibility, service.furtherEnvironments > 0)) continue;
    // `inOrder` has skipped the hidden services, and no visibility hides only the instances without an environment.
    for (const environment of service.environments) {
      if (!showsShared(visibility, { name, metadata: { environment } })) total -= service.sizeIn(environment);
    }
  }
  return total;
}
