import type { Requester, Scheduler } from '../../../shared/base/runtime/scheduler.ts';
import { type Sliced, slice } from '../../../shared/base/slices.ts';
import type { RegistryEvent } from '../../../shared/replicated/machine.ts';
import { serviceOf } from '../../../state/registry/catalog/packed-events.ts';
import { type IndexRow, IndexSearch } from '../../history/event-index.ts';
import type { History } from '../../history/history.ts';
import { isLocalEvent, type LocalEvents } from '../../history/local-events.ts';

type Events = readonly RegistryEvent[];

/** One read of the archive's index returns this many rows, which cover up to 100 events each. */
const rowsPerRead = 400;

/** The most reads of the index for one explanation. They cover up to four million events. */
const maxIndexReads = 100;

/** Reading a page costs 1, and decoding this many of its events costs 1 more. */
const eventsPerCost = 15;

/** The cost of a page that still waits in memory to be stored. */
const waitingPageCost = 1 / 32;

const eventsPerBatch = 250;

/** Limits the reads from the archive. The unit is the read of one page. Several walks can share one budget. */
export interface ReadBudget {
  left: number;
}

export interface EventBatch {
  readonly events: Events;
  /** The number of events that the batch omits. */
  readonly skipped?: number;
  /** It is set at the end of a stretch of the history: the walk has returned all events as far as this time. */
  readonly reachedMs?: number | undefined;
}

export interface Walk {
  /** Selects the events of one service. Without it, the walk returns all events. */
  readonly service?: string | undefined;
  /** Allows a walk through all services to omit the events in memory that fail this test. */
  readonly isNeeded?: (revision: number, history: LocalEvents) => boolean;
  /** The first revision to read. */
  readonly from: number;
  /** 1 reads towards the present, and -1 reads into the past. */
  readonly direction: 1 | -1;
  /** The walk can end once it has passed this time. */
  readonly limitMs?: number | undefined;
  readonly budget: ReadBudget;
}

/** The state of a walk between its steps. */
interface Progress extends Walk {
  readonly search: IndexSearch;
  readonly isPast: (atMs: number | undefined) => boolean;
  /** The next revision to read. */
  position: number;
  /** The rows of the index that the walk follows, and the position of the next one among them. */
  rows: readonly IndexRow[];
  next: number;
  /** The number of pages without a row that the walk has read. */
  steps: number;
}

interface RecentEvents {
  /** `lastMs` is the time of the last event of a batch, even if that event was omitted. */
  readonly batches: readonly (EventBatch & { readonly lastMs: number | undefined })[];
  /** The walk continues with this revision. */
  readonly end: number;
}

/** A step returns the result of its walk, or `undefined` if the walk goes on. */
type Step = AsyncGenerator<EventBatch, boolean | undefined>;

/**
 * Reads the local events for one explanation from memory and from the archive, up to the revision at which it was created.
 * It keeps the rows of the index that it has read, because an explanation looks at several services in the same period.
 */
export class EventReader {
  readonly lastRevision: number;
  readonly #recent: LocalEvents;
  readonly #archive: History['archive'];
  readonly #scheduler: Scheduler;
  readonly #requester: Requester;
  /** Each list has the rows of consecutive pages, latest first. */
  readonly #rows: (readonly IndexRow[])[] = [];
  #indexReads = 0;
  /** The index has no row after this revision. It is infinite until a read of the index has shown that. */
  #indexedRevision = Number.POSITIVE_INFINITY;

  constructor(history: History, scheduler: Scheduler, requester: Requester) {
    this.#recent = history.recent;
    this.#archive = history.archive;
    this.#scheduler = scheduler;
    this.#requester = requester;
    this.lastRevision = history.recent.lastRevision;
  }

  /** The history has every event after this revision and time. */
  get start(): { readonly startRevision: number; readonly startMs: number } {
    return this.#archive && this.#archive.startRevision < this.#recent.startRevision ? this.#archive : this.#recent;
  }

  async run<T>(work: Sliced<T>): Promise<T> {
    await this.#scheduler.whenFree(this.#requester);
    return this.#scheduler.inSlices(work, this.#requester);
  }

