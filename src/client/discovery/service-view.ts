import { RegistryError } from '../../model/errors.ts';
import { rejectFilters } from '../../model/queries/query-parameters.ts';
import type { InstanceRecord, WatchEvent, WatchedRecord } from '../../model/records.ts';
import type { InstanceFilter, WatchQuery } from '../../model/service.ts';
import { checkOptionNames } from '../calls/arguments.ts';
import { closedError, isWrongQuery } from '../calls/call-errors.ts';
import { allowManyListeners, Ending } from '../calls/ending.ts';
import { sleep } from '../calls/environment.ts';
import type { RegistryCalls } from '../calls/registry-calls.ts';
import { progressMs, silenceMs } from '../calls/watches.ts';
import { ChangeFeed, type ViewChange } from './change-feed.ts';
import { InstanceTable } from './instance-table.ts';
import { Rotation } from './rotation.ts';

const defaultKeepMs = 300_000;

/** Between two watches that found no member, each of which has tried for the client's whole timeout. */
const againMs = 500;

/** Half of this is the time for the first response of a member, also in a shorter wait. */
const leastWaitMs = 2_000;

export interface FollowOptions {
  /**
   * Milliseconds for which the last known instances stay while no member can be reached, or after the registry lost its data;
   * 5 minutes by default.
   */
  readonly keepMs?: number | undefined;
  /** Closes the view. */
  readonly signal?: AbortSignal | undefined;
  /** How long the caller waits for the view: a member that hangs must not take all of this time. @internal */
  readonly waitMs?: number | undefined;
}

/**
 * - `starting`: no response yet
 * - `live`: the watch is open, and the view changes with the registry
 * - `stale`: the watch broke, or the registry lost its data: some instances are the last known ones
 * - `failed`: the registry rejected the filter
 * - `closed`
 */
export type ViewState = 'starting' | 'live' | 'stale' | 'failed' | 'closed';

/**
 * The instances that match a filter, kept in memory by a watch. Reads cost no request. While no member can be reached,
 * reads return the last known state for `keepMs`, and `ageMs` is its age. If the registry lost its data, the last known
 * instances of each service stay until the service registers again, for `keepMs` at most.
 *
 * Its stream keeps the process alive: end it with `close`, or declare it with `using`.
 */
export class ServiceView implements AsyncIterable<ViewChange>, Disposable {
  readonly #calls: RegistryCalls;
  readonly #filter: InstanceFilter;
  /** What the registry filters by. It would not report the end of an instance that is `unknown` to a watch of those that are `up`. */
  readonly #watched: InstanceFilter;
  /** Milliseconds for which the last known state is served without a member. */
  readonly keepMs: number;
  readonly #timeoutMs: number;
  readonly #end = new AbortController();
  readonly #rotation: Rotation;
  readonly #feeds = new Set<ChangeFeed>();
  readonly #waiting = new Set<() => void>();
  readonly #close = () => this.close();
  readonly #signals: readonly AbortSignal[];
  #state: ViewState = 'starting';
  #failure: unknown = null;
  #lastError: unknown = null;
  #rejection: RegistryError | null = null;
  /** What reads return. */
  #served = new InstanceTable();
  /** Its revision; `null` before the first state. */
  #revision: number | null = null;
  /** A whole state that is arriving. It counts once all of it is there. */
  #arriving: InstanceTable | null = null;
  /** The arriving state is that of a new cluster. */
  #isNewCluster = false;
  /**
   * Services that are served with their instances of an earlier cluster, and when these were last confirmed, on the client's
   * clock. Oldest first.
   */
  readonly #unconfirmed = new Map<string, number>();
  /** Where the watch goes on; `null` while no state was whole. */
  #position: number | null = null;
  #lastEventAtMs = 0;
  /** Since then the state may be out of date, on the client's clock. */
  #staleSinceMs: number | null = null;

