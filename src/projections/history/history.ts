import { RecentMap } from '../../shared/base/recent-map.ts';
import { processBudget } from '../../shared/base/runtime/memory-budget.ts';
import { OneAtATime } from '../../shared/base/runtime/one-at-a-time.ts';
import type { Requester, Scheduler } from '../../shared/base/runtime/scheduler.ts';
import type { HistoryQuery } from '../../shared/model/history.ts';
import type { ServedOptions } from '../../shared/model/service.ts';
import type { ClusterEvent } from '../../shared/replicated/causes/cluster-events.ts';
import type { RegistryEvent } from '../../shared/replicated/machine.ts';
import type { InstanceFilter } from '../../shared/replicated/queries/catalog-queries.ts';
import { matchingCost } from '../../shared/replicated/queries/filters.ts';
import { eventHeaderOf } from '../../state/registry/catalog/packed-events.ts';
import type { Change } from '../../state/registry/catalog/status-runs.ts';
import type { Position } from '../../state/registry/command-executor.ts';
import { memoryOfEvents } from './archive/archive-pages.ts';
import { EmptyPages, maxFoundBytes, searchArchive } from './archive/archive-search.ts';
import type { EventArchive } from './archive/event-archive.ts';
import { clusterEventsOfPage } from './cluster-event-reads.ts';
import { EventHistory, type HistoryStart } from './event-history.ts';
import { isOmitted } from './omitted-events.ts';
import { defaultHistoryLimit, PastChanges, type ReadPage } from './past-changes.ts';
import { TopicIndex } from './topic-index.ts';
import { concerns } from './watching.ts';

export interface HistoryLimits {
  /** The most events that are kept in memory. */
  readonly historyEvents: number;
  /** The limit for the estimated memory of the registrations in the events in memory. */
  readonly historyBytes: number;
  /** The limit for the memory of the `TopicIndex`. */
  readonly topicIndexBytes?: number;
  /** A cold start with at least this many instances is a mass restart (`mass-restarts.ts`). */
  readonly massRestartInstances?: number;
}

export const defaultMassRestartInstances = 10_000;

/** The most events that are loaded from the archive at startup. Loading this many takes a tenth of a second. */
const recalledEvents = 10_000;

/** How many events are checked without a pause for a watch that catches up. Costly events count as several. */
const sliceEvents = 1_000;

/** The most filters whose matching revisions are cached. Each filter takes up to 400 KB. */
const maxRememberedFilters = 32;

/** The most changes in all cached result pages together. */
const maxRememberedChanges = 10_000;

/** The fixed cost of a cached page, counted in changes. Even an empty page has a histogram of up to 240 intervals. */
const changesPerPage = 100;

/** The page cache counts this many characters of a query as one change. A query can have 50,000 characters. */
const charactersPerChange = 100;

/** Creates the cache of result pages, whose keys are the queries as JSON. */
const newPages = () =>
  new RecentMap<string, { readonly limit: number; readonly result: Promise<ReadPage> }>(
    maxRememberedChanges,
    (query, { limit }) => limit + changesPerPage + query.length / charactersPerChange,
  );

/**
 * The next events of a watch, by revision. It does not keep the events in memory, because a slow client could hold them
 * for long.
 */
export interface NextEvents {
  readonly revisions: readonly number[];
  /** No other event up to this revision concerns the watch. */
  readonly through: number;
  /** Looks up an event. Returns `undefined` if the event is no longer in memory. */
  readonly eventOf: (revision: number) => RegistryEvent | undefined;
}

/** What the earlier searches with one filter have found, in memory and in the archive. */
interface KnownFilter {
  readonly changes: PastChanges;
  readonly emptyPages: EmptyPages;
}

/** The events of one member, for watches and searches. The latest are in memory, and older ones in the archive on disk. */
export class History {
  readonly limits: HistoryLimits;
  readonly #archive: EventArchive | undefined;
  readonly #scheduler: Scheduler;
  readonly #clusterEvents: () => readonly ClusterEvent[];
  #recent: EventHistory;
  readonly #initialRevision: number;
  /** The object that `recall` has replaced. It still gets the new events, because a paused reader may hold it. */
  #beforeRecall: EventHistory | null = null;
  #topics: TopicIndex;
  /** Searches run one at a time, because each builds a list of all matching changes. */
  readonly #searches = new OneAtATime();
  #filters = new RecentMap<string, KnownFilter>(maxRememberedFilters);
  /** The cached result pages. Equal queries share one page until the next change. */
  #pages: ReturnType<typeof newPages> | null = null;
  #longCatchUps = 0;

