import { longStep, type Sliced, slice } from '../../shared/base/slices.ts';
import type { ChangesInInterval, HistoryPage, HistoryQuery, PastChange } from '../../shared/model/history.ts';
import { lowerBound } from '../../shared/replicated/collections/sorted-keys.ts';
import { datacenterOf, localDatacenter } from '../../shared/replicated/datacenters.ts';
import type { RegistryEvent } from '../../shared/replicated/machine.ts';
import type { InstanceFilter } from '../../shared/replicated/queries/catalog-queries.ts';
import { eventHeaderOf } from '../../state/registry/catalog/packed-events.ts';
import { formatTimestamp } from '../../state/registry/catalog/views.ts';
import { type EventHistory, isFailure } from './event-history.ts';
import { timesOf } from './event-index.ts';
import { groupingChanges, toPastChange } from './grouped-changes.ts';
import { visibleSideOf } from './visible-side.ts';
import { concerns } from './watching.ts';

/** A page with grouping ends after this many changes, even if they form fewer groups than the limit. */
const maxGroupedChanges = 10_000;

export const defaultHistoryLimit = 100;

const maxIntervals = 240;
const secondsPerDay = 86_400;
/** The interval lengths, in seconds, that are easy to read on a chart. */
const intervalLengths = [
  ...[1, 2, 5, 10, 15, 30],
  ...[60, 120, 300, 600, 900, 1_800],
  ...[3_600, 7_200, 10_800, 21_600, 43_200, secondsPerDay],
];

/** The changes in the history that match a filter. Each event is checked only once, however many pages are read. */
export class PastChanges {
  readonly #history: () => EventHistory;
  readonly #isWanted: (event: RegistryEvent) => boolean;
  readonly #filter: InstanceFilter;
  #checkedThrough = 0;
  /** Revisions of the events that match, ascending. */
  #matches: number[] = [];

  /**
   * @param history returns the current history. When the state is replaced, so is the history, by one with higher
   *   revisions.
   */
  constructor(history: () => EventHistory, query: HistoryQuery) {
    this.#history = history;
    this.#isWanted = wantedBy(query);
    this.#filter = instanceFilterOf(query);
  }

