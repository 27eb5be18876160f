import { RecentMap } from '../../base/recent-map.ts';
import { OneAtATime } from '../../base/runtime/one-at-a-time.ts';
import type { Requester, Turns } from '../../base/runtime/turns.ts';
import type { HistoryQuery } from '../../model/history.ts';
import type { RegistryEvent } from '../../model/machine.ts';
import type { ServedOptions } from '../../model/service.ts';
import { formatTimestamp } from '../../registry/catalog/views.ts';
import type { EventHistory } from '../event-history.ts';
import { IndexSearch } from '../event-index.ts';
import {
  defaultHistoryLimit,
  describingChanges,
  instanceFilterOf,
  PastChanges,
  type ReadPage,
  wantedBy,
} from '../past-changes.ts';
import { maxPageBytes, memoryOfEvents } from './archive-pages.ts';
import type { EventArchive } from './event-archive.ts';

/** Each takes up to 400 KB for the revisions that match. */
const maxRememberedFilters = 32;

/** On all remembered pages. */
const maxRememberedChanges = 10_000;

/** A page counts as this many more changes: it has up to 240 intervals, however few changes it shows. */
const changesPerPage = 100;

/** So many characters of a query count as one change. It can have 50,000. */
const charactersPerChange = 100;

/** Parts of the archive read for one page, of up to 100 events each. */
const maxArchiveReads = 50;

/** A part in which only the events of some services are decoded counts as this share of a read. */
const shareOfNamedRead = 1 / 4;

/** Rows of the index read for one page: those of up to 200,000 events. */
const maxIndexRows = 2_000;

interface Reading {
  readonly limit: number;
  readonly result: Promise<ReadPage>;
}

/** By query. */
const newPages = () =>
  new RecentMap<string, Reading>(
    maxRememberedChanges,
    (query, { limit }) => limit + changesPerPage + query.length / charactersPerChange,
  );

type Reader = Requester & Pick<ServedOptions, 'reserve'>;

/** Reads the history for clients. Equal queries share one page until the next change. */
export class HistoryReader {
  readonly #history: () => EventHistory;
  readonly #archive: EventArchive | undefined;
  readonly #turns: Turns;
  /** Each page needs a list of all changes that match. */
  readonly #pages = new OneAtATime();
  readonly #filters = new RecentMap<string, PastChanges>(maxRememberedFilters);
  #readings = { startRevision: 0, lastRevision: 0, pages: newPages() };

  /** @param history it is replaced when the state is */
  constructor(history: () => EventHistory, turns: Turns, archive?: EventArchive) {
    this.#history = history;
    this.#archive = archive;
    this.#turns = turns;
  }

  /** Reserves memory for changes that it reads from the archive. The others are in memory anyway. */
  async read(query: HistoryQuery, reader: Reader): Promise<ReadPage & { readonly isArchived?: true }> {
    const read = await this.#readMemory(query, reader);
    const { changes, next, begins_after, begins_at } = read.page;
    if (next !== null || !this.#archive || this.#archive.startRevision >= begins_after) return read;
    if (query.since && Date.parse(query.since) > Date.parse(begins_at)) return read;
    if (changes.length > 0) return { ...read, page: { ...read.page, next: begins_after + 1 } };
    await reader.reserve?.(maxArchiveReads * maxPageBytes);
    // Hundreds of requests can have waited for that, and all long responses to this client wait behind them.
    reader.check?.();
    const before = Math.min(query.before ?? begins_after + 1, begins_after + 1);
    const older = await this.#readArchive(this.#archive, query, before, Date.parse(begins_at), reader);
    return { ...read, page: { ...read.page, ...older }, isArchived: true };
  }

  /** A page of changes before a revision. It can be empty although there are more: an answer must not take too long. */
  async #readArchive(
    archive: EventArchive,
    query: HistoryQuery,
    before: number,
    memoryStartMs: number,
    requester: Requester,
  ) {
    const { client } = requester;
    const { grouped = false, limit = defaultHistoryLimit } = query;
    const filter = instanceFilterOf(query);
    const isWanted = wantedBy(query);
    const search = new IndexSearch(query);
    const rows = search.canSkip ? await archive.index(before, maxIndexRows, client) : [];
    const events: RegistryEvent[] = [];
    let position = before;
    let searchedMs = memoryStartMs;
    let [reads, bytes, nextRow] = [0, 0, 0];
    const hasRoom = () => reads < maxArchiveReads && bytes < maxArchiveReads * maxPageBytes && nextRow < maxIndexRows;
    while (hasRoom() && (grouped || events.length < limit) && searchedMs >= search.sinceMs) {
      // Short pages can have been joined since their rows were read.
      while ((rows[nextRow]?.firstRevision ?? -1) >= position) nextRow++;
      // The latest events, and those that earlier builds have stored, are not in the index.
      const row = (rows[nextRow]?.lastRevision ?? 0) >= position - 1 ? rows[nextRow++] : undefined;
      if (row && !search.mayMatch(row)) {
        [position, searchedMs] = [row.firstRevision, row.firstMs];
        continue;
      }
      reads += row && search.names.length > 0 ? shareOfNamedRead : 1;
      const part = await (row ? archive.pageOf(row, search.names, client) : archive.around(position - 1, client));
      if (!part) {
        // Otherwise this part is damaged or was not stored, and nothing before it was searched.
        if (position <= archive.startRevision + 1) searchedMs = archive.startMs;
        position = 0;
        break;
      }
      const found = part.filter((event) => event.revision < position && isWanted(event)).reverse();
      for (const event of found) events.push(event);
      bytes += memoryOfEvents(found);
      position = row?.firstRevision ?? part[0]?.revision ?? 0;
      searchedMs = row?.firstMs ?? part[0]?.atMs ?? searchedMs;
      await this.#turns.next(requester);
    }
    if (searchedMs < search.sinceMs) position = 0;
    const { changes, taken } = await this.#turns.inSlices(describingChanges(events, filter, grouped, limit), requester);
    const last = taken < events.length ? events[taken - 1] : undefined;
    return {
      changes,
      next: (last?.revision ?? position) > archive.startRevision + 1 ? (last?.revision ?? position) : null,
      searched_back_to: formatTimestamp(last?.atMs ?? searchedMs),
    };
  }

  #readMemory(query: HistoryQuery, { client, check }: Requester): Promise<ReadPage> {
    const { startRevision, lastRevision } = this.#history();
    // Pages of earlier revisions would keep changes in memory that the history has forgotten.
    if (this.#readings.startRevision !== startRevision || this.#readings.lastRevision !== lastRevision) {
      this.#readings = { startRevision, lastRevision, pages: newPages() };
    }
    const { pages } = this.#readings;
    const key = JSON.stringify(query);
    const begin = () => {
      // Thousands of queries can wait here, and would take minutes after their client has gone.
      check?.();
      const { limit = defaultHistoryLimit } = query;
      // Once it has begun, the first client may go away while others wait.
      const result = this.#turns.inSlices(this.#changesFor(query).reading(query), { client });
      pages.set(key, { limit, result });
      return result;
    };
    return pages.get(key)?.result ?? this.#pages.run(client, () => pages.get(key)?.result ?? begin());
  }

  #changesFor({ before: _before, grouped: _grouped, limit: _limit, ...conditions }: HistoryQuery): PastChanges {
    const key = JSON.stringify(conditions);
    let changes = this.#filters.get(key);
    if (!changes) {
      changes = new PastChanges(this.#history, conditions);
      this.#filters.set(key, changes);
    }
    return changes;
  }
}