  /**
   * @param scheduler runs searches in slices, so that they do not block the event loop
   * @param clusterEvents returns the events of the registry itself, which the replicated state keeps
   */
  constructor(
    start: HistoryStart,
    scheduler: Scheduler,
    limits: Partial<HistoryLimits> = {},
    archive?: EventArchive,
    clusterEvents: () => readonly ClusterEvent[] = () => [],
  ) {
    this.#clusterEvents = clusterEvents;
    this.limits = { historyEvents: 50_000, historyBytes: 256 * 1024 ** 2, ...limits };
    this.#scheduler = scheduler;
    this.#archive = archive;
    this.#initialRevision = start.revision;
    this.#recent = this.#recentFrom(start);
    this.#topics = this.#topicsFrom(start);
    // At revision 0 this waits for `reset`, because the first log entry decides where the revisions begin.
    if (start.revision > 0) archive?.continueFrom(start);
  }

  /** The events in memory. `reset` replaces this object, so a paused reader keeps the events that match its state. */
  get recent(): EventHistory {
    return this.#recent;
  }

  /** This number grows while watches are far behind, as they are when they resume after a restart. */
  get longCatchUps(): number {
    return this.#longCatchUps;
  }

  /** The older events, for a reader that limits its own work. It is `undefined` if the member stores no history. */
  get archive(): Readonly<Pick<EventArchive, 'startRevision' | 'startMs' | 'index' | 'pageOf' | 'around'>> | undefined {
    return this.#archive;
  }

