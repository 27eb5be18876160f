import { RecentMap } from '../base/recent-map.ts';
import { OneAtATime } from '../base/runtime/one-at-a-time.ts';
import type { Requester, Scheduler } from '../base/runtime/scheduler.ts';
import type { HistoryQuery } from '../model/history.ts';
import type { RegistryEvent } from '../model/machine.ts';
import { matchingCost } from '../model/queries/filters.ts';
import type { InstanceFilter, ServedOptions } from '../model/service.ts';
import { memoryOfEvents } from './archive/archive-pages.ts';
import { maxFoundBytes, searchArchive } from './archive/archive-search.ts';
import type { EventArchive } from './archive/event-archive.ts';
import { EventHistory, type HistoryStart } from './event-history.ts';
import { defaultHistoryLimit, PastChanges, type ReadPage } from './past-changes.ts';
import { concerns } from './watching.ts';

export interface HistoryLimits {
  /** Events kept in memory. */
  readonly historyEvents: number;
  /** Estimated memory of the registrations in these events. */
  readonly historyBytes: number;
}

/** Most events that are read from the archive at the start. This takes a tenth of a second. */
const recalledEvents = 10_000;

/** Simple events checked in one go for a watch that catches up. */
const sliceEvents = 1_000;

/** Each takes up to 400 KB for the revisions that match. */
const maxRememberedFilters = 32;

/** On all remembered pages. */
const maxRememberedChanges = 10_000;

/** A page counts as this many more changes: it has up to 240 intervals, however few changes it shows. */
const changesPerPage = 100;

/** So many characters of a query count as one change. It can have 50,000. */
const charactersPerChange = 100;

/** By query. */
const newPages = () =>
  new RecentMap<string, { readonly limit: number; readonly result: Promise<ReadPage> }>(
    maxRememberedChanges,
    (query, { limit }) => limit + changesPerPage + query.length / charactersPerChange,
  );

/** The next events of a watch. This does not keep them in memory: a client decides how long their delivery takes. */
export interface NextEvents {
  readonly revisions: readonly number[];
  /** No other event up to this revision concerns the watch. */
  readonly through: number;
  /** `undefined` if the event is no longer in memory. */
  readonly eventOf: (revision: number) => RegistryEvent | undefined;
}

/** The events of one member, for watches and searches. The latest are in memory, and older ones in the archive on disk. */
export class History {
  readonly limits: HistoryLimits;
  readonly #archive: EventArchive | undefined;
  readonly #scheduler: Scheduler;
  #recent: EventHistory;
  /** Each page needs a list of all changes that match. */
  readonly #searches = new OneAtATime();
  readonly #filters = new RecentMap<string, PastChanges>(maxRememberedFilters);
  /** Equal queries share one page until the next change. */
  #pages: ReturnType<typeof newPages> | null = null;

  /** @param turns for searches */
  constructor(start: HistoryStart, scheduler: Scheduler, limits: Partial<HistoryLimits> = {}, archive?: EventArchive) {
    this.limits = { historyEvents: 50_000, historyBytes: 256 * 1024 ** 2, ...limits };
    this.#scheduler = scheduler;
    this.#archive = archive;
    this.#recent = this.#recentFrom(start);
    // Otherwise the first entry of the log says where the events begin.
    if (start.revision > 0) archive?.continueFrom(start);
  }

  /** The events in memory. `reset` replaces this object, so work in slices keeps the events of its own state. */
  get recent(): EventHistory {
    return this.#recent;
  }

