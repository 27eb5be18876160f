import type { Logger } from 'pino';
import { errorText } from '../../../shared/base/text/error-text.ts';
import { type Change, StatusRun } from '../../../state/registry/catalog/status-runs.ts';
import { type HistoryStart, memoryReplacedBy } from '../event-history.ts';
import { decodeEvents } from '../event-page.ts';
import { MassRestarts, omittedInMemoryMs } from '../mass-restarts.ts';
import { isOmitted } from '../omitted-events.ts';
import { type ArchiveLimits, allowedSize, defaultLimits, minFreeBytes } from './archive-limits.ts';
import {
  clusterKey,
  clusterPuts,
  type Database,
  deleteBefore,
  deletionsOf,
  type Events,
  eventsPerPage,
  fillsPage,
  keyOf,
  memoryOfEvents,
  pagesOf,
  placesIn,
  placesPerPage,
  putsOf,
  readRestarts,
  restartsPut,
  sized,
  unsealed,
} from './archive-pages.ts';
import { ArchiveReader } from './archive-reader.ts';
import { writeOwed } from './owed-events.ts';
import { WaitingEvents } from './waiting-events.ts';

const storeEveryMs = 1_000;
/** The limit for the estimated heap of the events that wait for free disk space. */
const maxWaitingBytes = 16 * 1024 ** 2;
/** The estimated heap of a waiting change of status, with the version of the instance that only the event keeps alive. */
const bytesPerStatusEvent = 300;
/** Changes of status beyond this number are stored without delay. */
const maxWaitingStatusEvents = 200_000;
/** A busy member stores this share of `statusEventsPerRound`. */
const shareWhileBusy = 1 / 10;
/** Expired events are deleted once in this many rounds of storing. */
const deleteOldEvery = 60;
/**
 * Copying from other members stops at this share of the size limit. Otherwise it would bring back events that were
 * deleted to make room.
 */
const copiedShare = 0.8;
/** Matches LevelDB's errors for a damaged table. It reports "Invalid argument" for a truncated table. */
const damagedTable = /^Corruption|\.ldb: Invalid argument/;

/**
 * Stores the events of the last weeks in LevelDB. They are all derived from the log, so losing the archive loses only
 * the history: the archive then starts empty, and `HistoryCopier` fetches the earlier events from other members.
 */
export class EventArchive extends ArchiveReader {
  readonly #openDatabase: () => Database;
  readonly #discardDatabase: (() => Promise<void>) | undefined;
  readonly #limits: ArchiveLimits;
  /** Identity of the cluster that made the events. Earlier releases stored none. */
  #cluster: string | undefined;
  /** Time of the last event. */
  #lastMs = 0;
  /** The newest stored pages. They are merged into one page once they have enough events to fill it. */
  #shortPages: Events[] = [];
  #restarts: MassRestarts;
  #cancelForgetting: (() => void) | undefined;
  /**
   * The estimated heap of the registrations that the waiting events replaced or removed. The state holds the others
   * anyway.
   */
  #replacedBytes = 0;
  #cancelDropping: (() => void) | undefined;
  /** Whether all events in the database are outdated. If so, they are deleted before the next events are stored. */
  #isOutdated = false;
  /** Whether copying earlier events from other members is pointless, because they would not be kept. */
  #isComplete = false;
  /** This field is set while the next round of storing is planned. */
  #cancelRound: (() => void) | null = null;
  #rounds = 0;
  #failure: string | null = null;
  #queue: Promise<void> = Promise.resolve();

  /**
   * @param database returns the database, which must be open when `open` is called
   * @param discard makes the next process start with an empty database
   */
  constructor(
    database: () => Database,
    logger: Logger,
    limits: Partial<ArchiveLimits> = {},
    discard?: () => Promise<void>,
  ) {
    super(logger, limits.recentBytes ?? defaultLimits.recentBytes);
    this.#discardDatabase = discard;
    this.#openDatabase = database;
    this.#limits = { ...defaultLimits, ...limits };
    this.#restarts = new MassRestarts(this.#limits.omittedBytes);
  }

