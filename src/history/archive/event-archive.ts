import type { Logger } from 'pino';
import { processBudget } from '../../base/runtime/memory-budget.ts';
import { OneAtATime } from '../../base/runtime/one-at-a-time.ts';
import { errorText } from '../../base/text/error-text.ts';
import type { RegistryEvent } from '../../model/machine.ts';
import { freeBytesIn } from '../../storage/free-space.ts';
import { type HistoryStart, memoryReplacedBy } from '../event-history.ts';
import { decodeIndexRow, type IndexRow } from '../event-index.ts';
import { decodeEvents } from '../event-page.ts';
import {
  clusterKey,
  clusterPuts,
  type Database,
  deleteBefore,
  deletionsOf,
  type Events,
  eventsPerPage,
  indexKeyOf,
  keyOf,
  maxPageBytes,
  memoryOfEvents,
  pagesOf,
  putsOf,
  sized,
  syncLogs,
  unsealed,
} from './archive-pages.ts';

const storeEveryMs = 1_000;
/** With less free space than this, nothing is written: after a failed write, LevelDB can refuse all later ones. */
export const reservedDiskBytes = 32 * 1024 ** 2;
/** Estimated heap of the events that wait for free disk space. */
const maxWaitingBytes = 16 * 1024 ** 2;
/** How often events that are too old are looked for, in rounds of storing. */
const deleteOldEvery = 60;
/** Copying ends at this share of the allowed size. Otherwise, it would bring back what was deleted to make room. */
const copiedShare = 0.8;
/** The second message is that for a table that was cut short. */
const damagedTable = /^Corruption|\.ldb: Invalid argument/;

export interface ArchiveLimits {
  readonly maxAgeMs: number;
  /** On disk. The archive never takes more than what is free, because a full disk stops the member. */
  readonly maxBytes: number;
  /** Estimated heap of the pages that were read last: after a restart, thousands of watches resume and read the same ones. */
  readonly recentBytes: number;
  /** Estimated heap of replaced and removed registrations that wait to be stored. */
  readonly replacedBytes: number;
  /** How long the member may wait for the archive. A disk that hangs must not stop it. */
  readonly mostFullMs: number;
  readonly freeBytes: (folder: string) => Promise<number>;
}

const defaultLimits: ArchiveLimits = {
  maxAgeMs: 30 * 24 * 3_600_000,
  maxBytes: 1024 ** 3,
  recentBytes: processBudget.archive,
  replacedBytes: processBudget.history,
  mostFullMs: 5_000,
  freeBytes: freeBytesIn,
};

/**
 * The events of the last weeks, in LevelDB. Everything in it comes from the log, so its loss costs nothing but the history: it
 * then begins anew, and `HistoryCopier` gets the earlier events from other members.
 */
export class EventArchive {
  readonly #openDatabase: () => Database;
  readonly #discardDatabase: (() => Promise<void>) | undefined;
  readonly #logger: Logger;
  readonly #limits: ArchiveLimits;
  #database: Database | null = null;
  /** Identity of the cluster that made the events. Earlier releases stored none. */
  #cluster: string | undefined;
  /** The archive has every event after this revision. */
  #startRevision = 0;
  #startMs = 0;
  /** Time of the last event. */
  #lastMs = 0;
  /** Last revision in the database. */
  #storedRevision = 0;
  /** The last pages in the database, while they are too short to fill one together. */
  #shortPages: Events[] = [];
  /** Events after the stored revision. */
  #waiting: RegistryEvent[] = [];
  /** Of the registrations that these events replaced or removed. The state has the others. */
  #replacedBytes = 0;
  #fullTimer: NodeJS.Timeout | undefined;
  /** All events in the database are outdated. They are deleted before the next ones are stored. */
  #isOutdated = false;
  /** Earlier events would not be kept. */
  #isComplete = false;
  /** A read did not find this revision, although it was stored. */
  #damagedRevision = 0;
  #timer: NodeJS.Timeout | null = null;
  #rounds = 0;
  #failure: string | null = null;
  #turn: Promise<void> = Promise.resolve();
  readonly #recentPages: Events[] = [];
  #recentBytes = 0;
  /** Most of those who wait find their page in memory then. */
  readonly #reads = new OneAtATime();

