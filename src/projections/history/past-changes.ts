import { type LazyList, mapped } from '../../shared/base/lazy-list.ts';
import { longStep, type Sliced, slice } from '../../shared/base/slices.ts';
import type { HistoryPage, HistoryQuery, PastChange } from '../../shared/model/history.ts';
import { lowerBound } from '../../shared/replicated/collections/sorted-keys.ts';
import { datacenterOf, localDatacenter } from '../../shared/replicated/datacenters.ts';
import type { RegistryEvent } from '../../shared/replicated/machine.ts';
import type { InstanceFilter } from '../../shared/replicated/queries/catalog-queries.ts';
import { formatTimestamp } from '../../state/registry/catalog/views.ts';
import { CountedChanges } from './counted-changes.ts';
import { type EventHistory, isFailure } from './event-history.ts';
import { timesOf } from './event-index.ts';
import { groupingChanges, toPastChange } from './grouped-changes.ts';
import { visibleSideOf } from './visible-side.ts';
import { concerns } from './watching.ts';

/** A page with grouping ends after this many changes, even if they form fewer groups than the limit. */
const maxGroupedChanges = 10_000;

export const defaultHistoryLimit = 100;

/** The changes in the history that match a filter. Each event is checked only once, however many pages are read. */
export class PastChanges {
  readonly #history: () => EventHistory;
  readonly #isWanted: (event: RegistryEvent) => boolean;
  readonly #filter: InstanceFilter;
  readonly #isLocal: boolean;
  #checkedThrough = 0;
  readonly #matches = new CountedChanges();

  /**
   * @param history returns the current history. When the state is replaced, so is the history, by one with higher
   *   revisions.
   */
  constructor(history: () => EventHistory, query: HistoryQuery) {
    this.#history = history;
    this.#isWanted = wantedBy(query);
    this.#filter = instanceFilterOf(query);
    this.#isLocal = datacenterOf(this.#filter) === localDatacenter;
  }

  /**
   * Reads a page in slices. The page shows one state from after the first step. Several pages can be read concurrently.
   */
  *reading({ before, grouped = false, limit = defaultHistoryLimit }: PageOfHistory): Sliced<ReadPage> {
    yield* this.#checking();
    // All data for the page is captured here without yielding, so that it belongs to one state.
    const history = this.#history();
    const { revisions: matches } = this.#matches;
    const end = before === undefined ? matches.length : lowerBound(matches, before);
    const { startRevision, startMs, lastRevision: revision } = history;
    // A change in another region must not stretch the chart of the local changes.
    const last = this.#isLocal ? history.lastLocalRevision : revision;
    const lastMs = last > startRevision ? history.timeOf(last) : startMs;
    const revisions = matches.slice(Math.max(0, end - (grouped ? maxGroupedChanges : limit)), end).reverse();
    const [events, total] = [history.select(revisions), matches.length];
    const counts = yield* this.#matches.counting(history, startMs, lastMs);
    const { changes, taken } = yield* describingChanges(events, this.#filter, grouped, limit);
    const next = taken < end ? (revisions[taken - 1] ?? null) : null;
    const begin = { begins_after: startRevision, begins_at: formatTimestamp(startMs) };
    const searched_back_to = (next !== null && changes.at(-1)?.first_at) || begin.begins_at;
    return { revision, page: { changes, total, next, searched_back_to, ...begin, ...counts } };
  }

  /** Finds new events that match, and drops those that the history no longer has. */
  *#checking(): Sliced<void> {
    while (this.#checkedThrough < this.#history().lastRevision) {
      const history = this.#history();
      const { lastRevision } = history;
      for (const revision of this.#listCandidates(history)) {
        if (slice.isOver()) yield;
        // During a pause, another reader may have checked the event, or the history may have dropped it.
        if (revision <= Math.max(this.#checkedThrough, history.startRevision)) continue;
        this.#checkedThrough = revision;
        const event = history.at(revision);
        if (this.#isWanted(event)) this.#matches.add(event);
      }
      this.#checkedThrough = Math.max(this.#checkedThrough, lastRevision);
    }
    this.#matches.dropThrough(this.#history().startRevision);
  }

  /** Yields in order the unchecked revisions that can match. The history links the local events of each service. */
  *#listCandidates(history: EventHistory): Iterable<number> {
    const [{ services }, { startRevision, lastRevision }] = [this.#filter, history];
    const checked = Math.max(this.#checkedThrough, startRevision);
    if (services && this.#isLocal)
      yield* Float64Array.from(services.flatMap((name) => [...history.revisionsOf(name, checked)])).sort();
    else for (let revision = checked + 1; revision <= lastRevision; revision++) yield revision;
  }
}

export function instanceFilterOf(query: HistoryQuery): InstanceFilter {
  const { types, failures, since, until, before, grouped, limit, cluster_events, ...filter } = query;
  return filter;
}

/** Returns a test for whether an event matches the query, regardless of paging. */
export function wantedBy(query: HistoryQuery): (event: RegistryEvent) => boolean {
  const { types, failures } = query;
  const filter = instanceFilterOf(query);
  const [sinceMs, untilMs] = timesOf(query);
  return (event) =>
    sinceMs <= event.atMs &&
    event.atMs < untilMs &&
    (!types || types.includes(visibleSideOf(event, filter).type)) &&
    (!failures || isFailure(event)) &&
    concerns(event, filter);
}

/**
 * @param events the matching events, latest first
 * @returns up to `limit` changes, and the number of events that they stand for
 */
export function* describingChanges(
  events: LazyList<RegistryEvent>,
  filter: InstanceFilter,
  grouped: boolean,
  limit: number,
): Sliced<{ readonly changes: readonly PastChange[]; readonly taken: number }> {
  const shown = mapped(events, (event) => visibleSideOf(event, filter));
  const groups = yield* groupingChanges(shown, grouped, limit);
  const changes: PastChange[] = [];
  for (const group of groups) {
    if (slice.isOver(longStep)) yield;
    changes.push(toPastChange(group, filter));
  }
  return { changes, taken: groups.reduce((sum, { count }) => sum + count, 0) };
}

/** Which of the matching changes to return. */
export type PageOfHistory = Pick<HistoryQuery, 'before' | 'grouped' | 'limit'>;

export interface ReadPage {
  readonly page: HistoryPage;
  /** The revision of the state that the page shows. */
  readonly revision: number;
}