  /** @internal Made by `ManifestClient.follow`. */
  constructor(calls: RegistryCalls, filter: InstanceFilter, options: FollowOptions) {
    const { keepMs = defaultKeepMs, signal, waitMs = Number.POSITIVE_INFINITY } = options;
    if (!(keepMs >= 0)) {
      throw new RegistryError('invalid_parameter', 'keepMs must be a number of milliseconds, 0 or more.', {
        field: 'keepMs',
        value: keepMs,
      });
    }
    this.#calls = calls;
    this.#rotation = new Rotation(calls.environment.random);
    this.#filter = filter;
    this.#watched = filter.status === 'up' ? { ...filter, status: undefined } : filter;
    this.keepMs = keepMs;
    this.#timeoutMs = Math.min(calls.timeoutMs, Math.max(leastWaitMs, waitMs));
    this.#signals = signal ? [signal, calls.closing] : [calls.closing];
    for (const each of this.#signals) {
      allowManyListeners(each);
      each.addEventListener('abort', this.#close);
    }
    if (this.#signals.some(({ aborted }) => aborted)) this.close();
    else void this.#run();
  }

  get state(): ViewState {
    const isStale = this.#unconfirmed.size > 0 || this.#outdatedSinceMs !== null;
    return this.#state === 'live' && isStale ? 'stale' : this.#state;
  }

  /** Why the watch was interrupted most recently; `null` if it never was. */
  get lastError(): unknown {
    return this.#lastError;
  }

  /** Why a server most recently did not accept the watch, such as a proxy without a member. The view tries again. @internal */
  get rejection(): RegistryError | null {
    return this.#rejection;
  }

  /** The message of `lastError` with a space before it; empty if there was none. @internal */
  get lastReason(): string {
    return this.#lastError instanceof Error ? ` ${this.#lastError.message}` : '';
  }

  /** Milliseconds since all instances were last known to be up to date: 0 while live; `null` before the first response. */
  get ageMs(): number | null {
    const [unconfirmedSinceMs = this.#outdatedSinceMs] = this.#unconfirmed.values();
    return this.#msSince(unconfirmedSinceMs);
  }

  /**
   * Since when the state may be out of date, on the client's clock. After a pause of the process, such as the sleep of a laptop,
   * the first reads come before anything shows that the watch is lost.
   */
  get #outdatedSinceMs(): number | null {
    if (this.#staleSinceMs !== null || this.#state !== 'live') return this.#staleSinceMs;
    return this.#calls.environment.monotonicMs() - this.#lastEventAtMs > silenceMs ? this.#lastEventAtMs : null;
  }

  #msSince(sinceMs: number | null): number | null {
    if (this.#revision === null) return null;
    return sinceMs === null ? 0 : this.#calls.environment.monotonicMs() - sinceMs;
  }

  /** The revision of the registry that it shows; `null` before the first state. */
  get revision(): number | null {
    return this.#revision;
  }

  /** Instances in the view. @throws as `get` */
  get size(): number {
    return this.#current().size;
  }

  /** Services that have an instance in the view, sorted. @throws as `get` */
  get names(): readonly string[] {
    return this.#current().names;
  }

  /**
   * The instances of one service: those that are up first, then by id. Empty when there is none. A list is never changed.
   * @throws RegistryError `service_unavailable` before the first state, and once the last one is older than `keepMs`
   */
  get(name: string, noFilter?: never): readonly InstanceRecord[] {
    if (noFilter) rejectFilters(noFilter);
    return this.#current().get(name);
  }

  /** The instances of all services, by name, then as `get`. @throws as `get` */
  all(): readonly InstanceRecord[] {
    const table = this.#current();
    return table.names.flatMap((name) => table.get(name));
  }

  /**
   * One instance of a service, as `getService` returns it: one that is up, if there is any. Check its `status`.
   * @returns `null` if no instance is in the view
   * @throws as `get`
   */
  pick(name: string, noFilter?: never): InstanceRecord | null {
    return this.#rotation.choose(this.get(name, noFilter));
  }

  /**
   * Waits for the first state.
   * @throws the registry's refusal of the watch, the signal's reason, or RegistryError `service_unavailable` after `timeoutMs`
   */
  async ready(options: { readonly timeoutMs?: number; readonly signal?: AbortSignal } = {}): Promise<this> {
    checkOptionNames(options);
    const { timeoutMs, signal } = options;
    const ending = new Ending([signal], timeoutMs);
    const earlier = this.#rejection;
    try {
      while (this.#revision === null) {
        signal?.throwIfAborted();
        if (this.#state === 'failed') throw this.#failure;
        if (this.#state === 'closed') throw this.#unavailable();
        if (this.#rejection !== earlier) throw this.#rejection;
        if (ending.timedOut) {
          const message = `No member responded to the watch within ${timeoutMs} ms.${this.lastReason}`;
          throw new RegistryError('service_unavailable', message, { retryAfterSeconds: 1 });
        }
        await this.next(ending.signal);
      }
      return this;
    } finally {
      ending.release();
    }
  }

  /** Resolves when an instance or the state of the view changes next, or when the signal is aborted. */
  next(signal?: AbortSignal): Promise<void> {
    return new Promise((resolve) => {
      const done = () => {
        this.#waiting.delete(done);
        signal?.removeEventListener('abort', done);
        resolve();
      };
      if (signal?.aborted || this.#state === 'closed' || this.#state === 'failed') return resolve();
      this.#waiting.add(done);
      signal?.addEventListener('abort', done);
    });
  }

  /**
   * What changes in the view, beginning with the present instances as `added`. Several changes of one instance may come as
   * one. Ends when the view is closed or the signal aborted.
   * @throws the registry's refusal of the watch
   */
  async *changes(signal?: AbortSignal): AsyncGenerator<ViewChange, void> {
    const feed = new ChangeFeed();
    for (const record of this.#served) feed.note(null, record);
    if (this.#state === 'failed' || this.#state === 'closed') feed.end(this.#failure);
    this.#feeds.add(feed);
    try {
      yield* feed.read(signal);
    } finally {
      this.#feeds.delete(feed);
    }
  }

  [Symbol.asyncIterator](): AsyncGenerator<ViewChange, void> {
    return this.changes();
  }

  /** Ends the watch. Reads fail afterwards. */
  close(): void {
    if (this.#state === 'closed') return;
    this.#finish('closed', this.#failure);
  }

  [Symbol.dispose](): void {
    this.close();
  }

  #finish(state: 'failed' | 'closed', failure: unknown): void {
    this.#state = state;
    this.#failure = failure;
    this.#staleSinceMs ??= this.#calls.environment.monotonicMs();
    this.#end.abort();
    for (const each of this.#signals) each.removeEventListener('abort', this.#close);
    for (const feed of this.#feeds) feed.end(failure);
    this.#notify();
  }

  #current(): InstanceTable {
    const ageMs = this.#msSince(this.#outdatedSinceMs);
    if (ageMs === null || this.#state === 'closed') throw this.#unavailable();
    if (ageMs > this.keepMs) throw this.#unavailable();
    this.#dropOutdated();
    return this.#served;
  }

  #unavailable(): unknown {
    if (this.#calls.closing.aborted) return closedError();
    const why =
      this.#state === 'closed'
        ? 'This view is closed: follow again.'
        : this.#revision === null
          ? 'This view has no data yet: await ready() before the first read.'
          : `The last known state is ${Math.round((this.ageMs ?? 0) / 1_000)} s old, and keepMs is ${this.keepMs}: no member could be reached since.`;
    if (this.#state === 'failed') return this.#failure;
    return new RegistryError('service_unavailable', why, { retryAfterSeconds: 1 });
  }

  /** Never rejects. */
  async #run(): Promise<void> {
    const { signal } = this.#end;
    while (!signal.aborted) {
      try {
        for await (const event of this.#calls.watch(this.#query(), {
          signal,
          timeoutMs: this.#timeoutMs,
          onInterrupted: (error) => this.#broken(error),
        })) {
          if (signal.aborted) return;
          this.#take(event);
        }
      } catch (error) {
        if (signal.aborted) return;
        this.#broken(error);
        if (!(error instanceof RegistryError) || isWrongQuery(error)) return this.#finish('failed', error);
        if (!error.retryable) {
          this.#rejection = error;
          this.#notify();
        }
      }
      await sleep(this.#calls.environment, againMs, signal);
    }
  }

  #query(): WatchQuery {
    if (this.#position === null) return { ...this.#watched, initial: true };
    return { ...this.#watched, from: this.#position };
  }

  #broken(error?: unknown): void {
    if (error !== undefined) this.#lastError = error;
    const now = this.#calls.environment.monotonicMs();
    // A watch that was silent for longer had been lost before that was noticed.
    this.#staleSinceMs ??= now - this.#lastEventAtMs > progressMs ? this.#lastEventAtMs : now;
    if (this.#state === 'live') this.#turn('stale');
  }

  #take(event: WatchEvent): void {
    // So that those who wait for a change notice that the view becomes live again.
    if (this.#outdatedSinceMs !== null) this.#broken();
    this.#lastEventAtMs = this.#calls.environment.monotonicMs();
    switch (event.type) {
      case 'compacted':
        this.#isNewCluster = event.new_cluster === true;
        this.#arriving = new InstanceTable();
        return;
      case 'current':
        this.#arriving ??= new InstanceTable();
        if (this.#includes(event.record)) this.#arriving.set(event.record);
        return;
      case 'synced':
        this.#synced(this.#arriving ?? new InstanceTable(), event.revision);
        return;
      case 'progress':
        this.#level(event.revision);
        return;
      default:
        this.#change(event.record);
        this.#level(event.revision);
    }
  }

  /** After a restart of the whole registry, each instance is `unknown` until its next heartbeat. A view of `up` keeps those it has. */
  #includes({ name, id, status }: InstanceRecord): boolean {
    if (this.#filter.status !== 'up' || status === 'up') return true;
    return status === 'unknown' && this.#served.find(name, id) !== null;
  }

  #synced(whole: InstanceTable, revision: number): void {
    this.#arriving = null;
    this.#keepUnconfirmed(whole);
    this.#replace(whole);
    this.#level(revision);
  }

  /** Adds the last known instances of services that the new cluster does not list yet. */
  #keepUnconfirmed(whole: InstanceTable): void {
    // A service that registers again is up, so a view of another status would not notice.
    const isNewCluster = this.#isNewCluster && (this.#filter.status ?? 'up') === 'up';
    const confirmedAtMs = this.#staleSinceMs ?? this.#calls.environment.monotonicMs();
    // Instances that a restored backup lists and the view does not have ended since. The others are soon `up` again.
    for (const { name, id, status } of isNewCluster ? whole : [])
      if (status === 'unknown' && !this.#served.find(name, id)) whole.delete(name, id);
    for (const name of this.#served.names) {
      if (whole.get(name).length > 0) this.#unconfirmed.delete(name);
      else if (isNewCluster || this.#unconfirmed.has(name)) {
        for (const record of this.#served.get(name)) whole.set(record);
        if (!this.#unconfirmed.has(name)) this.#unconfirmed.set(name, confirmedAtMs);
      }
    }
  }

  #dropOutdated(): void {
    for (const [name, confirmedAtMs] of this.#unconfirmed) {
      if (this.#calls.environment.monotonicMs() - confirmedAtMs < this.keepMs) return;
      this.#dropUnconfirmed(name);
    }
  }

  /** @param except id of an instance that is about to change */
  #dropUnconfirmed(name: string, except?: string): void {
    if (!this.#unconfirmed.delete(name)) return;
    for (const record of this.#served.get(name)) {
      if (record.id === except) continue;
      this.#served.delete(name, record.id);
      this.#tell(record, null);
    }
  }

  #change({ changed: _, matches, status, ...facts }: WatchedRecord): void {
    const { name, id } = facts;
    const before = this.#served.find(name, id);
    const match = status === 'down' || matches === false ? null : { ...facts, status };
    const after = match && this.#includes(match) ? match : null;
    if (after) {
      this.#dropUnconfirmed(name, id);
      this.#served.set(after);
    } else this.#served.delete(name, id);
    this.#tell(before, after);
  }

  #replace(whole: InstanceTable): void {
    const before = this.#served;
    this.#served = whole;
    for (const record of before) if (!whole.find(record.name, record.id)) this.#tell(record, null);
    for (const record of whole) {
      const known = before.find(record.name, record.id);
      if (known?.revision !== record.revision || known.lease_id !== record.lease_id) this.#tell(known, record);
    }
  }

  #tell(before: InstanceRecord | null, after: InstanceRecord | null): void {
    for (const feed of this.#feeds) feed.note(before, after);
    this.#notify();
  }

  /** Everything through this revision is known. */
  #level(revision: number): void {
    this.#position = revision;
    this.#revision = revision;
    this.#staleSinceMs = null;
    this.#dropOutdated();
    this.#turn('live');
  }

  #turn(state: ViewState): void {
    if (this.#state === state) return;
    this.#state = state;
    this.#notify();
  }

  #notify(): void {
    const waiting = [...this.#waiting];
    this.#waiting.clear();
    for (const wake of waiting) wake();
  }
}
