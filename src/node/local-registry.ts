import { type ClientCommand, encodeCommand } from '../registry/commands.ts';
import { cursorAfter, parseCursor } from '../registry/cursor.ts';
import type { DependencyGraph } from '../registry/dependencies.ts';
import { GraphMaker } from '../registry/dependency-graph.ts';
import { RegistryError } from '../registry/errors.ts';
import type { HistoryPage, HistoryQuery } from '../registry/history.ts';
import { defaultSearchLimit } from '../registry/history-queries.ts';
import type { TtlPolicy } from '../registry/lease-times.ts';
import type { ApplyOutcome, CommandResult, Instance, RegisterCommand, RegistryEvent } from '../registry/machine.ts';
import type { Overview, SearchQuery } from '../registry/overview.ts';
import { defaultLimit, maxLimit } from '../registry/queries.ts';
import type {
  ChangeType,
  DeregistrationResult,
  HeartbeatResult,
  HeartbeatsResult,
  InstanceRecord,
  InstanceUpdate,
  MaintenanceResult,
  Registration,
  RegistrationBody,
  RegistrationResult,
  WatchEvent,
} from '../registry/records.ts';
import type { RegistryState } from '../registry/registry-state.ts';
import type {
  CatalogPage,
  CatalogQuery,
  InstanceFilter,
  InstancePage,
  ListQuery,
  ReadResponse,
  RegistryService,
  ServedOptions,
  WatchQuery,
} from '../registry/service.ts';
import { parseHeartbeatTarget, parseMaintenance, parseRegistration, parseUpdate } from '../registry/validation.ts';
import { formatTimestamp, toRecord } from '../registry/views.ts';
import { ClientShares, type EndRegistration } from './client-shares.ts';
import type { Clock, Random } from './environment.ts';
import { HeartbeatGatherer } from './heartbeat-gatherer.ts';
import { Heartbeats } from './heartbeats.ts';
import { HistoryReader } from './history-reader.ts';
import { checkWriter, type WriteOptions } from './members-service.ts';
import { memoryOfCommand, type Quotas } from './quotas.ts';
import type { ReadGate } from './read-gate.ts';
import { type FoundingState, Readiness, type ReadinessSettings } from './readiness.ts';
import {
  bytesPerSearchedService,
  bytesPerSummary,
  memoryOfGraph,
  memoryOfOverview,
  memoryOfRecords,
} from './response-memory.ts';
import { SharedRead } from './shared-read.ts';
import { type Requester, Turns } from './turns.ts';
import { Updates } from './updates.ts';
import type { WatchHub } from './watch-hub.ts';
import { Watching } from './watching.ts';
import { refusal, requestIdOf, type WriteQueue } from './write-queue.ts';

/** Draws of an instance id before this member takes one that is in use after all. */
const maxIdDraws = 8;

/** Records made before sockets and timers get their turn. */
const recordsPerTurn = 500;

/** In larger services, what a search has found takes too much memory to wait with it. */
const mostInstancesToWait = 500;

/** Long polls get a new overview at most this often, however much changes. */
const overviewAgeMs = 1_000;

export interface LocalRegistryHost {
  state(): RegistryState;
  leader(): string | null;
  nowMs(): number;
  wake(): void;
  founding(): FoundingState;
  /**
   * @param arrivedMs now by default
   * @throws RegistryError when a write that arrived then may have waited while this process was paused
   */
  rejectOldWrite(arrivedMs: number | undefined): void;
  /** @throws RegistryError for a command that a member may not know yet */
  checkLevel(command: ClientCommand): void;
}

export interface LocalRegistrySettings extends ReadinessSettings {
  readonly ttlPolicy: TtlPolicy;
  readonly validateDependencies: boolean;
}

/** The registry as this member offers it: commands through the log, reads from its own state. */
export class LocalRegistry implements RegistryService {
  readonly #host: LocalRegistryHost;
  readonly #settings: LocalRegistrySettings;
  readonly #writes: WriteQueue;
  readonly #readiness: Readiness;
  readonly #random: Random;
  readonly #quotas: Quotas;
  readonly #shares = new ClientShares();
  readonly #gatherer: HeartbeatGatherer;
  readonly #heartbeats: Heartbeats;
  readonly #updates: Updates;
  readonly #watching: Watching;
  readonly #history: HistoryReader;
  readonly #clock: Clock;
  readonly #bootId: string;
  readonly #turns: Turns;
  #isCompleting = false;
  readonly #graphs: SharedRead<DependencyGraph>;
  readonly #overviews: SharedRead<Overview>;
  #requests = 0;

