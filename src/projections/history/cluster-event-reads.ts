/**
 * Places the events of the registry itself among the changes. An event with the revision R happened after the change R
 * and before the change R + 1.
 */

import type { HistoryQuery } from '../../shared/model/history.ts';
import type { ClusterWatchEvent } from '../../shared/model/results.ts';
import type { ClusterEvent } from '../../shared/replicated/causes/cluster-events.ts';
import { timesOf } from './event-index.ts';
import type { ReadPage } from './past-changes.ts';

/**
 * Returns the events that belong to a page, latest first. The pages of a query divide the revisions between them, so each
 * event is on exactly one page. An event with a duration matches if any part of it lies in the query's time span.
 */
export function clusterEventsOfPage(
  events: readonly ClusterEvent[],
  query: HistoryQuery,
  { page, revision: latest }: ReadPage,
): readonly ClusterEvent[] {
  const [sinceMs, untilMs] = timesOf(query);
  const [first, end] = [page.next ?? 0, Math.min(query.before ?? latest + 1, latest + 1)];
  return events
    .filter(({ revision }) => first <= revision && revision < end)
    .filter(({ at, since = at }) => sinceMs <= Date.parse(at) && Date.parse(since) < untilMs)
    .filter((event) => concerns(event, query))
    .reverse();
}

/** An event without a service concerns every query. */
export function concerns(
  { service, environment }: ClusterEvent,
  query: Pick<HistoryQuery, 'name' | 'services' | 'environment'>,
): boolean {
  if (service === undefined) return true;
  const isNamed = service.startsWith(query.name ?? '') && (query.services?.includes(service) ?? true);
  return isNamed && environment === (query.environment ?? environment);
}

/** The position of one watch among the events of the registry itself. */
export class ClusterEventCursor {
  readonly #events: () => readonly ClusterEvent[];
  #number: number;
  #minRevision = 0;

  /**
   * @param from if set, the cursor begins at the first event with at least this revision; otherwise it takes only new events
   */
  constructor(events: () => readonly ClusterEvent[], from?: number) {
    this.#events = events;
    this.#number = events().findLast(({ revision }) => from === undefined || revision < from)?.number ?? 0;
  }

  /** Notes that the watch has jumped to a revision. No later event may report a lower revision to its client. */
  jumpedTo(revision: number): void {
    this.#minRevision = revision;
  }

  /** Returns the events that the watch has not delivered, and that happened before the change after `position`. */
  take(position: number): readonly ClusterWatchEvent[] {
    const events = this.#events();
    const next = events.findLastIndex(({ number }) => number <= this.#number) + 1;
    if (next === events.length || (events[next]?.revision ?? 0) > position) return [];
    const due = events.slice(next).filter(({ revision }) => revision <= position);
    this.#number = due.at(-1)?.number ?? this.#number;
    return due.map((event) => ({ type: 'cluster', revision: Math.max(event.revision, this.#minRevision), event }));
  }
}
