import { newIdempotencyKey } from '../../client/calls/arguments.ts';
import { asRegistryError, isMismatch, isUnknown } from '../../client/calls/call-errors.ts';
import { type Facilities, sleep } from '../../client/calls/facilities.ts';
import { backoffMs, jittered } from '../../shared/base/backoff.ts';
import { shortLine } from '../../shared/base/text/printable.ts';
import { maxLimit } from '../../shared/model/queries/query-parameters.ts';
import type { RegistryService } from '../../shared/model/service.ts';
import type {
  OpenSourceRequest,
  SourceChangeResult,
  SourceService,
} from '../../shared/model/sources/source-service.ts';
import type { RegistryError } from '../../shared/replicated/errors.ts';
import type { InstanceKey } from '../../shared/replicated/queries/catalog-queries.ts';
import {
  countItems,
  defaultSourceTimes,
  type Omissions,
  type SourceChange,
  type SourceInstance,
  type SourceRecord,
  type SourceTimes,
} from '../../shared/replicated/sources/sources.ts';
import { Differences, type RefusedInstance } from './differences.ts';
import { keyOf, WantedState } from './wanted-state.ts';

/** The part of `client.calls` that a holder uses. */
export interface HolderCalls extends Pick<RegistryService, 'list'> {
  readonly sources: Pick<SourceService, 'open' | 'change'>;
  readonly facilities: Facilities;
}

export interface SourceHolderOptions extends Partial<SourceTimes>, Pick<OpenSourceRequest, 'remote' | 'distance'> {
  readonly name: string;
  readonly kind: string;
  /** See `OpenSourceRequest.origin`. A function is called each time the source is opened, so after the first `set`. */
  readonly origin?: string | (() => string | undefined) | undefined;
  /** Tells people which process holds the source. */
  readonly holder?: string | undefined;
  /**
   * Returns whether the origin has lost its data since a `position` that another holder has stored. If it has, this
   * holder withholds its removals.
   */
  readonly isLostPosition?: ((position: number) => Promise<boolean>) | undefined;
  /** Reads the origin's current position. After each `open`, the holder sends nothing until `setPosition` has reached it. */
  readonly readPosition?: (() => Promise<number>) | undefined;
}

export type SourceHolderEvent =
  /** This process has become the holder, or has stopped being the holder. */
  | { readonly type: 'holding'; readonly isHolder: boolean }
  /** Another process holds the source. The event is repeated only for a new holder. */
  | { readonly type: 'standby'; readonly source: SourceRecord }
  /** The source equals the wanted state for the first time since it was opened. */
  | { readonly type: 'synced'; readonly instances: number; readonly refused: number }
  | { readonly type: 'changed'; readonly put: number; readonly removed: number }
  /** The registry has refused a put or a removal. The holder reports it once, and tries it again later. */
  | { readonly type: 'refused'; readonly refusal: RefusedInstance }
  /** The holder has begun to withhold removals, or has stopped doing so. */
  | { readonly type: 'withholding'; readonly withholds: boolean }
  /** A request has failed, and the holder tries again. The event is repeated only for another error code. */
  | { readonly type: 'failed'; readonly error: RegistryError }
  | { readonly type: 'recovered' };

/** The holder renews this often within `takeover_after`, and a standby asks for the source equally often. */
const renewalsPerTakeover = 3;

const firstBackoffMs = 100;
const retryRefusedMs = 30_000;
const closeTimeoutMs = 2_000;

/** After an origin has lost its data, its services get this long to register again. The clients' caches wait as long. */
export const withholdMs = 5 * 60_000;

/** `Omissions.example` allows 500 UTF-16 code units, and a character can take two. */
const maxExampleCharacters = 250;

/**
 * Keeps a source equal to a wanted state, or waits as a standby while another process holds it (docs/sources.md).
 *
 * It has one request in progress at a time, so changes that come quickly are joined, and cannot overtake each other.
 * Whenever it is in doubt about the registry's state, it opens the source again. The new lease makes the registry refuse
 * all earlier requests, and the holder then compares the listed instances with the wanted ones.
 */