  #recentFrom(start: HistoryStart): EventHistory {
    return new EventHistory(start, this.limits.historyEvents, this.limits.historyBytes);
  }

  #topicsFrom({ revision }: HistoryStart): TopicIndex {
    return new TopicIndex(revision, this.limits.topicIndexBytes ?? processBudget.topicIndex);
  }

  /**
   * Loads the events since `sinceMs` from the archive into memory, because a snapshot has no events. They are put
   * before the events that were appended since the start, as far as there is room.
   */
  async recall(sinceMs: number, { mayHaveReaders = false } = {}): Promise<void> {
    const recent = this.#recent;
    const startRevision = this.#initialRevision;
    // A history that has dropped events is full.
    const hasRoom = () => this.#recent === recent && recent.startRevision === startRevision;
    const events: RegistryEvent[] = [];
    let bytes = 0;
    while (hasRoom() && events.length < recalledEvents && bytes < this.limits.historyBytes) {
      const next = startRevision - events.length;
      const page = await this.#archive?.around(next);
      const earlier = page?.filter(({ revision }) => revision <= next) ?? [];
      events.unshift(...earlier);
      bytes += memoryOfEvents(earlier);
      if (!page || (events[0]?.atMs ?? 0) < sinceMs) break;
    }
    const [first] = events;
    if (!first || !hasRoom()) return;
    // The new object takes effect only when it is complete, so an error in a stored event changes nothing.
    const recalled = this.#recentFrom({ revision: first.revision - 1, wallMs: first.atMs });
    for (const event of events.concat(recent.after(startRevision, Number.POSITIVE_INFINITY))) recalled.add(event);
    this.#recent = recalled;
    this.#beforeRecall = mayHaveReaders ? recent : null;
    this.#filters = new RecentMap(maxRememberedFilters);
    this.#pages = null;
  }

  /** Call this before the changes of a cold start, with the state before it and with the time of its entry. */
  beginColdStart(before: Pick<Position, 'revision' | 'has'>, instances: number, atMs: number): void {
    const { massRestartInstances = defaultMassRestartInstances } = this.limits;
    if (before.has.massRestartRecords && instances >= massRestartInstances)
      this.#archive?.beginMassRestart(before.revision, atMs);
  }

  append(change: Change): void {
    this.#recent.add(change);
    this.#beforeRecall?.add(change);
    this.#topics.add(change);
    this.#archive?.add(change);
    this.#pages = null;
  }

  /** Restarts the history at a state that was reached without events, for example from a snapshot. */
  reset(state: HistoryStart): void {
    this.#recent = this.#recentFrom(state);
    this.#beforeRecall = null;
    this.#topics = this.#topicsFrom(state);
    this.#archive?.continueFrom(state);
    this.#filters = new RecentMap(maxRememberedFilters);
    this.#pages = null;
  }

  /** Returns `undefined` if the event is not in memory. */
  readonly eventOf = (revision: number): RegistryEvent | undefined =>
    this.#recent.reachesBackTo(revision - 1) ? this.#recent.at(revision) : undefined;

  /**
   * Finds the matches among the next events after the revision `position`. A long poll never reads the archive, because
   * sending the current state is cheaper.
   * @returns `null` if this member does not have those events
   */
  async after(
    position: number,
    filter: InstanceFilter,
    { client, isLongPoll }: Requester & { readonly isLongPoll?: boolean | undefined } = {},
  ): Promise<NextEvents | null> {
    const archive = this.#archive;
    if (!isLongPoll && this.#recent.lastRevision - position > sliceEvents) this.#longCatchUps++;
    const isInMemory = this.#recent.reachesBackTo(position);
    if (!isInMemory) {
      if (isLongPoll || !archive || position < archive.startRevision) return null;
      if (this.#topics.lacks(position, filter)) await this.#topics.fill(position, forWatches(archive), client);
    }
    // One candidate is enough to choose a page of the archive.
    const { revisions, through } = this.#topics.candidates(position, filter, isInMemory ? sliceEvents : 1);
    const [first] = revisions;
    if (first === undefined && through > position) return { revisions, through, eventOf: this.eventOf };
    const from = first === undefined ? position : first - 1;
    const recent = this.#recent;
    if (recent.reachesBackTo(from)) {
      const events = first === undefined ? recent.after(from, sliceEvents) : revisions.map((each) => recent.at(each));
      return matchesIn(events, from, filter, this.eventOf);
    }
    const page = await archive?.forWatch(from + 1, client);
    return page ? matchesIn(page, from, filter, weaklyIn(page)) : null;
  }

  /** Returns a page of changes, latest first. It reserves memory before it reads changes from the archive. */
  async search(query: HistoryQuery, requester: Requester & Pick<ServedOptions, 'reserve'> = {}): Promise<ReadPage> {
    const { cluster_events, ...ofChanges } = query;
    const read = await this.#searchChanges(ofChanges, requester);
    if (!cluster_events) return read;
    return { ...read, page: { ...read.page, cluster_events: clusterEventsOfPage(this.#clusterEvents(), query, read) } };
  }

  async #searchChanges(query: HistoryQuery, requester: Requester & Pick<ServedOptions, 'reserve'>): Promise<ReadPage> {
    const read = await this.#searchRecent(query, requester);
    const { changes, next, begins_after, begins_at } = read.page;
    if (next !== null || !this.#archive || this.#archive.startRevision >= begins_after) return read;
    if (query.since && Date.parse(query.since) > Date.parse(begins_at)) return read;
    if (changes.length > 0) return { ...read, page: { ...read.page, next: begins_after + 1 } };
    await requester.reserve?.(maxFoundBytes);
    // The request may have been cancelled while it waited for memory. Hundreds of cancelled searches would delay all
    // large responses to this client.
    requester.check?.();
    const before = Math.min(query.before ?? begins_after + 1, begins_after + 1);
    const from = { before, searchedMs: Date.parse(begins_at) };
    const { emptyPages } = this.#filterOf(query);
    const older = await searchArchive(this.#archive, query, from, emptyPages, this.#scheduler, requester);
    return { ...read, page: { ...read.page, ...older } };
  }

  #searchRecent(query: HistoryQuery, { client, check }: Requester): Promise<ReadPage> {
    this.#pages ??= newPages();
    const pages = this.#pages;
    const key = JSON.stringify(query);
    const begin = () => {
      // A cancelled query stops here. Otherwise thousands of waiting queries could run for minutes after their client
      // left.
      check?.();
      // A running search is not cancelled with its first client, because other clients may share the result.
      const reading = this.#filterOf(query).changes.reading(query);
      const result = Promise.resolve(this.#scheduler.inSlices(reading, { client }));
      pages.set(key, { limit: query.limit ?? defaultHistoryLimit, result });
      return result;
    };
    return pages.get(key)?.result ?? this.#searches.run(client, () => pages.get(key)?.result ?? begin());
  }

  #filterOf({ before: _before, grouped: _grouped, limit: _limit, ...conditions }: HistoryQuery): KnownFilter {
    const key = JSON.stringify(conditions);
    let known = this.#filters.get(key);
    if (!known) {
      known = { changes: new PastChanges(() => this.#recent, conditions), emptyPages: new EmptyPages() };
      this.#filters.set(key, known);
    }
    return known;
  }
}

const forWatches = (archive: EventArchive) => ({
  startRevision: archive.startRevision,
  around: (revision: number, client?: string) => archive.forWatch(revision, client),
});

/**
 * Finds the matching events after `position`. It stops early if the filter is costly to check.
 * @returns `null` if it meets an omitted event, because that event may have concerned the watch
 */
function matchesIn(
  events: readonly RegistryEvent[],
  position: number,
  filter: InstanceFilter,
  eventOf: NextEvents['eventOf'],
): NextEvents | null {
  const costOf = matchingCost(filter);
  const revisions: number[] = [];
  let [through, cost] = [position, 0];
  for (const event of events) {
    if (event.revision <= position) continue;
    if (isOmitted(event)) return null;
    through = event.revision;
    if (concerns(event, filter)) revisions.push(through);
    cost += costOf(filter.metadata ? event.instance : eventHeaderOf(event).instance);
    if (cost >= sliceEvents) break;
  }
  return { revisions, through, eventOf };
}

/** Returns a lookup that holds the page weakly, so it finds the events only while the archive caches the page. */
function weaklyIn(page: readonly RegistryEvent[]): NextEvents['eventOf'] {
  const kept = new WeakRef(page);
  const first = page[0]?.revision ?? 0;
  return (revision) => kept.deref()?.[revision - first];
}