  /**
   * @param database is open when `open` is called
   * @param discard gives the next process an empty database
   */
  constructor(
    database: () => Database,
    logger: Logger,
    limits: Partial<ArchiveLimits> = {},
    discard?: () => Promise<void>,
  ) {
    this.#discardDatabase = discard;
    this.#openDatabase = database;
    this.#logger = logger;
    this.#limits = { ...defaultLimits, ...limits };
  }

  get startRevision(): number {
    return this.#startRevision;
  }

  /** When that revision was made, by the leader's clock. */
  get startMs(): number {
    return this.#startMs;
  }

  get lastRevision(): number {
    return this.#storedRevision + this.#waiting.length;
  }

  /** A damaged event, or the latest of the earlier ones. Other members may have it. `null` if none is wanted. */
  get missingRevision(): number | null {
    if (this.#database && this.#damagedRevision > this.#startRevision) return this.#damagedRevision;
    return this.#database && !this.#isComplete && this.#startRevision > 0 ? this.#startRevision : null;
  }

  /** Whether further events have to wait. A member that catches up makes them faster than they are stored. */
  get isFull(): boolean {
    return this.#database !== null && this.#replacedBytes > this.#limits.replacedBytes;
  }

  /** Why nothing is stored any more; `null` while all is well. */
  get failure(): string | null {
    return this.#failure;
  }

  async open(): Promise<void> {
    this.#database = this.#openDatabase();
    try {
      this.#cluster = (await this.#database.get(clusterKey))?.toString();
      const [first] = await this.#firstPage();
      const last = (await this.#lastPage())?.at(-1);
      if (!first || !last) return;
      this.#startRevision = first.revision - 1;
      this.#startMs = first.atMs;
      this.#storedRevision = last.revision;
      this.#lastMs = last.atMs;
    } catch (error) {
      this.#logger.warn({ err: error }, 'the stored history is damaged and begins anew');
      this.#isOutdated = true;
    }
  }

  /**
   * To be called with a state from which the next events follow. The archive begins anew there if it is from another cluster, or
   * misses events before the state.
   */
  continueFrom(start: HistoryStart): void {
    const cluster = String(start.foundingRevision ?? 0);
    // Earlier releases stored no identity, and founded clusters without one.
    const isOwn = this.#cluster === cluster && cluster !== '0';
    const isForeign = (this.#cluster ?? cluster) !== cluster || (!isOwn && start.revision < this.#startRevision);
    this.#cluster = cluster;
    if (isForeign || start.revision > this.lastRevision) this.#beginAnew(start);
  }

  #beginAnew({ revision, wallMs }: HistoryStart): void {
    if (this.lastRevision > this.#startRevision) {
      this.#logger.warn(
        'the stored history does not fit the state and begins anew: earlier changes are deleted, and copied from members that have them',
      );
    }
    this.#startRevision = revision;
    this.#startMs = wallMs;
    this.#lastMs = wallMs;
    this.#storedRevision = revision;
    this.#shortPages = [];
    this.#waiting = [];
    this.#replacedBytes = 0;
    this.#isOutdated = true;
    this.#isComplete = false;
    this.#recentPages.length = 0;
    this.#recentBytes = 0;
  }

  /** After a restart, events are applied again that the archive has. */
  add(event: RegistryEvent): void {
    // The log was replaced by an older copy than the archive, and continued with other events.
    if (event.revision === this.lastRevision && event.atMs !== this.#lastMs) {
      this.#beginAnew({ revision: event.revision, wallMs: event.atMs });
      // The other members may not have noticed it yet.
      this.#isComplete = true;
    }
    if (event.revision <= this.lastRevision || !this.#database) return;
    this.#waiting.push(event);
    this.#lastMs = event.atMs;
    this.#storeSoon();
    const wasFull = this.isFull;
    this.#replacedBytes += memoryReplacedBy(event);
    if (wasFull || !this.isFull) return;
    void this.store();
    clearTimeout(this.#fullTimer);
    this.#fullTimer = setTimeout(() => this.isFull && this.#dropWaiting(), this.#limits.mostFullMs).unref();
  }

  #storeSoon(): void {
    this.#timer ??= setTimeout(() => void this.store(), storeEveryMs).unref();
  }

  /** @param sync the events so far survive a power failure when it resolves */
  store({ sync = false } = {}): Promise<void> {
    if (this.#timer) clearTimeout(this.#timer);
    this.#timer = null;
    const { lastRevision } = this;
    return this.#inTurn(async (database) => {
      const allowedBytes = await this.#prepare(database);
      if (allowedBytes <= 0) return this.#limitWaiting();
      while (this.#storedRevision < lastRevision) {
        // The oldest ones may have been deleted.
        const short = this.#shortPages.filter(([event]) => (event?.revision ?? 0) > this.#startRevision);
        const earlier = short.flat();
        const events = this.#waiting.slice(0, eventsPerPage - earlier.length);
        const [first] = events;
        if (!first) return;
        // Otherwise, a quiet registry has a page for each change, and a search has to read them all.
        const joined = [...earlier, ...events];
        const isFilled = joined.length === eventsPerPage || memoryOfEvents(joined) > maxPageBytes;
        const pages = isFilled ? [...short.flatMap(deletionsOf), ...pagesOf(joined).flatMap(putsOf)] : putsOf(events);
        await database.batch([...pages, ...clusterPuts(this.#cluster)]);
        // Otherwise the archive begins anew, and these pages are deleted next.
        if (this.#waiting[0] !== first) return;
        this.#shortPages = isFilled ? [] : [...short, events];
        this.#waiting.splice(0, events.length);
        this.#storedRevision += events.length;
        for (const event of events) this.#replacedBytes -= memoryReplacedBy(event);
      }
      if (sync) await syncLogs(database);
      if (this.#rounds++ % deleteOldEvery === 0) await this.#deleteOld(database);
      // Each time: a busy registry can fill a small disk within a minute.
      await this.#limitSize(database, allowedBytes);
    });
  }

  /**
   * Stores a page from another member, if it ends with `missingRevision`.
   * @throws Error if the events are no page
   */
  prepend(events: Events): Promise<void> {
    const [first, last] = [events[0], events.at(-1)];
    const isInOrder = events.every(
      ({ revision, atMs }, at) => revision === (first?.revision ?? 0) + at && Number.isFinite(atMs),
    );
    if (!first || !last || first.revision < 1 || events.length > eventsPerPage || !isInOrder) {
      throw new Error('The events are no page of the history.');
    }
    const puts = pagesOf(events).flatMap(putsOf);
    // The archive can begin anew at any time.
    const fits = () => last.revision === this.missingRevision && !this.#isOutdated;
    return this.#inTurn(async (database) => {
      const allowedBytes = await this.#prepare(database);
      const sizeBytes = await this.#sizeOf(database);
      if (allowedBytes <= 0 || !fits()) return;
      if (last.revision > this.#startRevision) return this.#repair(database, events, last.revision);
      this.#isComplete = sizeBytes > copiedShare * this.#limits.maxBytes || last.atMs < this.#keptMs;
      // The disk can have more space later.
      if (this.#isComplete || sizeBytes > copiedShare * allowedBytes) return;
      await database.batch(puts);
      if (!fits()) return;
      this.#startRevision = first.revision - 1;
      this.#startMs = first.atMs;
    });
  }

  /** The copy can begin within an earlier page. Readers accept pages that overlap. */
  async #repair(database: Database, events: Events, revision: number): Promise<void> {
    // The read may have failed only once.
    if (!(await this.#read(revision))) {
      await database.batch([...events.flatMap((event) => deletionsOf([event])), ...pagesOf(events).flatMap(putsOf)]);
      this.#shortPages = [];
      // Finds out whether the damage continues.
      await this.#read(revision - events.length);
    }
    if (this.#damagedRevision === revision) this.#damagedRevision = 0;
  }

  /** Deletes outdated events, unless the disk is full. @returns the size that the archive may have */
  async #prepare(database: Database): Promise<number> {
    const freeBytes = (await this.#limits.freeBytes(sized(database).location)) - reservedDiskBytes;
    if (freeBytes > 0 && this.#isOutdated) {
      this.#isOutdated = false;
      await database.clear();
      // Otherwise, deleted events count in the size, and leave no room for a copy.
      await sized(database).compactRange('', keyOf(Number.MAX_SAFE_INTEGER));
    }
    return Math.min(this.#limits.maxBytes, freeBytes);
  }

  #sizeOf(database: Database): Promise<number> {
    return sized(database).approximateSize('', keyOf(this.#storedRevision));
  }

  /** Needs no message: the advice of the member says that its disk is almost full. */
  #limitWaiting(): void {
    if (this.isFull || memoryOfEvents(this.#waiting) > maxWaitingBytes) this.#dropWaiting();
  }

  #dropWaiting(): void {
    this.#beginAnew({ revision: this.lastRevision, wallMs: this.#lastMs });
  }

  /** One after the other. A failure ends the archive, and not the member. */
  #inTurn(work: (database: Database) => Promise<void>): Promise<void> {
    this.#turn = this.#turn.then(async () => {
      if (!this.#database) return;
      try {
        await work(this.#database);
      } catch (error) {
        this.#database = null;
        this.#failure = errorText(error);
        this.#logger.warn(
          { err: error },
          'the history cannot be stored; solve the problem and restart this member soon, or its history begins anew',
        );
        // LevelDB opens a database with a damaged table, and would fail again after each restart.
        if (damagedTable.test(this.#failure)) await this.#discardDatabase?.().catch(() => {});
      }
    });
    return this.#turn;
  }

  get #oldestTenth(): number {
    return this.#startRevision + Math.ceil((this.#storedRevision - this.#startRevision) / 10);
  }

  /** The clock of a leader can be wrong, and so can this one. */
  get #keptMs(): number {
    return Math.min(Date.now(), this.#lastMs) - this.#limits.maxAgeMs;
  }

  async #deleteOld(database: Database): Promise<void> {
    // When a machine starts, both clocks can be wrong: so not all is deleted at once.
    const [oldestTenth, keptMs] = [this.#oldestTenth, this.#keptMs];
    let first = await this.#firstPage();
    while (first[0] && first[0].revision <= oldestTenth && (first.at(-1)?.atMs ?? 0) < keptMs) {
      await database.batch(deletionsOf(first));
      first = await this.#firstPage();
    }
    this.#beginWith(first);
  }

  async #limitSize(database: Database, allowedBytes: number): Promise<void> {
    if ((await this.#sizeOf(database)) <= allowedBytes) return;
    // Pages that were deleted for their age still count.
    await deleteBefore(database, this.#startRevision);
    if ((await this.#sizeOf(database)) <= allowedBytes) return;
    // LevelDB frees the space when it compacts, so it is worth doing for more than a page.
    const [start, kept] = [this.#startRevision, this.#oldestTenth];
    await deleteBefore(database, kept);
    this.#beginWith(await this.#firstPage());
    if (this.#startRevision === start) return;
    // A tenth may not be enough, and a quiet registry has no other reason for the next round.
    this.#storeSoon();
    if (allowedBytes === this.#limits.maxBytes) return;
    this.#isComplete = false;
    this.#logger.warn(
      'deleted the oldest changes of the history: the disk has too little free space; free some, or lower history-max-bytes',
    );
  }

  #beginWith([first]: Events): void {
    // The newest page always stays.
    if (!first || this.#isOutdated || first.revision === this.#startRevision + 1) return;
    this.#startRevision = first.revision - 1;
    this.#startMs = first.atMs;
  }

  /** Deletes damaged pages before it. They are copied again like other earlier events. */
  async #firstPage(): Promise<Events> {
    // A damaged key need not be text.
    const asBytes = { keyEncoding: 'buffer' };
    for (;;) {
      const range = { ...asBytes, gte: Buffer.from(keyOf(0)), limit: 1 };
      const [found] = (await this.#database?.iterator(range).all()) ?? [];
      if (!found) return [];
      const page = await this.#unlessDamaged(async () => decodeEvents(unsealed(found[1]).toString()));
      // The checksum does not cover the key, and pages are deleted by the key that they should have.
      if (page && found[0].toString() === keyOf(page[0]?.revision ?? 0)) return page;
      await this.#database?.del(found[0], asBytes);
      this.#isComplete = false;
    }
  }

  async #lastPage(range: { lte?: string } = {}): Promise<Events | null> {
    const [found] = (await this.#database?.iterator({ ...range, gte: keyOf(0), reverse: true, limit: 1 }).all()) ?? [];
    return found ? decodeEvents(unsealed(found[1]).toString()) : null;
  }

  /** Rows of the index for pages that begin before a revision, latest first. Where rows are missing, use `around`. */
  index(before: number, limit: number, client?: string): Promise<readonly IndexRow[]> {
    const range = { gte: indexKeyOf(0), lt: indexKeyOf(before), reverse: true, limit, highWaterMarkBytes: 1024 ** 2 };
    return this.#reads.run(client, async () => {
      // Outdated events can have the same revisions, until they are deleted.
      const lastRevision = this.#storedRevision;
      const isCurrent = (row: IndexRow) => row.firstRevision > this.#startRevision && row.lastRevision <= lastRevision;
      try {
        const found = (await this.#database?.iterator(range).all()) ?? [];
        return found.map(([key, value]) => decodeIndexRow(Number(key.slice(1)), unsealed(value))).filter(isCurrent);
      } catch (error) {
        this.#logger.warn({ err: error }, 'the index of the stored history is damaged: searches take longer');
        return [];
      }
    });
  }

  /** The events of a page that may have one of these names or ids. `null` if the archive does not have it. */
  pageOf({ firstRevision, lastRevision }: IndexRow, names: readonly string[], client?: string): Promise<Events | null> {
    return this.#reads.run(client, async () => {
      const page = await this.#unlessDamaged(async () => {
        const value = await this.#database?.get(keyOf(firstRevision));
        return value ? decodeEvents(unsealed(value).toString(), names) : null;
      });
      if (page) return page;
      // Another page can have replaced it since the row was read.
      const other = await this.#read(lastRevision);
      const hasAll = other?.some(({ revision }) => revision === firstRevision);
      return other && hasAll ? other.filter(({ revision }) => revision >= firstRevision) : null;
    });
  }

  async #unlessDamaged(read: () => Promise<Events | null>): Promise<Events | null> {
    try {
      return await read();
    } catch (error) {
      this.#logger.warn({ err: error }, 'a part of the stored history is damaged');
      return null;
    }
  }

  /** Some events in order, of which one has this revision. `null` if the archive does not have it. */
  around(revision: number, client?: string): Promise<Events | null> {
    return this.#reads.run(client, () => this.#read(revision));
  }

  /** For another member: a page that ends with this revision. `null` if the archive does not have it. */
  async pageUpTo(revision: number, client: string): Promise<Events | null> {
    let events: Events = [];
    // Pages can be short. One of those per request would take hours.
    while (events.length < eventsPerPage && memoryOfEvents(events) < maxPageBytes) {
      const last = revision - events.length;
      const earlier = (await this.around(last, client))?.filter((event) => event.revision <= last) ?? [];
      if (earlier.length === 0) break;
      events = [...earlier, ...events];
    }
    // Divided from the end: otherwise, the last page is what remains, often a single event.
    const [page] = pagesOf(events.slice(-eventsPerPage).reverse());
    return page ? [...page].reverse() : null;
  }

  async #read(revision: number): Promise<Events | null> {
    if (revision <= this.#startRevision || revision > this.lastRevision) return null;
    if (revision > this.#storedRevision) return this.#waiting.slice();
    const isWanted = (page: Events) => (page[0]?.revision ?? 0) <= revision && revision <= (page.at(-1)?.revision ?? 0);
    const recent = this.#recentPages.find(isWanted);
    if (recent) return recent;
    const page = await this.#unlessDamaged(() => this.#lastPage({ lte: keyOf(revision) }));
    // It is damaged, or was deleted meanwhile. In the second case, it is before the start and is not copied.
    if (!page || !isWanted(page)) {
      // A copy ends with this revision, and a watch finds the first event of a page.
      const range = { gt: keyOf(revision), lte: keyOf(this.#storedRevision), limit: 1 };
      const keys = this.#database?.keys(range).all();
      const [next = this.#storedRevision + 1] = (await keys?.catch(() => undefined)) ?? [];
      this.#damagedRevision = Number(next) - 1 || revision;
      return null;
    }
    this.#recentPages.push(page);
    // At least that of a full page, so that there are few to search.
    const bytesOf = (events: Events = []) => Math.max(maxPageBytes, memoryOfEvents(events));
    this.#recentBytes += bytesOf(page);
    while (this.#recentBytes > this.#limits.recentBytes) this.#recentBytes -= bytesOf(this.#recentPages.shift());
    return page;
  }

  async close(): Promise<void> {
    await this.store();
    this.#database = null;
  }
}