  /** Finds the last revision up to a time by bisection. If a leader's clock went back, it finds one of several. */
  async revisionAt(atMs: number): Promise<number> {
    let [low, high] = [this.start.startRevision, this.lastRevision];
    if (atMs >= this.#recent.startMs) low = Math.min(high, this.#recent.startRevision);
    let page: Events = [];
    while (low < high) {
      const middle = low + Math.ceil((high - low) / 2);
      const isWanted = ({ revision }: RegistryEvent) => revision === middle;
      const isRecent = middle > this.#recent.startRevision;
      if (!isRecent && !page.some(isWanted)) page = (await this.#archive?.around(middle, this.#requester.client)) ?? [];
      const middleMs = isRecent ? this.#recent.timeOf(middle) : (page.find(isWanted)?.atMs ?? 0);
      if (middleMs <= atMs) low = middle;
      else high = middle - 1;
    }
    return low;
  }

  /**
   * Yields batches of events in the order of the walk.
   * @returns whether the walk reached its limit or the end of the history, and did not run out of its budget
   */
  async *walk(walk: Walk): AsyncGenerator<EventBatch, boolean> {
    const { direction, limitMs = direction * Number.POSITIVE_INFINITY, service } = walk;
    const search = new IndexSearch({ services: service === undefined ? [] : [service] });
    const isPast = (atMs: number | undefined) => atMs !== undefined && (atMs - limitMs) * direction > 0;
    const progress: Progress = { ...walk, search, isPast, position: walk.from, rows: [], next: 0, steps: 0 };
    while (progress.position > this.start.startRevision && progress.position <= this.lastRevision) {
      const isRecent = progress.position > this.#recent.startRevision;
      const isComplete = yield* isRecent ? this.#stepInMemory(progress) : this.#stepInArchive(progress);
      if (isComplete !== undefined) return isComplete;
    }
    return true;
  }

  /** Returns the events of a walk. The walk ends early when it has passed `maxEvents`. */
  async read(walk: Walk, maxEvents = Infinity): Promise<{ events: Events; isComplete: boolean }> {
    const [batches, events] = [this.walk(walk), [] as RegistryEvent[]];
    let step = await batches.next();
    for (let skipped = 0; !step.done && events.length + skipped < maxEvents; step = await batches.next()) {
      events.push(...step.value.events);
      skipped += step.value.skipped ?? 0;
    }
    return { events, isComplete: step.value === true };
  }

  async *#stepInMemory(progress: Progress): Step {
    const { service, direction, isPast } = progress;
    const reading = service === undefined ? this.#scanningRecent(progress) : this.#readingRecent(service, progress);
    const { batches, end } = await this.run(reading);
    for (const batch of batches) {
      yield batch;
      if (isPast(batch.lastMs)) return true;
    }
    progress.position = end;
    if (direction > 0 || end > this.#recent.startRevision || end <= this.start.startRevision) return undefined;
    if (isPast(this.#recent.startMs)) return true;
    yield { events: [], reachedMs: this.#recent.startMs };
    return undefined;
  }

  /** Reads one page, or skips it if the index shows that it has no event of the service. */
  async *#stepInArchive(progress: Progress): Step {
    if (progress.direction < 0) skipOtherPages(progress);
    const { service, position, direction, budget, search, isPast } = progress;
    if (budget.left <= 0 || this.#indexReads > maxIndexReads) return false;
    if (!covers(progress.rows[progress.next], position)) {
      if (progress.rows.length > 0) yield { events: [], reachedMs: progress.rows[progress.next - 1]?.firstMs };
      [progress.rows, progress.next] = [await this.#rowsFrom(position, direction), 0];
      if (progress.rows.length > 0 || ++progress.steps % 16 === 0) await this.#scheduler.next(this.#requester);
    }
    const row = progress.rows[progress.next++];
    const page = row && !search.mayMatch(row) ? [] : await this.#readPage(row, position, search.names, budget);
    if (!page) return false;
    const isWanted = (event: RegistryEvent) => (!service || serviceOf(event) === service) && isLocalEvent(event);
    const events = page.filter((each) => isWanted(each) && this.#isInRange(each, position, direction));
    if (events.length > 0) yield { events: direction > 0 ? events : events.reverse() };
    if (isPast(row?.firstMs ?? page[0]?.atMs)) return true;
    const [first, last] = row ? [row.firstRevision, row.lastRevision] : [page[0]?.revision, page.at(-1)?.revision];
    progress.position = ((direction > 0 ? last : first) ?? position) + direction;
    return undefined;
  }

  /** Returns whether an event belongs to the rest of a walk. */
  #isInRange({ revision }: RegistryEvent, position: number, direction: number): boolean {
    return (revision - position) * direction >= 0 && revision <= this.lastRevision;
  }

  async #readPage(row: IndexRow | undefined, revision: number, names: readonly string[], budget: ReadBudget) {
    const { client, check } = this.#requester;
    const page = await (row ? this.#archive?.pageOf(row, names, client) : this.#archive?.around(revision, client));
    check?.();
    budget.left -= revision > this.#indexedRevision ? waitingPageCost : 1 + (page?.length ?? 0) / eventsPerCost;
    return page;
  }

  /** Reads the next batch of the events of all services. */
  *#scanningRecent({ position, direction, isNeeded }: Progress): Sliced<RecentEvents> {
    const recent = this.#recent;
    const events: RegistryEvent[] = [];
    let [end, last, skipped] = [position, 0, 0];
    for (; end <= this.lastRevision && events.length + skipped < eventsPerBatch; end += direction) {
      const eventClass = recent.classAt(end);
      if (!eventClass) break;
      if (eventClass === 'copy') {
        if (slice.isOver()) yield;
        continue;
      }
      last = end;
      if (isNeeded && !isNeeded(end, recent)) skipped++;
      else events.push(recent.localAt(end) as RegistryEvent);
    }
    const lastMs = last > recent.startRevision ? recent.timeOf(last) : undefined;
    return { batches: last > 0 ? [{ events, skipped, lastMs }] : [], end };
  }

  *#readingRecent(service: string, { position: from, direction, isPast }: Progress): Sliced<RecentEvents> {
    const recent = this.#recent;
    const events: RegistryEvent[] = [];
    const [after, last] = direction > 0 ? [from - 1, this.lastRevision] : [0, from];
    for (const revision of recent.revisionsOf(service, after)) {
      const isBatchFull =
        revision <= last && events.push(recent.localAt(revision) as RegistryEvent) % eventsPerBatch === 0;
      if (isBatchFull && direction < 0 && isPast(events.at(-1)?.atMs)) break;
      if (slice.isOver()) yield;
    }
    // The memory may have dropped events during a pause. The walk then reads them from the archive.
    if (from <= recent.startRevision) return { batches: [], end: from };
    if (direction > 0) return { batches: toBatches(events.reverse()), end: this.lastRevision + 1 };
    const end = Math.min(recent.startRevision, (events.at(-1)?.revision ?? from + 1) - 1);
    return { batches: toBatches(events), end };
  }

  /** Returns rows in the order of the walk, from the row with this revision on. Pages that wait to be stored have none. */
  async #rowsFrom(revision: number, direction: 1 | -1): Promise<readonly IndexRow[]> {
    if (revision > this.#indexedRevision) return [];
    const hasRevision = (rows: readonly IndexRow[]) =>
      revision <= (rows[0]?.lastRevision ?? 0) && revision >= (rows.at(-1)?.firstRevision ?? 0);
    let rows = this.#rows.find(hasRevision);
    // A walk towards the present first tries to read ahead, which fails if the pages have few events.
    for (const ahead of direction > 0 ? [rowsPerRead * 50, rowsPerRead, 1] : [1]) {
      if (rows) break;
      const read = (await this.#archive?.index(revision + ahead, rowsPerRead, this.#requester.client)) ?? [];
      this.#indexReads++;
      if (hasRevision(read)) this.#rows.push(read);
      else if (read[0] && read[0].lastRevision < revision) this.#indexedRevision = read[0].lastRevision;
      rows = this.#rows.find(hasRevision);
    }
    const at = rows?.findIndex((row) => covers(row, revision)) ?? -1;
    if (!rows || at < 0) return [];
    return direction > 0 ? rows.slice(0, at + 1).reverse() : rows.slice(at);
  }
}

function toBatches(all: Events): RecentEvents['batches'] {
  return Array.from({ length: Math.ceil(all.length / eventsPerBatch) }, (_, at) => {
    const events = all.slice(at * eventsPerBatch, (at + 1) * eventsPerBatch);
    return { events, lastMs: events.at(-1)?.atMs };
  });
}

/** Passes over the pages without an event of the service, but not over the last row or the time limit, which take a step. */
function skipOtherPages(progress: Progress): void {
  const { rows, search, isPast } = progress;
  for (let row = rows[progress.next]; row && progress.next + 1 < rows.length; row = rows[++progress.next]) {
    if (!covers(row, progress.position) || search.mayMatch(row) || isPast(row.firstMs)) return;
    progress.position = row.firstRevision - 1;
  }
}

function covers(row: IndexRow | undefined, revision: number): boolean {
  return row !== undefined && row.firstRevision <= revision && revision <= row.lastRevision;
}
