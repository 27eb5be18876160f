import type { Logger } from 'pino';
import { RecentMap } from '../../../shared/base/recent-map.ts';
import { OneAtATime } from '../../../shared/base/runtime/one-at-a-time.ts';
import type { RegistryEvent } from '../../../shared/replicated/machine.ts';
import type { IndexRow } from '../event-index.ts';
import { decodeEvents } from '../event-page.ts';
import { isKept } from '../omitted-events.ts';
import {
  type Database,
  type Events,
  eventsPerPage,
  fillsPage,
  keyOf,
  maxPageBytes,
  memoryOfEvents,
  pagesOf,
  unsealed,
} from './archive-pages.ts';
import { StoredIndex } from './stored-index.ts';
import { WaitingEvents } from './waiting-events.ts';

interface Selection {
  readonly events: Events;
  readonly bytes: number;
}

const noSelections = (maxBytes: number) => new RecentMap<string, Selection>(maxBytes, (_, { bytes }) => bytes);

/**
 * The reading half of an `EventArchive`. It keeps the recent pages in memory, notices damaged pages, and never writes.
 * The contents of the archive can change during each wait of a read.
 */
export abstract class ArchiveReader {
  /** The archive has every event after this revision. */
  startRevision = 0;
  /** The time of `startRevision`, by the leader's wall clock. */
  startMs = 0;
  /** It is `null` if the archive is closed or has failed. */
  protected database: Database | null = null;
  /** The last revision in the database. */
  protected storedRevision = 0;
  /** The events after `storedRevision`, which wait to be written. */
  protected waiting = new WaitingEvents();
  /** The last revision of a stored page that a read found damaged or missing; 0 if there is none. */
  protected damagedRevision = 0;
  protected readonly logger: Logger;
  readonly #maxRecentBytes: number;
  readonly #recentPages: Events[] = [];
  #recentBytes = 0;
  #index: StoredIndex | undefined;
  /** The recent results of `pageOf` for a single name. An explanation reads each of them several times. */
  #selections: RecentMap<string, Selection>;
  /** The first revisions of the gaps that the log has reported. */
  readonly #loggedGaps = new Set<number>();
  /** The last revision of each page that was rewritten, by its first revision. An older index row can cover more. */
  readonly #rewritten = new Map<number, number>();
  /** Reads run one at a time, so that most waiting readers find their page in the cache. */
  readonly #reads = new OneAtATime();

  /** @param maxRecentBytes the limit for the estimated heap of each cache: the pages, the selections and the index */
  constructor(logger: Logger, maxRecentBytes: number) {
    this.logger = logger;
    this.#maxRecentBytes = maxRecentBytes;
    this.#selections = noSelections(maxRecentBytes);
  }

  get lastRevision(): number {
    return this.storedRevision + this.waiting.length;
  }

  protected attach(database: Database): Database {
    this.detach();
    this.database = database;
    this.#index = new StoredIndex(database, this.#maxRecentBytes);
    return database;
  }

  protected detach(): void {
    this.database = null;
    this.#index?.close();
    this.#index = undefined;
  }

  forgetRecentPages(): void {
    this.#recentPages.length = 0;
    this.#recentBytes = 0;
    this.#selections = noSelections(this.#maxRecentBytes);
  }

  /** Call this before a stored page is replaced by this page and perhaps by further ones. */
  willRewrite(page: Events): void {
    this.#rewritten.set(page[0]?.revision ?? 0, page.at(-1)?.revision ?? 0);
  }

  /** @throws Error if the page is damaged */
  async lastPage(range: { lte?: string } = {}): Promise<Events | null> {
    const [found] = (await this.database?.iterator({ ...range, gte: keyOf(0), reverse: true, limit: 1 }).all()) ?? [];
    return found ? decodeEvents(unsealed(found[1]).toString()) : null;
  }