export class SourceHolder {
  /**
   * Resolves after `stop`, or when the client is closed. It rejects if the registry refuses the first request to open
   * the source, for example because of a missing right. After that, the holder keeps trying whatever the error is.
   */
  readonly ended: Promise<void>;
  readonly #calls: HolderCalls;
  readonly #options: SourceHolderOptions;
  readonly #holderId: string;
  readonly #wanted = new WantedState();
  readonly #differences: Differences;
  readonly #listeners = new Set<(event: SourceHolderEvent) => void>();
  readonly #stopping = new AbortController();
  #stopped: Promise<void> | null = null;
  #wakeUp = new AbortController();
  #takeoverMs: number;
  #hasWantedState = false;
  #originResponds = true;
  #wasAccepted = false;
  #leaseId: number | null = null;
  /** What has been done under the current lease. With `doubtful`, the lease is only good for closing the source. */
  #phase: 'doubtful' | 'opened' | 'compared' | 'synced' = 'doubtful';
  #isHolder = false;
  #rival: string | null = null;
  #failures = 0;
  #failureCode: string | null = null;
  #renewAtMs = 0;
  #retryRefusedAtMs = Infinity;
  #cancelLapse: () => void = () => {};
  /** This field is `null` unless removals are withheld. */
  #cancelWithholding: (() => void) | null = null;
  #position: number | undefined;
  /** The position that the source had when it was opened. */
  #storedPosition: number | undefined;
  /** The last position that this holder has stored or checked, which therefore needs no further check. */
  #knownPosition: number | undefined;
  /** The instances of the origin that the sync itself has left out of the wanted state. */
  #skipped: Omissions | undefined;
  #sentOmissions = 0;

  /** The holder sends nothing before the first call of `set`. */
  constructor(calls: HolderCalls, options: SourceHolderOptions) {
    this.#calls = calls;
    this.#options = options;
    this.#differences = new Differences(this.#wanted);
    this.#holderId = newIdempotencyKey(calls.facilities);
    this.#takeoverMs = (options.takeover_after ?? defaultSourceTimes.takeover_after) * 1_000;
    this.ended = this.#run();
    this.ended.catch(() => {});
  }

  /** It becomes false when the lease is lost, or has not been renewed for so long that a standby may have taken over. */
  get isHolder(): boolean {
    return this.#isHolder;
  }