  /**
   * The revision to fetch from other members: a damaged event, or else the last event before the archive's start. It is
   * `null` if nothing is needed.
   */
  get missingRevision(): number | null {
    if (this.database && this.damagedRevision > this.startRevision) return this.damagedRevision;
    return this.database && !this.#isComplete && this.startRevision > 0 ? this.startRevision : null;
  }

  /**
   * Whether the member must pause applying entries. A member that catches up creates events faster than they are
   * stored.
   */
  get isFull(): boolean {
    return this.database !== null && this.#replacedBytes > this.#limits.replacedBytes;
  }

  /** The error that stopped the archive from storing events; `null` while it works. */
  get failure(): string | null {
    return this.#failure;
  }

  async open(): Promise<void> {
    const database = this.attach(this.#openDatabase());
    try {
      this.#cluster = (await database.get(clusterKey))?.toString();
      this.#restarts = new MassRestarts(this.#limits.omittedBytes, await readRestarts(database));
      // The instances of a stored restart may still return, and their changes are then omitted too.
      if (this.#restarts.stored().departures.length > 0) this.#forgetOmittedLater();
      const [first] = await this.#firstPage();
      const last = (await this.lastPage())?.at(-1);
      if (!first || !last) return;
      this.startRevision = first.revision - 1;
      this.startMs = first.atMs;
      this.storedRevision = last.revision;
      this.#lastMs = last.atMs;
    } catch (error) {
      this.logger.warn({ err: error }, 'the stored history is damaged and begins anew');
      this.#isOutdated = true;
    }
  }

  /**
   * Tells the archive from which state the next events follow. The archive is emptied and restarts there if it belongs
   * to another cluster, or lacks events before that state.
   */
  continueFrom(start: HistoryStart): void {
    const cluster = String(start.foundingRevision ?? 0);
    // Earlier releases stored no identity, and founded clusters without one.
    const isOwn = this.#cluster === cluster && cluster !== '0';
    const isForeign = (this.#cluster ?? cluster) !== cluster || (!isOwn && start.revision < this.startRevision);
    this.#cluster = cluster;
    if (isForeign || start.revision > this.lastRevision) this.#beginAgain(start);
  }

  #beginAgain({ revision, wallMs }: HistoryStart): void {
    if (this.lastRevision > this.startRevision) {
      this.logger.warn(
        'the stored history does not fit the state and begins anew: earlier changes are deleted, and copied from members that have them',
      );
    }
    this.startRevision = revision;
    this.startMs = wallMs;
    this.#lastMs = wallMs;
    this.storedRevision = revision;
    this.#shortPages = [];
    this.waiting = new WaitingEvents();
    this.#restarts = new MassRestarts(this.#limits.omittedBytes);
    this.#replacedBytes = 0;
    this.#isOutdated = true;
    this.#isComplete = false;
    this.forgetRecentPages();
  }

  /** Call this before the changes of a mass restart, with the revision before them and with their time. */
  beginMassRestart(revision: number, atMs: number): void {
    this.#restarts.begin(revision, atMs);
    this.#forgetOmittedLater();
  }

  #forgetOmittedLater(): void {
    this.#cancelForgetting?.();
    this.#cancelForgetting = this.#limits.clock.after(omittedInMemoryMs, () => this.#restarts.forgetChanges());
  }

  /** Queues a change for storing. Known revisions are skipped, because a restart applies stored events again. */
  add(change: Change): void {
    const isRun = change instanceof StatusRun;
    const first = isRun ? change.firstRevision : change.revision;
    const last = isRun ? change.lastRevision : first;
    // The same revision with another time means that the log was replaced by an older copy, and then got other events.
    if (first <= this.lastRevision && this.lastRevision <= last && change.atMs !== this.#lastMs) {
      this.#beginAgain({ revision: this.lastRevision, wallMs: change.atMs });
      // Nothing is copied from other members, whose archives may still have the old events.
      this.#isComplete = true;
    }
    if (!this.database) return;
    this.#restarts.take(change);
    if (this.#restarts.owed.size > 0) this.#storeSoon();
    if (last <= this.lastRevision) return;
    this.waiting.push(change, Math.max(first, this.lastRevision + 1), last);
    this.#lastMs = change.atMs;
    this.#storeSoon();
    if (!isRun) this.#countReplaced(memoryReplacedBy(change));
  }

  #countReplaced(bytes: number): void {
    const wasFull = this.isFull;
    this.#replacedBytes += bytes;
    if (wasFull || !this.isFull) return;
    void this.store();
    const { clock, maxFullMs } = this.#limits;
    this.#cancelDropping?.();
    this.#cancelDropping = clock.after(maxFullMs, () => this.isFull && this.#dropWaiting());
  }

  #storeSoon(): void {
    this.#cancelRound ??= this.#limits.clock.after(storeEveryMs, () => void this.store({ count: this.#dueCount() }));
  }