  constructor(
    host: LocalRegistryHost,
    settings: LocalRegistrySettings,
    writes: WriteQueue,
    reads: ReadGate,
    watches: WatchHub,
    quotas: Quotas,
    clock: Clock,
    random: Random,
  ) {
    this.#host = host;
    this.#settings = settings;
    this.#writes = writes;
    this.#turns = new Turns(clock);
    this.#readiness = new Readiness(() => host.founding(), settings, reads, clock, this.#turns);
    const graphs = new GraphMaker();
    this.#graphs = new SharedRead(host, (state) => graphs.makingOf(state), this.#turns, clock);
    this.#overviews = new SharedRead(
      host,
      (state) => state.describing(watches.history),
      this.#turns,
      clock,
      overviewAgeMs,
    );
    this.#clock = clock;
    this.#random = random;
    this.#quotas = quotas;
    this.#bootId = random.hex(16);
    this.#watching = new Watching(
      { state: () => host.state(), ready: (options) => this.#readiness.ready(options) },
      watches,
      clock,
      this.#turns,
      random,
    );
    this.#history = new HistoryReader(() => watches.history, this.#turns, watches.archive);
    this.#gatherer = new HeartbeatGatherer(
      (command) => this.#submit(command, {}),
      () => host.wake(),
    );
    this.#heartbeats = new Heartbeats(
      { state: () => host.state(), level: (options) => this.#readiness.level(options) },
      this.#gatherer,
      this.#turns,
    );
    this.#updates = new Updates(
      {
        state: () => host.state(),
        nowMs: () => host.nowMs(),
        notUpdatable: (update, instance) => this.#heartbeats.notRenewable(update, instance),
        submit: (command, update, options) => this.#submitUpdate(command, update, options),
      },
      settings.validateDependencies,
    );
  }

  /** Called once a turn, before writes leave. */
  flush(): void {
    this.#gatherer.flush();
  }

  /** Ends heartbeats that were not submitted yet, and all from now on. */
  close(error: RegistryError): void {
    this.#gatherer.close(error);
  }

  async register(input: unknown, options: WriteOptions = {}): Promise<RegistrationResult> {
    const registration = parseRegistration(input, this.#settings.ttlPolicy, (name) => this.#makeId(name));
    checkWriter(registration.name, options);
    let end: EndRegistration;
    try {
      end = this.#beginRegistration(registration, options);
    } catch (error) {
      if (this.#readiness.isUpToDate) throw error;
      // An old state can be full although the registry is not, and clients do not try another member after 429.
      await this.#readiness.level(options);
      end = this.#beginRegistration(registration, options);
    }
    const endWithLease = () => end(this.#host.state().find(registration.name, registration.id));
    try {
      const { lease_id: leaseId } = input as RegistrationBody;
      // After a loss of data, services that need each other could otherwise never register again.
      const validateDependencies = this.#settings.validateDependencies && leaseId === undefined;
      const command = { type: 'register', registration, validateDependencies, leaseId } as const;
      // Members can have another setting, and a repeated registration can have a lease.
      const { result } = await this.#submit(command, options, { type: 'register', registration });
      if (result.type !== 'registered') throw refusal(result);
      endWithLease();
      // A repeated registration is not carried out again, and the instance can have been removed since.
      const isListed = this.#host.state().leaseIdOf(registration.name, registration.id) !== null;
      return isListed ? result.result : { ...result.result, status: 'down' };
    } catch (error) {
      // Otherwise a client that never waits for responses could fill the registry.
      if (error instanceof RegistryError && error.code === 'outcome_unknown')
        this.#clock.after(this.#settings.requestTimeoutMs, endWithLease);
      else end();
      throw error;
    }
  }

  /** @returns as `ClientShares.begin`. @throws RegistryError when a quota is reached */
  #beginRegistration(registration: Registration, { client }: ServedOptions): EndRegistration {
    const holder = client === undefined ? undefined : this.#shares.of(client);
    // The leader checks the quotas again, with the registrations of all members.
    const added = this.#quotas.check(registration, this.#shares.inProgress, holder);
    return client === undefined ? () => {} : this.#shares.begin(client, registration, added);
  }

  /** Events that were applied to the state of this member. */
  applied({ type, instance, previous }: RegistryEvent): void {
    if (type === 'updated' && previous?.leaseId === instance.leaseId) {
      this.#shares.updated(instance, previous);
      return;
    }
    const ended = type === 'updated' ? previous : type === 'deregistered' || type === 'expired' ? instance : null;
    if (ended) this.#shares.ended(ended);
  }

  /** The state was replaced by a snapshot. */
  restored(): void {
    this.#shares.clear();
  }

  /**
   * Eight digits are few for a big service, and a registration under an id in use would push a running instance off the
   * list; so an id that is listed, or still gets 410, is drawn again.
   */
  #makeId(name: string): string {
    const state = this.#host.state();
    let id = '';
    for (let draw = 0; draw < maxIdDraws; draw++) {
      id = `${name}-${this.#random.hex(8)}`;
      if (!state.find(name, id) && !state.tombstone(name, id)) break;
    }
    return id;
  }

  async deregister(input: unknown, options: WriteOptions = {}): Promise<DeregistrationResult> {
    const { name, id, lease_id } = parseHeartbeatTarget(input);
    checkWriter(name, options);
    const { result } = await this.#submit({ type: 'deregister', name, id, leaseId: lease_id ?? null }, options);
    if (result.type !== 'deregistered') throw refusal(result);
    return {
      message: `Instance '${id}' of service '${name}' is deregistered.`,
      deregistered_at: formatTimestamp(result.deregisteredAtMs),
    };
  }

  async update(input: unknown, options: WriteOptions = {}): Promise<InstanceRecord> {
    const update = parseUpdate(input);
    checkWriter(update.name, options);
    const untilMs = this.#host.nowMs() + this.#readiness.timeoutMs(options);
    await this.#readiness.level(options);
    return this.#updates.update(update, options, untilMs);
  }

  async #submitUpdate(command: RegisterCommand, update: InstanceUpdate, options: WriteOptions): Promise<CommandResult> {
    const end = this.#beginRegistration(command.registration, options);
    // The instance stays counted for the client that registered it.
    const { result } = await this.#submit(command, options, { type: 'update', update }).finally(() => end());
    if (result.type === 'refused') throw refusal(result);
    return result;
  }

  async setMaintenance(input: unknown, options: WriteOptions = {}): Promise<MaintenanceResult> {
    const update = parseMaintenance(input);
    const { name, id } = update;
    checkWriter(name, options);
    const command = { type: 'set-maintenance', ...update } as const;
    // An older leader could not say which members to upgrade.
    await this.#readiness.level(options);
    this.#host.checkLevel(command);
    const { result } = await this.#submit(command, options);
    if (result.type !== 'maintenance') throw refusal(result);
    const { draining, weight, revision } = result;
    return { name, id, draining, weight, revision };
  }

  heartbeat(input: unknown, options: WriteOptions = {}): Promise<HeartbeatResult> {
    return this.#heartbeats.renew(input, options);
  }

  heartbeats(inputs: readonly unknown[], options: WriteOptions = {}): Promise<HeartbeatsResult> {
    return this.#heartbeats.renewAll(inputs, options);
  }

  async getInstances(
    name: string,
    filter: InstanceFilter,
    options: ServedOptions = {},
  ): Promise<ReadResponse<readonly InstanceRecord[]>> {
    let isReserved = false;
    const reserveIfLarge = () => {
      const size = filter.instance_id === undefined ? this.#host.state().sizeOf(name) : 1;
      isReserved = size > mostInstancesToWait;
      return isReserved ? options.reserve?.(memoryOfRecords(size, this.#quotas.used)) : undefined;
    };
    const inService = () => ({ ...filter, services: [name] });
    const { staleness, requester } = await this.#readyToAnswer(inService, options, reserveIfLarge);
    const { revision, leader } = this.position();
    const instances = await this.#turns.inSlices(this.#host.state().queryingOf(name, filter), requester);
    const value = await this.#recordsOf(instances, isReserved ? {} : options, requester);
    return { value, revision, leader, staleness_ms: staleness };
  }

  async list(query: ListQuery, options: ServedOptions = {}): Promise<ReadResponse<InstancePage>> {
    const { limit = defaultLimit, offset = 0, cursor, ...filter } = query;
    const after = (cursor === undefined ? null : parseCursor(cursor)) ?? undefined;
    const { staleness, requester } = await this.#readyToAnswer(() => filter, options);
    const answer = this.#answer(null, staleness);
    const querying = this.#host.state().querying(filter, limit, offset, after);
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

  /** @param write what the client asked for: another copy with the same idempotency key changes nothing */
  async #submit(command: ClientCommand, options: ServedOptions, write: unknown = command): Promise<ApplyOutcome> {
    // Old heartbeats are accepted: otherwise running instances could be removed before their next one. An instance that
    // ended during the pause stays listed for one more lease (docs/consistency.md, "Requests that waited during a pause").
    if (command.type !== 'heartbeats') this.#host.rejectOldWrite(options.arrivedMs);
    if (!this.#readiness.isServing) {
      return this.#readiness.untilServing(options).then(() => this.#submit(command, options, write));
    }
    const { idempotencyKey } = options;
    const requestId =
      idempotencyKey === undefined
        ? `${this.#bootId}-${(this.#requests++).toString(36)}`
        : requestIdOf(write, idempotencyKey);
    const encoded = encodeCommand(requestId, command);
    return this.#writes.submit(
      requestId,
      encoded,
      command.type,
      this.#readiness.timeoutMs(options),
      memoryOfCommand(command),
    );
  }

  async catalog(query: CatalogQuery = {}, options: ServedOptions = {}): Promise<ReadResponse<CatalogPage>> {
    const { limit = maxLimit, cursor = '', ...filter } = query;
    const { name, services: names } = filter;
    const { staleness, requester } = await this.#readyToAnswer(() => ({ name, services: names }), options);
    const summaries = this.#host.state().summaries(filter, limit, parseCursor(cursor)?.name);
    const { services, total, hasMore } = await this.#turns.inSlices(summaries, requester);
    const answer = this.#answer(null, staleness);
    await options.reserve?.(bytesPerSummary * services.length);
    const last = services.at(-1);
    const next = hasMore && last ? cursorAfter({ name: last.name, id: '' }) : null;
    return { ...answer, value: { services, total, next } };
  }

  async history({ types, ...query }: HistoryQuery, options: ServedOptions = {}): Promise<ReadResponse<HistoryPage>> {
    const { before: _before, grouped: _grouped, limit: _limit, ...filter } = query;
    await this.#hold(() => filter, options, types);
    const staleness = await this.#readiness.ready(options);
    const { page, revision, isArchived } = await this.#history.read({ types, ...query }, options);
    // Each with its earlier values.
    if (!isArchived) await options.reserve?.(memoryOfRecords(2 * page.changes.length, this.#quotas.used));
    return { ...this.#answer(page, staleness), revision };
  }

  async search({ text, limit = defaultSearchLimit }: SearchQuery, options: ServedOptions = {}) {
    const { staleness, requester } = await this.#readyToAnswer(() => ({}), options);
    const answer = this.#answer(null, staleness);
    return { ...answer, value: await this.#turns.inSlices(this.#host.state().searching(text, limit), requester) };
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
    const readyMs = this.#host.nowMs();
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
    if (!this.#host.state().isTidy) await this.#turns.inSlices(this.#host.state().tidying(), requester);
    const staleness = await this.#readiness.ready(options);
    const readyMs = this.#host.nowMs();
    const reserving = reserveInOneService
      ? reserveInOneService()
      : options.reserve?.(bytesPerSearchedService * this.#host.state().serviceCount);
    if (reserving) await reserving;
    await options.turn?.(reserveInOneService !== undefined);
    requester.check?.();
    const waitedMs = this.#host.nowMs() - readyMs;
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
    const untilMs = this.#host.nowMs() + timeoutMs;
    const check = () => {
      if (this.#host.nowMs() < untilMs && !options.isGone?.()) return;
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
    const state = this.#host.state();
    if (state.isComplete || this.#isCompleting) return;
    this.#isCompleting = true;
    void this.#turns.inSlices(state.completing()).finally(() => {
      this.#isCompleting = false;
    });
  }

  /** Resolves when this member has applied all writes that were acknowledged before. */
  level(): Promise<void> {
    return this.#readiness.level({});
  }

  position() {
    return { revision: this.#host.state().revision, leader: this.#host.leader() };
  }

  #answer<T>(value: T, staleness_ms: number | null): ReadResponse<T> {
    const { revision, leader } = this.position();
    return { value, revision, leader, staleness_ms };
  }
}
