import type { Requester, Turns } from '../../base/runtime/turns.ts';
import type { History } from '../../history/history.ts';
import { instanceFilterOf } from '../../history/past-changes.ts';
import type { DependencyGraph } from '../../model/dependencies.ts';
import { GraphMaker } from '../../model/dependency-graph.ts';
import { RegistryError } from '../../model/errors.ts';
import type { HistoryPage, HistoryQuery } from '../../model/history.ts';
import type { Instance } from '../../model/machine.ts';
import type { Overview, SearchQuery } from '../../model/overview.ts';
import { cursorAfter, parseCursor } from '../../model/queries/cursor.ts';
import { defaultLimit, defaultSearchLimit } from '../../model/queries/queries.ts';
import { maxLimit } from '../../model/queries/query-parameters.ts';
import type { ChangeType, InstanceRecord, WatchEvent } from '../../model/records.ts';
import type {
  CatalogPage,
  CatalogQuery,
  InstanceFilter,
  InstancePage,
  ListQuery,
  ReadResponse,
  ServedOptions,
  WatchQuery,
} from '../../model/service.ts';
import { toRecord } from '../../registry/catalog/views.ts';
import { makingGraph } from '../../views/graph.ts';
import { makingOverview } from '../../views/overview-maker.ts';
import { searching } from '../../views/search.ts';
import type { MemberContext } from '../context/member-context.ts';
import type { Quotas } from '../log/quotas.ts';
import type { Readiness } from './readiness.ts';
import {
  bytesPerSearchedService,
  bytesPerSummary,
  memoryOfGraph,
  memoryOfOverview,
  memoryOfRecords,
} from './response-memory.ts';
import { SharedRead } from './shared-read.ts';
import type { WatchHub } from './watch-hub.ts';
import { Watching } from './watching.ts';

/** Records made before sockets and timers get their turn. */
const recordsPerTurn = 500;

/** In larger services, what a search has found takes too much memory to wait with it. */
const mostInstancesToWait = 500;

/** Long polls get a new overview at most this often, however much changes. */
const overviewAgeMs = 1_000;

/** Responds to reads and watches from this member's state, once it is as new as the client asks for. */
export class LocalReads {
  readonly #context: MemberContext;
  readonly #readiness: Readiness;
  readonly #quotas: Quotas;
  readonly #watching: Watching;
  readonly #history: History;
  readonly #turns: Turns;
  #isCompleting = false;
  readonly #graphs: SharedRead<DependencyGraph>;
  readonly #overviews: SharedRead<Overview>;