  /**
   * Returns the index rows of the pages that begin before a revision, latest first. Use `around` for pages without a
   * row.
   */
  index(before: number, limit: number, client?: string): Promise<readonly IndexRow[]> {
    return this.#reads.run(client, async () => {
      // Rows outside the current range are skipped: they belong to outdated events that are not deleted yet.
      const lastRevision = this.storedRevision;
      const isCurrent = (row: IndexRow) => row.firstRevision > this.startRevision && row.lastRevision <= lastRevision;
      try {
        const rows = await this.#index?.rows(this.startRevision, Math.min(before, lastRevision + 1), limit);
        return rows?.filter(isCurrent) ?? [];
      } catch (error) {
        this.logger.warn({ err: error }, 'the index of the stored history is damaged: searches take longer');
        return [];
      }
    });
  }

  /**
   * Reads the page of an index row, without placeholders. It may also leave out events that have none of `names` as their
   * service name or instance id. Returns `null` if the archive does not have the page.
   */
  pageOf({ firstRevision, lastRevision }: IndexRow, names: readonly string[], client?: string): Promise<Events | null> {
    const [selections, key] = [this.#selections, `${firstRevision} ${lastRevision} ${names[0]}`];
    const known = names.length === 1 && selections.get(key);
    if (known) return Promise.resolve(known.events);
    return this.#reads.run(client, async () => {
      let text = '';
      const page = await this.unlessDamaged(async () => {
        const value = await this.database?.get(keyOf(firstRevision));
        text = value ? unsealed(value).toString() : '';
        return value ? decodeEvents(text, names) : null;
      });
      if (page && (this.#rewritten.get(firstRevision) ?? lastRevision) >= lastRevision) {
        const events = page.filter(isKept);
        // The events can refer to the text of their page.
        if (names.length === 1) selections.set(key, { events, bytes: text.length + memoryOfEvents(events) });
        return events;
      }
      // The page may have been merged into another page, or have been split, since its index row was read.
      const events: RegistryEvent[] = [];
      for (let next = firstRevision; next <= lastRevision;) {
        const other = (await this.read(next))?.filter(({ revision }) => revision >= next);
        if (!other?.length) return null;
        events.push(...other.filter(isKept));
        next += other.length;
      }
      return events;
    });
  }

  async unlessDamaged(read: () => Promise<Events | null>): Promise<Events | null> {
    try {
      return await read();
    } catch (error) {
      this.logger.warn({ err: error }, 'a part of the stored history is damaged');
      return null;
    }
  }

  /** Returns consecutive events that include this revision, or `null` if the archive does not have the revision. */
  around(revision: number, client?: string): Promise<Events | null> {
    return this.#reads.run(client, () => this.read(revision));
  }

  /**
   * Returns the first revision of the damaged page, or of the missing pages, in which this revision lies. It is 0 if nothing
   * older can be read. Pages go missing if a power failure takes the end of one of LevelDB's logs, but not the next log.
   */
  startOfGap(revision: number, client?: string): Promise<number> {
    const range = { gte: keyOf(0), lte: keyOf(revision), reverse: true, limit: 1 };
    return this.#reads.run(client, async () => {
      const keys = this.database?.keys(range).all();
      const [key] = (await keys?.catch(() => undefined)) ?? [];
      if (key === undefined) return 0;
      const last = (await this.lastPage({ lte: key }).catch(() => null))?.at(-1);
      const start = Math.min(revision, last ? last.revision + 1 : Number(key) || 0);
      if (!this.#loggedGaps.has(start)) {
        this.#loggedGaps.add(start);
        this.logger.warn(
          { fromRevision: start },
          'the stored history has a gap: searches skip it until it is copied from a member that has these changes',
        );
      }
      return start;
    });
  }

  /**
   * Builds a page that ends with this revision, for another member. Returns `null` if the archive does not have the
   * revision.
   */
  async pageUpTo(revision: number, client: string): Promise<Events | null> {
    let events: Events = [];
    // Short pages are combined, because copying one short page per request would take hours.
    while (!fillsPage(events)) {
      const last = revision - events.length;
      const earlier = (await this.around(last, client))?.filter((event) => event.revision <= last) ?? [];
      if (earlier.length === 0) break;
      events = [...earlier, ...events];
    }
    // The events are split from the end, so that the returned page is full instead of a small remainder.
    const [page] = pagesOf(events.toReversed());
    return page ? [...page].reverse() : null;
  }

  /** Works like `around`, but does not wait in the queue. */
  async read(revision: number): Promise<Events | null> {
    if (revision <= this.startRevision || revision > this.lastRevision) return null;
    if (revision > this.storedRevision) {
      const position = revision - this.storedRevision - 1;
      const first = position - (position % eventsPerPage);
      return this.waiting.slice(first, first + eventsPerPage);
    }
    const isWanted = (page: Events) => (page[0]?.revision ?? 0) <= revision && revision <= (page.at(-1)?.revision ?? 0);
    const recent = this.#recentPages.find(isWanted);
    if (recent) return recent;
    const page = await this.unlessDamaged(() => this.lastPage({ lte: keyOf(revision) }));
    // The page is damaged, or was deleted meanwhile. A deleted page is before the archive's start, and is not copied.
    if (!page || !isWanted(page)) {
      // The damaged page ends just before the next key. A copy is requested by that last revision, while a watch
      // usually fails at the first revision of a page.
      const range = { gt: keyOf(revision), lte: keyOf(this.storedRevision), limit: 1 };
      const keys = this.database?.keys(range).all();
      const [next = this.storedRevision + 1] = (await keys?.catch(() => undefined)) ?? [];
      this.damagedRevision = Number(next) - 1 || revision;
      return null;
    }
    this.#recentPages.push(page);
    // Each cached page counts as at least a full page, so that the cache has few pages to search.
    const bytesOf = (events: Events = []) => Math.max(maxPageBytes, memoryOfEvents(events));
    this.#recentBytes += bytesOf(page);
    while (this.#recentBytes > this.#maxRecentBytes) this.#recentBytes -= bytesOf(this.#recentPages.shift());
    return page;
  }
}