  #recentFrom(start: HistoryStart): EventHistory {
    return new EventHistory(start, this.limits.historyEvents, this.limits.historyBytes);
  }

  /** Reads the events since a time into memory, because a snapshot has none. To be called before the first event. */
  async recall(sinceMs: number): Promise<void> {
    const { lastRevision } = this.#recent;
    const events: RegistryEvent[] = [];
    let bytes = 0;
    while (events.length < recalledEvents && bytes < this.limits.historyBytes) {
      const next = lastRevision - events.length;
      const page = await this.#archive?.around(next);
      const earlier = page?.filter(({ revision }) => revision <= next) ?? [];
      events.unshift(...earlier);
      bytes += memoryOfEvents(earlier);
      if (!page || (events[0]?.atMs ?? 0) < sinceMs) break;
    }
    const [first] = events;
    if (!first || this.#recent.lastRevision !== lastRevision) return;
    this.#recent = this.#recentFrom({ revision: first.revision - 1, wallMs: first.atMs });
    for (const event of events) this.#recent.add(event);
  }

  append(event: RegistryEvent): void {
    this.#recent.add(event);
    this.#archive?.add(event);
    this.#pages = null;
  }

  /** The state has another revision now, without the events in between. */
  reset(state: HistoryStart): void {
    this.#recent = this.#recentFrom(state);
    this.#archive?.continueFrom(state);
    this.#pages = null;
  }

  /** `undefined` if the event is not in memory. */
  readonly eventOf = (revision: number): RegistryEvent | undefined =>
    this.#recent.reachesBackTo(revision - 1) ? this.#recent.at(revision) : undefined;

  /**
   * Checks a slice of the events after a revision. A long poll does not wait for the disk: its response costs less.
   * @returns `null` if this member does not have them
   */
  async after(
    position: number,
    filter: InstanceFilter,
    { client, isLongPoll }: Requester & { readonly isLongPoll?: boolean | undefined } = {},
  ): Promise<NextEvents | null> {
    if (this.#recent.reachesBackTo(position)) {
      return { ...matchesIn(this.#recent.after(position, sliceEvents), position, filter), eventOf: this.eventOf };
    }
    const page = isLongPoll ? null : await this.#archive?.around(position + 1, client);
    return page ? { ...matchesIn(page, position, filter), eventOf: weaklyIn(page) } : null;
  }

  /** A page of changes, latest first. Reserves memory for those that it reads from the archive. */
  async search(query: HistoryQuery, requester: Requester & Pick<ServedOptions, 'reserve'> = {}): Promise<ReadPage> {
    const read = await this.#searchRecent(query, requester);
    const { changes, next, begins_after, begins_at } = read.page;
    if (next !== null || !this.#archive || this.#archive.startRevision >= begins_after) return read;
    if (query.since && Date.parse(query.since) > Date.parse(begins_at)) return read;
    if (changes.length > 0) return { ...read, page: { ...read.page, next: begins_after + 1 } };
    await requester.reserve?.(maxFoundBytes);
    // Hundreds of requests can have waited for that, and all long responses to this client wait behind them.
    requester.check?.();
    const before = Math.min(query.before ?? begins_after + 1, begins_after + 1);
    const older = await searchArchive(
      this.#archive,
      { ...query, before },
      Date.parse(begins_at),
      this.#scheduler,
      requester,
    );
    return { ...read, page: { ...read.page, ...older } };
  }

  #searchRecent(query: HistoryQuery, { client, check }: Requester): Promise<ReadPage> {
    this.#pages ??= newPages();
    const pages = this.#pages;
    const key = JSON.stringify(query);
    const begin = () => {
      // Thousands of queries can wait here, and would take minutes after their client has gone.
      check?.();
      // Once it has begun, the first client may go away while others wait.
      const result = Promise.resolve(this.#scheduler.inSlices(this.#changesFor(query).reading(query), { client }));
      pages.set(key, { limit: query.limit ?? defaultHistoryLimit, result });
      return result;
    };
    return pages.get(key)?.result ?? this.#searches.run(client, () => pages.get(key)?.result ?? begin());
  }

  #changesFor({ before: _before, grouped: _grouped, limit: _limit, ...conditions }: HistoryQuery): PastChanges {
    const key = JSON.stringify(conditions);
    let changes = this.#filters.get(key);
    if (!changes) {
      changes = new PastChanges(() => this.#recent, conditions);
      this.#filters.set(key, changes);
    }
    return changes;
  }
}

/** Ends early if the filter takes long to check. */
function matchesIn(events: readonly RegistryEvent[], position: number, filter: InstanceFilter) {
  const costOf = matchingCost(filter);
  const revisions: number[] = [];
  let [through, cost] = [position, 0];
  for (const event of events) {
    if (event.revision <= position) continue;
    through = event.revision;
    if (concerns(event, filter)) revisions.push(through);
    cost += costOf(event.instance);
    if (cost >= sliceEvents) break;
  }
  return { revisions, through };
}

/** Finds the events of a page for as long as the archive keeps it in memory. */
function weaklyIn(page: readonly RegistryEvent[]): NextEvents['eventOf'] {
  const kept = new WeakRef(page);
  const first = page[0]?.revision ?? 0;
  return (revision) => kept.deref()?.[revision - first];
}
