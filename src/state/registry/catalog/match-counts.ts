/**
 * Counts the matches of the filters that searches repeat. Each page of a list has the number of all matches, so without
 * these counts every page would test every instance.
 */

import { RecentMap } from '../../../shared/base/recent-map.ts';
import type { Sliced } from '../../../shared/base/slices.ts';
import type { VisibleFilter } from '../../../shared/replicated/queries/visible-filter.ts';
import { RowFilter } from './row-filter.ts';
import { maxBacklog, RowFollower } from './row-follower.ts';
import type { FollowedRows } from './rows.ts';

/** Readers choose the filters, and this limit bounds the memory of their counts. */
const maxCountedFilters = 8;

/** The matches of one filter. The numbers are right from `follower.catchUp` until the next change. */
export class MatchCount {
  readonly follower: RowFollower;
  #total = 0;
  readonly #byService = new Map<string, number>();
  /** The service of each matching row, because a freed slot no longer shows it. */
  readonly #serviceBySlot: (string | undefined)[] = [];

  constructor(rows: FollowedRows, filter: VisibleFilter) {
    const test = new RowFilter(filter);
    this.follower = new RowFollower(rows, 'all', (slot, row) => {
      const service = row && test.matches(row.registration, row) ? row.registration.name : undefined;
      this.#count(this.#serviceBySlot[slot], -1);
      this.#count(service, 1);
      this.#serviceBySlot[slot] = service;
    });
  }

  get total(): number {
    return this.#total;
  }

  of(service: string): number {
    return this.#byService.get(service) ?? 0;
  }

  #count(service: string | undefined, change: 1 | -1): void {
    if (service === undefined) return;
    this.#total += change;
    const count = this.of(service) + change;
    if (count > 0) this.#byService.set(service, count);
    else this.#byService.delete(service);
  }
}

export class MatchCounts {
  readonly #rows: FollowedRows;
  /** A filter gets its count only at its second search, because most filters never return. */
  readonly #byFilter = new RecentMap<string, MatchCount | 'seen'>(maxCountedFilters);
  /** The last count that a search could not use. */
  #outdated: MatchCount | undefined;

  constructor(rows: FollowedRows) {
    this.#rows = rows;
  }

  get isComplete(): boolean {
    return this.#outdated === undefined;
  }

  *completing(): Sliced<void> {
    const count = this.#outdated;
    if (count) yield* count.follower.preparing();
    if (count === this.#outdated) this.#outdated = undefined;
  }

  /** Returns the current count of a filter, or `undefined` if the search must count by itself this time. */
  countFor(filter: VisibleFilter): MatchCount | undefined {
    const key = JSON.stringify(filter);
    const known = this.#byFilter.get(key);
    const count = known === 'seen' ? new MatchCount(this.#rows, filter) : known;
    if (!known || known === 'seen') this.#byFilter.set(key, count ?? 'seen');
    if (!count) return undefined;
    if (count.follower.backlog > maxBacklog) {
      this.#outdated = count;
      return undefined;
    }
    count.follower.catchUp();
    return count;
  }
}