  /** @returns a function that removes the listener */
  subscribe(listener: (event: SourceHolderEvent) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /**
   * Sets the complete wanted state. All other instances of the source are removed. Do not change the objects afterwards.
   * @param groupOf returns the group of an instance for later calls of `setGroup`. The default is the service's name
   */
  set(wanted: Iterable<SourceInstance>, groupOf: (instance: SourceInstance) => string = ({ name }) => name): void {
    const isFirst = !this.#hasWantedState;
    this.#differences.compare(this.#wanted.replaceAll(wanted, groupOf));
    this.#hasWantedState = true;
    if (isFirst || !this.#differences.isEmpty) this.#wakeUp.abort();
  }

  /** Replaces the instances of one group of the wanted state. */
  setGroup(key: string, instances: Iterable<SourceInstance>): void {
    this.#differences.compare(this.#wanted.replaceGroup(key, instances));
    if (!this.#differences.isEmpty) this.#wakeUp.abort();
  }

  /** Adds or replaces one instance in the default group, which is that of its service. It takes constant time. */
  put(instance: SourceInstance): void {
    this.#differences.compare([this.#wanted.add(instance.name, instance)]);
    if (!this.#differences.isEmpty) this.#wakeUp.abort();
  }

  /** Removes one instance from the default group, even while removals are withheld. It takes constant time. */
  remove(instance: InstanceKey): void {
    const key = keyOf(instance);
    this.#wanted.drop(instance.name, key);
    this.#differences.release(key);
    this.#differences.compare([key]);
    if (!this.#differences.isEmpty) this.#wakeUp.abort();
  }

  /** Sets the origin's position of the present wanted state. The next change that is in sync stores it. */
  setPosition(position: number): void {
    this.#position = position;
    if (this.#phase === 'opened') this.#wakeUp.abort();
  }

  /** Reports the instances of the origin that the wanted state lacks. The holder adds those that the registry refuses. */
  setSkipped(skipped: Omissions | undefined): void {
    this.#skipped = skipped;
    if (this.#omittedCount !== this.#sentOmissions) this.#wakeUp.abort();
  }

  /**
   * Call this when the origin has lost its data. For `withholdMs`, the instances that `set` lacks are doubted instead of
   * removed. The source keeps its old position meanwhile, so that the next holder notices the loss too.
   */
  withholdRemovals(): void {
    if (this.#stopping.signal.aborted) return;
    this.#cancelWithholding?.();
    this.#cancelWithholding = this.#calls.facilities.after(withholdMs, () => {
      this.#cancelWithholding = null;
      this.#setWithholding(false);
    });
    this.#setWithholding(true);
  }

  #setWithholding(withholds: boolean): void {
    this.#differences.withholdRemovals(withholds);
    this.#emit({ type: 'withholding', withholds });
    this.#wakeUp.abort();
  }

  /** While the origin does not respond, the holder sends nothing. So the source ages, and a standby can take over. */
  originResponds(responds: boolean): void {
    if (responds === this.#originResponds) return;
    this.#originResponds = responds;
    this.#wakeUp.abort();
  }

  /** Gives the source up, so that a standby can take over at once. The instances stay. It never rejects. */
  stop(): Promise<void> {
    this.#stopped ??= this.#close();
    return this.#stopped;
  }

  async #close(): Promise<void> {
    this.#stopping.abort();
    this.#wakeUp.abort();
    await this.ended.catch(() => {});
    if (this.#leaseId === null) return;
    const change = { name: this.#options.name, lease_id: this.#leaseId, close: true };
    // If this request fails, a standby takes over after `takeover_after`.
    await this.#calls.sources.change(change, { timeoutMs: closeTimeoutMs }).catch(() => {});
  }

  async #run(): Promise<void> {
    const { signal } = this.#stopping;
    try {
      while (!signal.aborted) {
        try {
          await this.#step();
        } catch (thrown) {
          const error = asRegistryError(thrown);
          if (signal.aborted || error.code === 'client_closed') return;
          if (!this.#wasAccepted && !error.retryable) throw error;
          await this.#backOff(error);
        }
      }
    } finally {
      this.#cancelWithholding?.();
      this.#setHolder(false);
    }
  }

  async #step(): Promise<void> {
    if (!this.#hasWantedState || !this.#originResponds) return this.#idle(this.#renewalMs);
    if (this.#phase === 'doubtful') return this.#open();
    if (this.#phase === 'opened') return this.#compare();
    const nowMs = this.#nowMs();
    if (nowMs >= this.#retryRefusedAtMs) {
      this.#retryRefusedAtMs = Infinity;
      this.#differences.retryRefused();
    }
    const hasNews = !this.#differences.isEmpty || this.#omittedCount !== this.#sentOmissions;
    const isDue = this.#phase === 'compared' || hasNews || nowMs >= this.#renewAtMs;
    return isDue ? this.#sendBatch() : this.#idle(this.#renewAtMs - nowMs);
  }

  async #open(): Promise<void> {
    const { origin, isLostPosition: _, readPosition: _read, ...others } = this.#options;
    const request = { ...others, origin: typeof origin === 'function' ? origin() : origin, holder_id: this.#holderId };
    const sentMs = this.#nowMs();
    const { lease_id, source } = await this.#calls.sources.open(request, { signal: this.#stopping.signal });
    this.#wasAccepted = true;
    this.#takeoverMs = source.takeover_after * 1_000;
    this.#leaseId = lease_id ?? null;
    if (lease_id !== undefined) {
      this.#phase = 'opened';
      this.#storedPosition = source.position;
      this.#rival = null;
      return this.#renewed(sentMs);
    }
    this.#succeeded();
    this.#setHolder(false);
    if (this.#rival !== (source.holder ?? '')) this.#emit({ type: 'standby', source });
    this.#rival = source.holder ?? '';
    await sleep(this.#calls.facilities, this.#renewalMs, this.#stopping.signal);
  }

  async #compare(): Promise<void> {
    await this.#checkStoredPosition();
    if (!(await this.#catchUp())) return;
    this.#differences.clear();
    const options = { consistency: 'linearizable', signal: this.#stopping.signal } as const;
    for (let cursor: string | null = ''; cursor !== null;) {
      if (this.#originResponds && this.#nowMs() >= this.#renewAtMs) await this.#change({});
      const query = { source: this.#options.name, limit: maxLimit, cursor };
      const { instances, next } = (await this.#calls.list(query, options)).value;
      this.#differences.addListed(instances);
      cursor = next as string | null;
    }
    this.#differences.compareAll();
    this.#phase = 'compared';
  }

  async #checkStoredPosition(): Promise<void> {
    const position = this.#storedPosition;
    if (position === undefined || position === this.#knownPosition) return;
    const isLost = await this.#options.isLostPosition?.(position);
    if (isLost && !this.#cancelWithholding) this.withholdRemovals();
    this.#knownPosition = position;
  }

  /**
   * The previous holder may have been ahead of this one, and an older wanted state would undo its changes. The stored
   * position cannot show that, because it does not advance during a long copy or while removals are withheld.
   * @returns whether the wanted state has reached the origin's current position in time
   */
  async #catchUp(): Promise<boolean> {
    const current = (await this.#options.readPosition?.()) ?? 0;
    const untilMs = this.#nowMs() + this.#renewalMs;
    while ((this.#position ?? 0) < current) {
      if (this.#nowMs() >= untilMs || this.#stopping.signal.aborted) return false;
      await this.#idle(untilMs - this.#nowMs());
    }
    return true;
  }

  async #sendBatch(): Promise<void> {
    const batch = this.#differences.nextBatch();
    const { put, remove, doubt, isLast } = batch;
    const position = isLast && !this.#cancelWithholding ? this.#position : undefined;
    const omitted = isLast ? this.#omissions() : undefined;
    const instances = put.map(({ instance }) => instance);
    const result = await this.#change({
      put: instances,
      remove,
      in_sync: isLast,
      ...(doubt.length > 0 && { doubt }),
      ...(position !== undefined && { position }),
      ...(omitted && { omitted }),
    });
    const refused = await this.#putWithoutPresumptions(instances, result.refused);
    this.#succeeded();
    this.#knownPosition = position ?? this.#knownPosition;
    if (isLast) this.#sentOmissions = omitted?.count ?? 0;
    const { news, readmitted, ...counts } = this.#differences.applied(batch, refused);
    for (const refusal of news) this.#emit({ type: 'refused', refusal });
    if (this.#differences.hasRefusals) {
      // A removal can make room in a quota, so the refused puts are then tried sooner.
      const delayMs = counts.removed > 0 ? this.#renewalMs : retryRefusedMs;
      this.#retryRefusedAtMs = Math.min(this.#retryRefusedAtMs, this.#nowMs() + delayMs);
      // After a retry that succeeded, the next ones follow at once.
      if (readmitted > 0) this.#differences.retryRefused();
    }
    if (counts.put + counts.removed > 0) this.#emit({ type: 'changed', ...counts });
    const { refusedCount } = this.#differences;
    if (!isLast || this.#phase === 'synced') return;
    this.#phase = 'synced';
    this.#emit({ type: 'synced', instances: this.#wanted.size - refusedCount, refused: refusedCount });
  }

  /**
   * A member or a gateway of 0.9.0 refuses the field `presumed`. Such instances are put again as `up`, so that they keep
   * their traffic.
   * @returns the refusals that remain
   */
  async #putWithoutPresumptions(
    sent: readonly SourceInstance[],
    refused: readonly RefusedInstance[],
  ): Promise<readonly RefusedInstance[]> {
    const invalid = new Set(refused.filter(({ error }) => error === 'validation_error').map(keyOf));
    const put = sent.flatMap(({ presumed, ...plain }) => (presumed && invalid.has(keyOf(plain)) ? plain : []));
    if (put.length === 0) return refused;
    const repeated = new Set(put.map(keyOf));
    return [...refused.filter((each) => !repeated.has(keyOf(each))), ...(await this.#change({ put })).refused];
  }

  #omissions(): Omissions | undefined {
    const refusal = this.#differences.firstRefusal;
    const example = refusal ? `${keyOf(refusal)}: ${refusal.message}` : this.#skipped?.example;
    if (example === undefined) return undefined;
    return { count: this.#omittedCount, example: shortLine(example, maxExampleCharacters) };
  }

  async #change(items: Omit<SourceChange, 'name' | 'lease_id'>): Promise<SourceChangeResult> {
    const sentMs = this.#nowMs();
    const change = { name: this.#options.name, lease_id: this.#leaseId, ...items };
    try {
      const result = await this.#calls.sources.change(change, { signal: this.#stopping.signal });
      this.#renewed(sentMs);
      return result;
    } catch (error) {
      if (isMismatch(error)) {
        this.#leaseId = null;
        this.#setHolder(false);
      }
      const hasItems = countItems(items) > 0;
      // A member can also report an internal error after it has applied the change.
      const isInDoubt = hasItems && (isUnknown(error) || asRegistryError(error).code === 'internal_error');
      if (isMismatch(error) || isInDoubt) this.#phase = 'doubtful';
      throw error;
    }
  }

  /** @param sentMs when the request was sent. The registry cannot have renewed the lease before that time */
  #renewed(sentMs: number): void {
    this.#renewAtMs = sentMs + this.#renewalMs;
    this.#setHolder(true);
    const leftMs = sentMs + this.#takeoverMs - this.#nowMs();
    this.#cancelLapse = this.#calls.facilities.after(Math.max(0, leftMs), () => this.#setHolder(false));
  }

  #setHolder(isHolder: boolean): void {
    this.#cancelLapse();
    if (isHolder === this.#isHolder) return;
    this.#isHolder = isHolder;
    this.#emit({ type: 'holding', isHolder });
  }

  #succeeded(): void {
    if (this.#failureCode !== null) this.#emit({ type: 'recovered' });
    this.#failureCode = null;
    this.#failures = 0;
  }

  #backOff(error: RegistryError): Promise<void> {
    if (error.code !== this.#failureCode) this.#emit({ type: 'failed', error });
    this.#failureCode = error.code;
    const { facilities } = this.#calls;
    const pauseMs = backoffMs(firstBackoffMs, this.#renewalMs / 2, this.#failures++);
    return sleep(facilities, jittered(pauseMs, facilities.random()), this.#stopping.signal);
  }

  #idle(delayMs: number): Promise<void> {
    this.#wakeUp = new AbortController();
    return sleep(this.#calls.facilities, Math.ceil(delayMs), this.#wakeUp.signal);
  }

  #emit(event: SourceHolderEvent): void {
    for (const listener of this.#listeners) listener(event);
  }

  get #omittedCount(): number {
    return (this.#skipped?.count ?? 0) + this.#differences.refusedCount;
  }

  get #renewalMs(): number {
    return this.#takeoverMs / renewalsPerTakeover;
  }

  #nowMs(): number {
    return this.#calls.facilities.monotonicMs();
  }
}
