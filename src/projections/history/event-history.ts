import type { LazyList } from '../../shared/base/lazy-list.ts';
import { isCrash } from '../../shared/replicated/causes/recorded-reasons.ts';
import type { RegistryEvent } from '../../shared/replicated/machine.ts';
import { eventHeaderOf, keepsRegistration, serviceOf } from '../../state/registry/catalog/packed-events.ts';
import { memoryOfHeader } from '../../state/registry/catalog/packed-registration.ts';
import { type Change, eventIn, StatusRun } from '../../state/registry/catalog/status-runs.ts';
import { classOf, type EventClass, type LocalEvents } from './local-events.ts';

/** The state before the first event. */
export interface HistoryStart {
  readonly revision: number;
  readonly wallMs: number;
  /** Identifies the cluster that has these revisions: each founding and each restored backup has its own. */
  readonly foundingRevision?: number;
}

/**
 * The latest events, kept in memory for watchers that reconnect. Every revision after `startRevision` has exactly one
 * event, so a revision gives the event's position.
 *
 * Invariant: the events have consecutive revisions from `startRevision + 1` on.
 */
export class EventHistory implements LocalEvents {
  readonly #maxEvents: number;
  readonly #maxBytes: number;
  /** Estimated memory of the registrations that the events refer to. */
  #bytes = 0;
  #startRevision: number;
  #startMs: number;
  /** A run stands here once for each of its events. */
  #events: (Change | null)[] = [];
  /** The revision of the previous local event of the same service, for each element of `#events`. */
  #previous: number[] = [];
  /** The class of each element of `#events`. The events are scattered over the heap, so a scan of them would be slow. */
  #classes: EventClass[] = [];
  /** Revision of the latest local event of each service. */
  readonly #latestOf = new Map<string, number>();
  #lastLocalRevision = 0;
  /** The number of slots at the front of `#events` whose events were dropped. They are cut off in bulk. */
  #forgotten = 0;

  constructor(start: HistoryStart, maxEvents: number, maxBytes: number) {
    this.#startRevision = start.revision;
    this.#startMs = start.wallMs;
    this.#maxEvents = maxEvents;
    this.#maxBytes = maxBytes;
  }

  get startRevision(): number {
    return this.#startRevision;
  }

  get startMs(): number {
    return this.#startMs;
  }

  get lastRevision(): number {
    return this.#startRevision + this.#events.length - this.#forgotten;
  }

  /** The revision of the latest local event, or `startRevision` if there is none in memory. */
  get lastLocalRevision(): number {
    return Math.max(this.#lastLocalRevision, this.#startRevision);
  }

  /** @throws Error if the event skips a revision, because watchers would miss that revision too */
  add(change: Change): void {
    const revision = change instanceof StatusRun ? change.firstRevision : change.revision;
    if (revision !== this.lastRevision + 1)
      throw new Error(`The event of revision ${revision} came after that of revision ${this.lastRevision}.`);
    if (change instanceof StatusRun) this.#addRun(change);
    else this.#addEvent(change);
    this.#makeRoom();
  }

  #addEvent(event: RegistryEvent): void {
    this.#events.push(event);
    const name = serviceOf(event);
    this.#previous.push(this.#latestOf.get(name) ?? 0);
    const eventClass = classOf(event);
    this.#classes.push(eventClass);
    if (eventClass !== 'copy') {
      this.#latestOf.set(name, event.revision);
      this.#lastLocalRevision = event.revision;
    }
    this.#bytes += bytesOf(event);
  }