  #cancelPlannedRound(): void {
    this.#cancelRound?.();
    this.#cancelRound = null;
  }

  /**
   * Returns how many of the waiting events the next round stores. After a restart of the cluster, each instance changes
   * its status twice. Storing all of these events at once would take a third of the CPU time while the first heartbeats
   * wait for it, so they are spread over several rounds. Nothing is at risk meanwhile, because the log has the events.
   */
  #dueCount(): number {
    const { statusEventsPerRound, replacedBytes, isBusy } = this.#limits;
    const maxWaiting = Math.min(maxWaitingStatusEvents, replacedBytes / bytesPerStatusEvent);
    const usual = isBusy() ? shareWhileBusy * statusEventsPerRound : statusEventsPerRound;
    return this.waiting.countWithStatuses(Math.max(usual, this.waiting.length - maxWaiting), this.#restarts);
  }

  /**
   * Restarts the wait until the next write. A starting member calls this while it applies entries, so that it serves its clients
   * before it stores their events. A snapshot or a full archive still causes a write at once.
   */
  postpone(): void {
    if (!this.#cancelRound) return;
    this.#cancelPlannedRound();
    this.#storeSoon();
  }

  /**
   * Writes the waiting events.
   * @param sync if true, all events so far survive a power failure once the promise resolves
   * @param count how many of the events to write; the others follow in a later round
   */
  store({ sync = false, count = this.waiting.length } = {}): Promise<void> {
    return sync && this.#restarts.owed.size > 0 ? this.#storeWithAllOwed(count) : this.#storeRound(sync, count);
  }

  /** The log is about to lose the entries that show which events are owed. New events are stored between the steps. */
  async #storeWithAllOwed(count: number): Promise<void> {
    await this.#storeRound(false, count);
    const revisions = this.#owedRevisions();
    for (let left = Number.POSITIVE_INFINITY; revisions.length > 0 && revisions.length < left;) {
      left = revisions.length;
      await this.#enqueue(async (database) => {
        if ((await this.#prepare(database)) > 0) await this.#writeOwed(database, revisions);
      });
    }
    await this.#storeRound(true, 0);
  }

  #storeRound(sync: boolean, count: number): Promise<void> {
    this.#cancelPlannedRound();
    const lastRevision = this.storedRevision + count;
    if (count < this.waiting.length) this.#storeSoon();
    return this.#enqueue(async (database) => {
      const allowedBytes = await this.#prepare(database);
      if (allowedBytes <= 0) return this.#limitWaiting();
      while (this.storedRevision < lastRevision) if (!(await this.#storePage(database))) return;
      await this.#writeOwed(database, this.#owedRevisions());
      if (this.#restarts.owed.size > 0) this.#storeSoon();
      if (sync) await this.#limits.sync(database);
      if (this.#rounds++ % deleteOldEvery === 0) await this.#deleteOld(database);
      // The size is checked in every round, because a busy registry can fill a small disk within a minute.
      await this.#limitSize(database, allowedBytes);
    });
  }

  /** Writes the first waiting events. @returns false if the archive was reset meanwhile */
  async #storePage(database: Database): Promise<boolean> {
    const waiting = this.waiting;
    // The oldest short pages may have been deleted to limit the archive's age or size.
    const short = this.#shortPages.filter(([event]) => (event?.revision ?? 0) > this.startRevision);
    const earlier = short.flat();
    const events = waiting.forPage(placesPerPage - placesIn(earlier), this.#restarts);
    if (events.length === 0) return false;
    // Short pages are merged. Otherwise a quiet registry would have a page for each change, and searches would be slow.
    const joined = [...earlier, ...events];
    const isFilled = fillsPage(joined);
    const pages = isFilled ? [...short.flatMap(deletionsOf), ...pagesOf(joined).flatMap(putsOf)] : putsOf(events);
    const restarts = events.some(isOmitted) ? [restartsPut(this.#restarts.stored())] : [];
    await database.batch([...pages, ...restarts, ...clusterPuts(this.#cluster)]);
    // The archive was reset during the write, so the pages just written are deleted next.
    if (this.waiting !== waiting) return false;
    this.#shortPages = isFilled ? [] : [...short, events];
    waiting.remove(events.length);
    this.storedRevision += events.length;
    for (const event of events) this.#replacedBytes -= memoryReplacedBy(event);
    return true;
  }

  /** Returns the owed revisions that have a stored page, in descending order. */
  #owedRevisions(): number[] {
    return [...this.#restarts.owed.keys()].filter((revision) => revision <= this.storedRevision).sort((a, b) => b - a);
  }

  async #writeOwed(database: Database, revisions: number[]): Promise<void> {
    if (revisions.length === 0) return;
    // Merging the short pages would write their placeholders again.
    if (this.#shortPages.some((page) => page.some(isOmitted))) this.#shortPages = [];
    await writeOwed(database, this, this.#restarts.owed, revisions);
  }

  /**
   * Stores a page from another member, if it ends with `missingRevision`.
   * @throws Error if the events do not form a valid page
   */
  prepend(events: Events): Promise<void> {
    const [first, last] = [events[0], events.at(-1)];
    const isInOrder = events.every(
      ({ revision, atMs }, at) => revision === (first?.revision ?? 0) + at && Number.isFinite(atMs),
    );
    if (!first || !last || first.revision < 1 || placesIn(events) > placesPerPage || !isInOrder) {
      throw new Error('The events do not form a valid page of the history.');
    }
    const puts = pagesOf(events).flatMap(putsOf);
    // This is checked again after each wait, because the archive can be reset at any time.
    const fits = () => last.revision === this.missingRevision && !this.#isOutdated;
    return this.#enqueue(async (database) => {
      const allowedBytes = await this.#prepare(database);
      const sizeBytes = await this.#sizeOf(database);
      if (allowedBytes <= 0 || !fits()) return;
      if (last.revision > this.startRevision) return this.#repair(database, events, last.revision);
      this.#isComplete = sizeBytes > copiedShare * this.#limits.maxBytes || last.atMs < this.#keptMs;
      // A lack of disk space does not end the copying for good, because the disk can have more space later.
      if (this.#isComplete || sizeBytes > copiedShare * allowedBytes) return;
      await database.batch(puts);
      if (!fits()) return;
      this.startRevision = first.revision - 1;
      this.startMs = first.atMs;
    });
  }

  /** Replaces a damaged page by another member's copy. The copy may overlap an earlier page, which readers accept. */
  async #repair(database: Database, events: Events, revision: number): Promise<void> {
    // The page is read again first, because the earlier failure may have been transient.
    if (!(await this.read(revision))) {
      const deletions = events.flatMap((event) => deletionsOf([event]));
      await database.batch([...deletions, ...pagesOf(events).flatMap(putsOf)]);
      this.#shortPages = [];
      // Reading the previous page finds out whether it is damaged too.
      await this.read(revision - events.length);
    }
    if (this.damagedRevision === revision) this.damagedRevision = 0;
  }

  /** Deletes outdated events, unless the disk is full. @returns the size that the archive may have */
  async #prepare(database: Database): Promise<number> {
    const freeBytes = await this.#limits.freeBytes(sized(database).location);
    if (freeBytes > minFreeBytes && this.#isOutdated) {
      this.#isOutdated = false;
      await database.clear();
      // Otherwise, deleted events count in the size, and leave no room for a copy.
      await sized(database).compactRange('', keyOf(Number.MAX_SAFE_INTEGER));
    }
    return allowedSize(this.#limits, await this.#sizeOf(database), freeBytes);
  }

  #sizeOf(database: Database): Promise<number> {
    return sized(database).approximateSize('', keyOf(this.storedRevision));
  }

  /**
   * Drops the waiting events if they take too much memory while the disk is full. The member's status already warns of
   * the disk.
   */
  #limitWaiting(): void {
    if (this.isFull || memoryOfEvents(this.waiting.slice()) > maxWaitingBytes) this.#dropWaiting();
  }

  /** Gives up the stored history and begins a new one, so that a full or hanging disk cannot stop the member. */
  #dropWaiting(): void {
    this.#beginAgain({ revision: this.lastRevision, wallMs: this.#lastMs });
  }

  /** Runs changes of the database one at a time. A failure disables the archive, but does not stop the member. */
  #enqueue(work: (database: Database) => Promise<void>): Promise<void> {
    this.#queue = this.#queue.then(async () => {
      if (!this.database) return;
      try {
        await work(this.database);
      } catch (error) {
        this.detach();
        this.#failure = errorText(error);
        this.logger.warn(
          { err: error },
          'the history cannot be stored; solve the problem and restart this member soon, or its history begins anew',
        );
        // A database with a damaged table is discarded. LevelDB would open it, and fail again after each restart.
        if (damagedTable.test(this.#failure)) await this.#discardDatabase?.().catch(() => {});
      }
    });
    return this.#queue;
  }

  get #oldestTenth(): number {
    return this.startRevision + Math.ceil((this.storedRevision - this.startRevision) / 10);
  }

  /**
   * The time before which events expire. It uses the earlier of this member's and the leader's clock, as either can be
   * wrong.
   */
  get #keptMs(): number {
    return Math.min(this.#limits.clock.wallMs(), this.#lastMs) - this.#limits.maxAgeMs;
  }

  async #deleteOld(database: Database): Promise<void> {
    // At most a tenth is deleted in one round, because both clocks can be wrong when a machine starts.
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
    // Pages that were deleted for their age still take space until they are compacted.
    await deleteBefore(database, this.startRevision);
    if ((await this.#sizeOf(database)) <= allowedBytes) return;
    // A tenth of the events is deleted at once, because LevelDB frees space only in a costly compaction.
    const [start, kept] = [this.startRevision, this.#oldestTenth];
    await deleteBefore(database, kept);
    this.#beginWith(await this.#firstPage());
    if (this.startRevision === start) return;
    // Another round is scheduled: a tenth may not be enough, and a quiet registry has no events that would start one.
    this.#storeSoon();
    if (allowedBytes === this.#limits.maxBytes) return;
    this.#isComplete = false;
    this.logger.warn(
      'deleted the oldest changes of the history: the disk has too little free space; free some, or lower history-max-bytes',
    );
  }

  #beginWith([first]: Events): void {
    // The start stays as it is if no page is left, the pages are outdated, or the first page has not changed.
    if (!first || this.#isOutdated || first.revision === this.startRevision + 1) return;
    this.startRevision = first.revision - 1;
    this.startMs = first.atMs;
  }

  /**
   * Returns the oldest intact page, and deletes damaged pages before it. Their events are copied again from other
   * members.
   */
  async #firstPage(): Promise<Events> {
    // Keys are read as bytes, because a damaged key may not be valid text.
    const asBytes = { keyEncoding: 'buffer' };
    for (;;) {
      const range = { ...asBytes, gte: Buffer.from(keyOf(0)), limit: 1 };
      const [found] = (await this.database?.iterator(range).all()) ?? [];
      if (!found) return [];
      const page = await this.unlessDamaged(async () => decodeEvents(unsealed(found[1]).toString()));
      // The key is verified too: the checksum does not cover it, and a page under a wrong key could never be deleted.
      if (page && found[0].toString() === keyOf(page[0]?.revision ?? 0)) return page;
      await this.database?.del(found[0], asBytes);
      this.#isComplete = false;
    }
  }

  /**
   * Works like `around`, but has the events that the disk omits, as long as they are in memory. It returns at most
   * `eventsPerPage` events.
   */
  async forWatch(revision: number, client?: string): Promise<Events | null> {
    const page = await this.around(revision, client);
    if (!page?.some(isOmitted)) return page;
    const first = revision - (page[0]?.revision ?? 0);
    const real = page.slice(first, first + eventsPerPage);
    return real.map((event) => (isOmitted(event) ? (this.#restarts.eventOf(event.revision) ?? event) : event));
  }

  async close(): Promise<void> {
    await this.store();
    this.#cancelForgetting?.();
    this.detach();
  }
}
