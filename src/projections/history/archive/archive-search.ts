import { RecentMap } from '../../../shared/base/recent-map.ts';
import type { Requester, Scheduler } from '../../../shared/base/runtime/scheduler.ts';
import type { HistoryPage, HistoryQuery } from '../../../shared/model/history.ts';
import type { RegistryEvent } from '../../../shared/replicated/machine.ts';
import { formatTimestamp } from '../../../state/registry/catalog/views.ts';
import { type IndexRow, IndexSearch } from '../event-index.ts';
import { defaultHistoryLimit, describingChanges, instanceFilterOf, wantedBy } from '../past-changes.ts';
import { maxPageBytes, memoryOfEvents } from './archive-pages.ts';
import type { EventArchive } from './event-archive.ts';

/** The most archive pages, of up to 100 events each, that one search request reads. */
const maxArchiveReads = 50;

/** The fraction of a read that a page costs if only the events of some services are decoded. */
const shareOfNamedRead = 1 / 4;

/** The most index rows that one search request reads. They cover up to 200,000 events. */
const maxIndexRows = 2_000;

/** The limit for the estimated memory of the changes that one search finds. */
export const maxFoundBytes = maxArchiveReads * maxPageBytes;

/** The caller has already searched the events in memory, from this revision and this time on. */
type SearchStart = { readonly before: number; readonly searchedMs: number };

/** Where a search stands after a page. */
type Progress = Pick<ArchiveCursor, 'position' | 'searchedMs'>;

/**
 * The pages without a match for one filter, by the position from which a search has read them. Stored events never change, so
 * a repeated search passes over these pages.
 */
export class EmptyPages extends RecentMap<number, Progress> {
  constructor() {
    // The map is sure to keep only half of its limit, and each repetition can begin at a new position.
    super((4 * maxArchiveReads) / shareOfNamedRead);
  }
}

/**
 * Searches the archive for a page of changes before a revision. The work for one response is limited, so the page can
 * be empty although older changes match.
 */
export async function searchArchive(
  archive: EventArchive,
  query: HistoryQuery,
  from: SearchStart,
  emptyPages: EmptyPages,
  scheduler: Scheduler,
  requester: Requester,
): Promise<Pick<HistoryPage, 'changes' | 'next' | 'searched_back_to'>> {
  const { grouped = false, limit = defaultHistoryLimit } = query;
  const filter = instanceFilterOf(query);
  const isWanted = wantedBy(query);
  const search = new IndexSearch(query);
  const rows = search.canSkip ? await archive.index(from.before, maxIndexRows, requester.client) : [];
  const cursor = new ArchiveCursor(archive, search, rows, from, emptyPages);
  const events: RegistryEvent[] = [];
  let bytes = 0;
  while (bytes < maxFoundBytes && (grouped || events.length < limit)) {
    const older = await cursor.readOlder(requester.client);
    if (!older) break;
    const found = older.filter((event) => isWanted(event)).reverse();
    if (found.length === 0) cursor.noteEmptyPage();
    for (const event of found) events.push(event);
    bytes += memoryOfEvents(found);
    await scheduler.next(requester);
  }
  const { changes, taken } = await scheduler.inSlices(describingChanges(events, filter, grouped, limit), requester);
  const last = taken < events.length ? events[taken - 1] : undefined;
  const isExhausted = cursor.searchedMs < search.sinceMs;
  const next = last?.revision ?? (isExhausted ? 0 : cursor.position);
  return {
    changes,
    next: next > archive.startRevision + 1 ? next : null,
    searched_back_to: formatTimestamp(last?.atMs ?? cursor.searchedMs),
  };
}

/** Reads the pages of the archive from the newest to the oldest, and skips those that the index rules out. */
class ArchiveCursor {
  /** All events from this revision on have been searched. */
  position: number;
  /** The time back to which the events have been searched. */
  searchedMs: number;
  readonly #archive: EventArchive;
  readonly #search: IndexSearch;
  readonly #rows: readonly IndexRow[];
  readonly #emptyPages: EmptyPages;
  /** The position from which the last page was read. */
  #readFrom = 0;
  #nextRow = 0;
  #reads = 0;

  constructor(
    archive: EventArchive,
    search: IndexSearch,
    rows: readonly IndexRow[],
    { before, searchedMs }: SearchStart,
    emptyPages: EmptyPages,
  ) {
    this.#emptyPages = emptyPages;
    this.#archive = archive;
    this.#search = search;
    this.#rows = rows;
    this.position = before;
    this.searchedMs = searchedMs;
  }

  /** @returns the events before `position` of the next page that can match, or `null` if this response ends here */
  async readOlder(client: Requester['client']): Promise<readonly RegistryEvent[] | null> {
    while (this.#reads < maxArchiveReads && this.#nextRow < maxIndexRows && this.searchedMs >= this.#search.sinceMs) {
      const row = this.#takeRow();
      if (row && !this.#search.mayMatch(row)) {
        this.position = row.firstRevision;
        this.searchedMs = row.firstMs;
        continue;
      }
      // An empty page counts although it is not read, so that a repeated search ends where the first one did.
      this.#reads += row && this.#search.names.length > 0 ? shareOfNamedRead : 1;
      const isStored = this.position > this.#archive.startRevision + 1;
      const afterEmpty = isStored ? this.#emptyPages.get(this.position) : undefined;
      if (!afterEmpty) return this.#readPage(row, client);
      Object.assign(this, afterEmpty);
    }
    return null;
  }

  /** Remembers that the last result of `readOlder` has no match. */
  noteEmptyPage(): void {
    this.#emptyPages.set(this.#readFrom, { position: this.position, searchedMs: this.searchedMs });
  }

  /** Returns the row of the index for the page before `position`, if that page has one. */
  #takeRow(): IndexRow | undefined {
    const rows = this.#rows;
    // Some rows may be obsolete, because short pages can have been merged since the index was read.
    while ((rows[this.#nextRow]?.firstRevision ?? -1) >= this.position) this.#nextRow++;
    // The latest events, and those that earlier builds have stored, are not in the index.
    return (rows[this.#nextRow]?.lastRevision ?? 0) >= this.position - 1 ? rows[this.#nextRow++] : undefined;
  }

  async #readPage(row: IndexRow | undefined, client: Requester['client']): Promise<readonly RegistryEvent[] | null> {
    const { names } = this.#search;
    const before = this.position;
    this.#readFrom = before;
    const ofRow = row && (await this.#archive.pageOf(row, names, client));
    const page = ofRow ?? (await this.#archive.around(before - 1, client));
    if (!page) {
      const isAtStart = before <= this.#archive.startRevision + 1;
      if (isAtStart) this.searchedMs = this.#archive.startMs;
      // Otherwise a page is damaged or missing. This response ends there, and the next one continues before the gap.
      this.position = isAtStart ? 0 : await this.#archive.startOfGap(before - 1, client);
      return null;
    }
    const readRow = ofRow ? row : undefined;
    this.position = readRow?.firstRevision ?? page[0]?.revision ?? 0;
    this.searchedMs = readRow?.firstMs ?? page[0]?.atMs ?? this.searchedMs;
    return page.filter(({ revision }) => revision < before);
  }
}
