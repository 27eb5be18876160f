import type { Eventually } from '../../shared/base/eventually.ts';
import type { Lane, Requester, Scheduler } from '../../shared/base/runtime/scheduler.ts';
import type { HistoryQuery } from '../../shared/model/history.ts';
import type { ServedOptions } from '../../shared/model/service.ts';
import type { ClusterEvent } from '../../shared/replicated/causes/cluster-events.ts';
import type { RegistryError } from '../../shared/replicated/errors.ts';
import type { InstanceFilter } from '../../shared/replicated/queries/catalog-queries.ts';
import type { ReadonlyCatalog } from '../../state/registry/catalog/catalog.ts';
import type { MemberContext } from '../context/member-context.ts';
import { unavailable } from '../log/call-errors.ts';
import type { Readiness } from './readiness.ts';
import { checkRegionExists } from './regions/region-filters.ts';
import { bytesPerSearchedService } from './response-memory.ts';
import type { Watching } from './watching.ts';

/** Estimates the time that encoding and sending a response take, from the estimate of its memory. */
const msToRespond = (bytes: number): number => 0.01 + bytes / 1_000_000;

/** Decides when a read may search the state, and when it must give up. */
export class SearchWaits {
  readonly #context: MemberContext;
  readonly #readiness: Readiness;
  readonly #watching: Watching;
  readonly #scheduler: Scheduler;
  readonly #completing = new Set<ReadonlyCatalog>();

  constructor(context: MemberContext, readiness: Readiness, watching: Watching) {
    this.#context = context;
    this.#readiness = readiness;
    this.#watching = watching;
    this.#scheduler = context.scheduler;
  }

  memoryOfSearch(): number {
    return bytesPerSearchedService * this.#context.state.catalog.services;
  }

  /**
   * Waits until a search may run: for the long poll if there is one, for the required consistency, for memory, and for
   * the scheduler. Memory is reserved before the search, because a result that waited for memory would keep replaced
   * registrations alive.
   * @param filter selects the changes that end a long poll
   * @param bytes estimates the memory of the search and its response
   */
  async waitToSearch(
    filter: () => InstanceFilter,
    options: ServedOptions,
    bytes = () => this.memoryOfSearch(),
    lane: Lane = 'long',
  ): Promise<Requester> {
    // The conditions avoid needless `await`s, each of which costs a few percent of a read.
    if (options.longPoll) await this.longPoll(filter, options);
    const { catalog } = this.#context.state;
    this.complete(catalog);
    const requester = this.requesterOf(options);
    if (!catalog.isTidy) await this.#scheduler.inSlices(catalog.tidying(), requester);
    if (!this.#readiness.isReady(options)) await this.#readiness.ready(options);
    return this.waitInLaneAfter(options.reserve?.(bytes()), lane, requester);
  }

  /**
   * Works like `waitToSearch` for the lookup of one service, which needs neither sorted services nor the indexes. It calls
   * `lookUp` synchronously if there is nothing to wait for.
   */
  whenMayLookUp<T>(
    filter: () => InstanceFilter,
    options: ServedOptions,
    bytes: () => number,
    lookUp: (requester: Requester) => Eventually<T>,
  ): Eventually<T> {
    if (options.longPoll) return this.waitToSearch(filter, options, bytes, 'request').then(lookUp);
    const requester = this.requesterOf(options);
    const proceed = (hasWaited: boolean): Eventually<T> => {
      const estimate = bytes();
      const reserving = options.reserve?.(estimate);
      const mayRun = !reserving && (!hasWaited || this.#scheduler.book('request', msToRespond(estimate)));
      return mayRun ? lookUp(requester) : this.waitInLaneAfter(reserving, 'request', requester).then(lookUp);
    };
    return this.#readiness.isReady(options) ? proceed(false) : this.#readiness.ready(options).then(() => proceed(true));
  }

  async waitInLaneAfter(reserving: Eventually<void>, lane: Lane, requester: Requester): Promise<Requester> {
    if (reserving) await reserving;
    await this.#scheduler.waitInLane(lane, requester.client);
    requester.check?.();
    return requester;
  }

  /**
   * Waits for a change if the request is a long poll.
   * @param isAwaited selects the cluster events that end the wait too
   * @param types the types of change that end the wait
   */
  async longPoll(
    filter: () => InstanceFilter,
    options: ServedOptions,
    isAwaited?: (event: ClusterEvent) => boolean,
    types?: HistoryQuery['types'],
  ): Promise<void> {
    if (!options.longPoll) return;
    await this.#readiness.ready(options);
    const awaited = filter();
    checkRegionExists(this.#context.state, awaited, this.#context.settings.datacenter);
    await this.#watching.longPoll(awaited, options.longPoll, options, types, isAwaited);
  }

  /** Returns a `Requester` that aborts the request's work when the request times out or the client disconnects. */
  requesterOf(options: ServedOptions): Requester {
    const timeoutMs = this.#readiness.timeoutMs(options);
    const untilMs = this.#context.nowMs() + timeoutMs;
    const check = () => {
      if (this.#context.nowMs() >= untilMs || options.isGone?.()) throw slowQuery(timeoutMs);
    };
    return { client: options.client, check };
  }

  /**
   * Completes the catalog's indexes in the background. Searches do not wait for that: with a million instances it takes
   * a second, which is longer than a search without the indexes.
   */
  complete(catalog: ReadonlyCatalog): void {
    if (catalog.isComplete || this.#completing.has(catalog)) return;
    this.#completing.add(catalog);
    void Promise.resolve(this.#scheduler.inSlices(catalog.completing())).finally(() =>
      this.#completing.delete(catalog),
    );
  }
}

export function slowQuery(timeoutMs: number): RegistryError {
  return unavailable(
    `The query did not end within ${timeoutMs} ms. Retry in a moment, ask another member, or narrow the query, for example to one service.`,
  );
}