  #addRun(run: StatusRun): void {
    let revision = run.firstRevision;
    for (const { name } of run.registrations) {
      this.#events.push(run);
      this.#classes.push('notable');
      this.#previous.push(this.#latestOf.get(name) ?? 0);
      this.#latestOf.set(name, revision++);
    }
    this.#lastLocalRevision = run.lastRevision;
  }

  #makeRoom(): void {
    while (this.#isFull()) this.#forgetOldest();
    if (this.#forgotten <= this.#events.length / 2) return;
    this.#events = this.#events.slice(this.#forgotten);
    this.#previous = this.#previous.slice(this.#forgotten);
    this.#classes = this.#classes.slice(this.#forgotten);
    this.#forgotten = 0;
  }

  #isFull(): boolean {
    const count = this.#events.length - this.#forgotten;
    return count > this.#maxEvents || (count > 1 && this.#bytes > this.#maxBytes);
  }

  #forgetOldest(): void {
    const oldest = this.#events[this.#forgotten];
    // The service of a run stays in `#latestOf`, which is no leak, because only a later event can remove a service.
    if (oldest instanceof StatusRun) this.#startMs = oldest.atMs;
    else if (oldest) {
      this.#bytes -= bytesOf(oldest);
      this.#startMs = oldest.atMs;
      const name = serviceOf(oldest);
      if (this.#latestOf.get(name) === oldest.revision) this.#latestOf.delete(name);
    }
    this.#events[this.#forgotten] = null;
    this.#forgotten++;
    this.#startRevision++;
  }

  *ofService(name: string): Iterable<RegistryEvent> {
    for (const revision of this.revisionsOf(name)) yield this.at(revision);
  }

  *revisionsOf(name: string, after = 0): Iterable<number> {
    for (let revision = this.#latestOf.get(name) ?? 0; revision > Math.max(after, this.#startRevision);) {
      const previous = this.#previous[this.#positionOf(revision)] ?? 0;
      yield revision;
      revision = previous;
    }
  }

  #positionOf(revision: number): number {
    return this.#forgotten + revision - this.#startRevision - 1;
  }

  /** Returns the events of revisions that the history has. The list keeps them, and reads each only when it is needed. */
  select(revisions: readonly number[]): LazyList<RegistryEvent> {
    const changes = revisions.map((revision) => this.#events[this.#positionOf(revision)] as Change);
    return {
      length: changes.length,
      *[Symbol.iterator]() {
        for (const [at, change] of changes.entries()) yield eventIn(change, revisions[at] as number);
      },
    };
  }

  /** Whether nothing that happened after `revision` is missing here. */
  reachesBackTo(revision: number): boolean {
    return revision >= this.#startRevision && revision <= this.lastRevision;
  }

  /** @throws RangeError if the history does not have the revision */
  at(revision: number): RegistryEvent {
    const event = this.#events[this.#positionOf(revision)];
    if (!event) throw new RangeError(`The history does not have revision ${revision}.`);
    return eventIn(event, revision);
  }

  localAt(revision: number): RegistryEvent | null {
    const event = this.at(revision);
    return this.classAt(revision) === 'copy' ? null : event;
  }

  classAt(revision: number): EventClass | undefined {
    if (revision <= this.#startRevision) return undefined;
    return this.#classes[this.#positionOf(revision)];
  }

  timeOf(revision: number): number {
    return this.at(revision).atMs;
  }

  /**
   * Returns at most `limit` events after `revision`, in order.
   * @throws RangeError if the history does not reach back to that revision
   */
  after(revision: number, limit: number): readonly RegistryEvent[] {
    if (!this.reachesBackTo(revision)) throw new RangeError(`The history does not reach back to revision ${revision}.`);
    const from = this.#forgotten + revision - this.#startRevision;
    return this.#events.slice(from, from + limit).map((change, at) => eventIn(change as Change, revision + 1 + at));
  }
}

/** Estimates the memory of the registrations that an event keeps alive. */
function bytesOf(event: RegistryEvent): number {
  if (keepsRegistration(event)) return 0;
  const { type, instance, previous } = eventHeaderOf(event);
  const replaced = type === 'updated' && previous ? memoryOfHeader(previous.registration) : 0;
  return memoryOfHeader(instance.registration) + replaced;
}

/** Estimated memory of the registration that the state no longer has after this event. */
export function memoryReplacedBy(event: RegistryEvent): number {
  const previous = keepsRegistration(event) ? null : eventHeaderOf(event).previous;
  return previous ? memoryOfHeader(previous.registration) : 0;
}

/** Returns whether an instance became unhealthy, expired or crashed. */
export function isFailure(event: RegistryEvent): boolean {
  const { type, instance } = eventHeaderOf(event);
  return type === 'expired' || (type === 'status' && instance.status === 'unhealthy') || isCrash(event);
}