  constructor(context: MemberContext, readiness: Readiness, watches: WatchHub, quotas: Quotas) {
    const { clock } = context.environment;
    const currentState = () => context.state;
    this.#context = context;
    this.#readiness = readiness;
    this.#turns = context.turns;
    this.#quotas = quotas;
    const graphs = new GraphMaker();
    this.#graphs = new SharedRead(
      currentState,
      (state) => makingGraph(state.catalog, state.position, graphs),
      this.#turns,
      clock,
    );
    this.#overviews = new SharedRead(
      currentState,
      (state) => makingOverview(state.catalog, state.position, watches.history.recent),
      this.#turns,
      clock,
      overviewAgeMs,
    );
    this.#watching = new Watching(context, readiness, watches);
    this.#history = watches.history;
  }

  async getInstances(
    name: string,
    filter: InstanceFilter,
    options: ServedOptions = {},
  ): Promise<ReadResponse<readonly InstanceRecord[]>> {
    let isReserved = false;
    const reserveIfLarge = () => {
      const size = filter.instance_id === undefined ? (this.#context.state.catalog.service(name)?.size ?? 0) : 1;
      isReserved = size > mostInstancesToWait;
      return isReserved ? options.reserve?.(memoryOfRecords(size, this.#quotas.used)) : undefined;
    };
    const inService = () => ({ ...filter, services: [name] });
    const { staleness, requester } = await this.#readyToAnswer(inService, options, reserveIfLarge);
    const { revision, leader } = this.position();
    const instances = await this.#turns.inSlices(this.#context.state.catalog.selectingOf(name, filter), requester);
    const value = await this.#recordsOf(instances, isReserved ? {} : options, requester);
    return { value, revision, leader, staleness_ms: staleness };
  }

  async list(query: ListQuery, options: ServedOptions = {}): Promise<ReadResponse<InstancePage>> {
    const { limit = defaultLimit, offset = 0, cursor, ...filter } = query;
    const after = (cursor === undefined ? null : parseCursor(cursor)) ?? undefined;
    const { staleness, requester } = await this.#readyToAnswer(() => filter, options);
    const answer = this.#answer(null, staleness);
    const querying = this.#context.state.catalog.selecting(filter, limit, offset, after);
    const { instances, total, hasMore } = await this.#turns.inSlices(querying, requester);
    const last = instances.at(-1);
    const next = hasMore && last ? cursorAfter(last.registration) : null;
    return { ...answer, value: { instances: await this.#recordsOf(instances, options, requester), total, next } };
  }

  /** Many of them are made in slices. */
  async #recordsOf(
    instances: readonly Instance[],
    { reserve }: ServedOptions,
    requester: Requester,
  ): Promise<readonly InstanceRecord[]> {
    await reserve?.(memoryOfRecords(instances.length, this.#quotas.used));
    const records: InstanceRecord[] = [];
    for (const instance of instances) {
      if (records.length > 0 && records.length % recordsPerTurn === 0) await this.#turns.next(requester);
      records.push(toRecord(instance));
    }
    return records;
  }

  async catalog(query: CatalogQuery = {}, options: ServedOptions = {}): Promise<ReadResponse<CatalogPage>> {
    const { limit = maxLimit, cursor = '', ...filter } = query;
    const { name, services: names } = filter;
    const { staleness, requester } = await this.#readyToAnswer(() => ({ name, services: names }), options);
    const summaries = this.#context.state.catalog.summaries(filter, limit, parseCursor(cursor)?.name);
    const { services, total, hasMore } = await this.#turns.inSlices(summaries, requester);
    const answer = this.#answer(null, staleness);
    await options.reserve?.(bytesPerSummary * services.length);
    const last = services.at(-1);
    const next = hasMore && last ? cursorAfter({ name: last.name, id: '' }) : null;
    return { ...answer, value: { services, total, next } };
  }

  async history(query: HistoryQuery, options: ServedOptions = {}): Promise<ReadResponse<HistoryPage>> {
    await this.#hold(() => instanceFilterOf(query), options, query.types);
    const staleness = await this.#readiness.ready(options);
    const reader = { ...this.#requesterOf(options), reserve: options.reserve };
    const { page, revision, isArchived } = await this.#history.search(query, reader);
    // Each with its earlier values.
    if (!isArchived) await options.reserve?.(memoryOfRecords(2 * page.changes.length, this.#quotas.used));
    return { ...this.#answer(page, staleness), revision };
  }

  async search({ text, limit = defaultSearchLimit }: SearchQuery, options: ServedOptions = {}) {
    const { staleness, requester } = await this.#readyToAnswer(() => ({}), options);
    const answer = this.#answer(null, staleness);
    return {
      ...answer,
      value: await this.#turns.inSlices(searching(this.#context.state.catalog, text, limit), requester),
    };
  }

  async dependencies(options: ServedOptions = {}): Promise<ReadResponse<DependencyGraph>> {
    return this.#share(this.#graphs, memoryOfGraph, options);
  }

  async overview(options: ServedOptions = {}): Promise<ReadResponse<Overview>> {
    if (options.hold) {
      await this.#readiness.ready(options);
      await this.#watching.hold({}, options.hold, options);
      await this.#overviews.untilOld();
    }
    return this.#share(this.#overviews, memoryOfOverview, options);
  }

  async #share<T>(
    reads: SharedRead<T>,
    bytesOf: (value: T) => number,
    options: ServedOptions,
  ): Promise<ReadResponse<T>> {
    const staleness = await this.#readiness.ready(options);
    const { check } = this.#requesterOf(options);
    const readyMs = this.#context.nowMs();
    const { value, revision, atMs } = await reads.result();
    await options.reserve?.(bytesOf(value));
    check?.();
    return { ...this.#answer(value, staleness === null ? null : Math.ceil(staleness + atMs - readyMs)), revision };
  }

  watch(query: WatchQuery, options: ServedOptions = {}): AsyncIterable<WatchEvent> {
    return this.#watching.watch(query, options);
  }

  /**
   * As `#ready`, after the hold if there is one.
   * @param filter what a hold waits for
   * @param reserveInOneService waits for memory, if the search is in one service
   */
  async #readyToAnswer(
    filter: () => InstanceFilter,
    options: ServedOptions,
    reserveInOneService?: () => Promise<void> | undefined,
  ): Promise<{ readonly staleness: number | null; readonly requester: Requester }> {
    // Each `await` costs a few percent of a read.
    if (options.hold) await this.#hold(filter, options);
    this.#complete();
    const requester = this.#requesterOf(options);
    if (!this.#context.state.catalog.isTidy)
      await this.#turns.inSlices(this.#context.state.catalog.tidying(), requester);
    const staleness = await this.#readiness.ready(options);
    const readyMs = this.#context.nowMs();
    const reserving = reserveInOneService
      ? reserveInOneService()
      : options.reserve?.(bytesPerSearchedService * this.#context.state.catalog.services);
    if (reserving) await reserving;
    await options.turn?.(reserveInOneService !== undefined);
    requester.check?.();
    const waitedMs = this.#context.nowMs() - readyMs;
    return { staleness: staleness === null ? null : Math.ceil(staleness + waitedMs), requester };
  }

  /** Long polling, if it is requested. @param types of the changes to wait for; by default all */
  async #hold(filter: () => InstanceFilter, options: ServedOptions, types?: readonly ChangeType[]): Promise<void> {
    if (!options.hold) return;
    await this.#readiness.ready(options);
    await this.#watching.hold(filter(), options.hold, options, types);
  }

  /** Its work ends when the request times out or the client goes away. */
  #requesterOf(options: ServedOptions): Requester {
    const timeoutMs = this.#readiness.timeoutMs(options);
    const untilMs = this.#context.nowMs() + timeoutMs;
    const check = () => {
      if (this.#context.nowMs() < untilMs && !options.isGone?.()) return;
      throw new RegistryError(
        'service_unavailable',
        `The query did not end within ${timeoutMs} ms. Retry in a moment, ask another member, or ask for less, for example for one service.`,
        { retryAfterSeconds: 1 },
      );
    };
    return { client: options.client, check };
  }

  /** Nobody waits for it: with a million instances it takes a second, and a search that goes in order less. */
  #complete(): void {
    const state = this.#context.state;
    if (state.catalog.isComplete || this.#isCompleting) return;
    this.#isCompleting = true;
    void this.#turns.inSlices(state.catalog.completing()).finally(() => {
      this.#isCompleting = false;
    });
  }

  /** Resolves when this member has applied all writes that were acknowledged before. */
  catchUp(): Promise<void> {
    return this.#readiness.catchUp({});
  }

  position() {
    return { revision: this.#context.state.position.revision, leader: this.#context.standing.leaderId };
  }

  #answer<T>(value: T, staleness_ms: number | null): ReadResponse<T> {
    const { revision, leader } = this.position();
    return { value, revision, leader, staleness_ms };
  }
}