  /**
   * Reads a page in slices. The page shows one state from after the first step. Several pages can be read concurrently.
   */
  *reading({ before, grouped = false, limit = defaultHistoryLimit }: PageOfHistory): Sliced<ReadPage> {
    yield* this.#checking();
    // All data for the page is captured here without yielding, so that it belongs to one state.
    const history = this.#history();
    const matching = this.#matches.map((revision) => history.at(revision));
    const end = before === undefined ? matching.length : lowerBound(this.#matches, before);
    const { startRevision, startMs, lastRevision: revision } = history;
    // A change in another region must not stretch the chart of the local changes.
    const last = datacenterOf(this.#filter) === localDatacenter ? history.lastLocalRevision : revision;
    const lastMs = last > startRevision ? history.timeOf(last) : startMs;
    const events = matching.slice(Math.max(0, end - (grouped ? maxGroupedChanges : limit)), end).reverse();
    const { changes, taken } = yield* describingChanges(events, this.#filter, grouped, limit);
    const next = taken < end ? (events[taken - 1]?.revision ?? null) : null;
    const counts = yield* counting(matching, startMs, lastMs);
    const begin = { begins_after: startRevision, begins_at: formatTimestamp(startMs) };
    const searched_back_to = (next !== null && changes.at(-1)?.first_at) || begin.begins_at;
    return { revision, page: { changes, total: matching.length, next, searched_back_to, ...begin, ...counts } };
  }

  /** Finds new events that match, and drops those that the history no longer has. */
  *#checking(): Sliced<void> {
    for (;;) {
      // The position is read again in each step, because another reader may have advanced it during a pause.
      const history = this.#history();
      this.#checkedThrough = Math.max(this.#checkedThrough, history.startRevision);
      if (this.#checkedThrough === history.lastRevision) break;
      const event = history.at(++this.#checkedThrough);
      if (this.#isWanted(event)) this.#matches.push(event.revision);
      if (slice.isOver()) yield;
    }
    this.#matches.splice(0, lowerBound(this.#matches, this.#history().startRevision + 1));
  }
}

export function instanceFilterOf(query: HistoryQuery): InstanceFilter {
  const { types, since, until, before, grouped, limit, cluster_events, ...filter } = query;
  return filter;
}

/** Returns a test for whether an event matches the query, regardless of paging. */
export function wantedBy(query: HistoryQuery): (event: RegistryEvent) => boolean {
  const { types } = query;
  const filter = instanceFilterOf(query);
  const [sinceMs, untilMs] = timesOf(query);
  return (event) =>
    sinceMs <= event.atMs &&
    event.atMs < untilMs &&
    (!types || types.includes(visibleSideOf(event, filter).type)) &&
    concerns(event, filter);
}

/**
 * @param events the matching events, latest first
 * @returns up to `limit` changes, and the number of events that they stand for
 */
export function* describingChanges(
  events: readonly RegistryEvent[],
  filter: InstanceFilter,
  grouped: boolean,
  limit: number,
): Sliced<{ readonly changes: readonly PastChange[]; readonly taken: number }> {
  const shown = events.map((event) => visibleSideOf(event, filter));
  const groups = yield* groupingChanges(shown, grouped, limit);
  const changes: PastChange[] = [];
  for (const group of groups) {
    if (slice.isOver(longStep)) yield;
    changes.push(toPastChange(group, filter));
  }
  return { changes, taken: groups.reduce((sum, { count }) => sum + count, 0) };
}

/**
 * Counts changes and failures, in total and per interval. A leader's clock can be wrong, so times are not always in
 * order.
 */
function* counting(
  events: readonly RegistryEvent[],
  startMs: number,
  lastMs: number,
): Sliced<Pick<HistoryPage, 'failures' | 'intervals' | 'interval_seconds'>> {
  const [fromMs, toMs] = [Math.min(startMs, lastMs), Math.max(startMs, lastMs)];
  const interval_seconds = lengthOfInterval(toMs - fromMs);
  const intervals = new Map<number, Counts>();
  let failures = 0;
  /** The leases that became unhealthy in these events. Their later expiry or crash does not count as a second failure. */
  const unhealthy = new Set<number>();
  for (const event of events) {
    if (slice.isOver()) yield;
    const number = Math.floor(Math.min(toMs, Math.max(fromMs, event.atMs)) / 1_000 / interval_seconds);
    const counts = intervals.get(number) ?? { changes: 0, failures: 0 };
    if (counts.changes === 0) intervals.set(number, counts);
    counts.changes++;
    if (!isFailure(event)) continue;
    if (event.type === 'status') unhealthy.add(eventHeaderOf(event).instance.leaseId);
    else if (unhealthy.delete(event.instance.leaseId) && event.previous?.status === 'unhealthy') continue;
    counts.failures++;
    failures++;
  }
  return {
    failures,
    intervals: [...intervals]
      .sort(([a], [b]) => a - b)
      .map(([number, counts]) => ({ at: formatTimestamp(number * interval_seconds * 1_000), ...counts })),
    interval_seconds,
  };
}

/** Which of the matching changes to return. */
export type PageOfHistory = Pick<HistoryQuery, 'before' | 'grouped' | 'limit'>;

export interface ReadPage {
  readonly page: HistoryPage;
  /** The revision of the state that the page shows. */
  readonly revision: number;
}

type Counts = { -readonly [K in Exclude<keyof ChangesInInterval, 'at'>]: number };

/**
 * Picks the shortest interval that covers the duration in `maxIntervals`. One is spare, as both ends can be partial
 * intervals.
 */
function lengthOfInterval(durationMs: number): number {
  const least = durationMs / 1_000 / (maxIntervals - 1);
  return intervalLengths.find((length) => length >= least) ?? Math.ceil(least / secondsPerDay) * secondsPerDay;
}
