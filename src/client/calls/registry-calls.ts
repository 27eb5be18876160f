import type { Explanation, WhyQuery } from '../../shared/model/causes/explanation.ts';
import type { DependencyGraph } from '../../shared/model/dependencies.ts';
import type { NodeMaintenanceResult } from '../../shared/model/drains/node-drains.ts';
import type { FigureHistory } from '../../shared/model/figures.ts';
import type { HistoryPage, HistoryQuery } from '../../shared/model/history.ts';
import type { LockService } from '../../shared/model/locks/lock-service.ts';
import type { ListedNode } from '../../shared/model/nodes/listed-nodes.ts';
import type { Overview, SearchHit, SearchQuery, WatcherRecord } from '../../shared/model/overview.ts';
import type { GroupedWatchQuery, StreamedEvent } from '../../shared/model/queries/grouped-watch.ts';
import { checkFilters } from '../../shared/model/queries/query-parameters.ts';
import type {
  AnyWatchEvent,
  DeregistrationResult,
  HeartbeatResult,
  HeartbeatsResult,
  MaintenanceResult,
  ResignationResult,
  WatchEvent,
} from '../../shared/model/results.ts';
import type {
  CallOptions,
  CapabilityQuery,
  CatalogPage,
  ClusterService,
  ClusterStatus,
  ClusterWatchQuery,
  HealthReport,
  InstancePage,
  InstanceWatchQuery,
  ListQuery,
  ReadOptions,
  ReadResponse,
  RegistryService,
  ReportQuery,
  StatusOptions,
} from '../../shared/model/service.ts';
import type { SourceService } from '../../shared/model/sources/source-service.ts';
import { withLongNames } from '../../shared/replicated/environment-names.ts';
import { type ErrorProblem, invalidParameter, RegistryError } from '../../shared/replicated/errors.ts';
import type { ExpectationResult } from '../../shared/replicated/expectation.ts';
import type { CatalogQuery, InstanceFilter } from '../../shared/replicated/queries/catalog-queries.ts';
import type { HeartbeatTarget, InstanceRecord, RegistrationResult } from '../../shared/replicated/records.ts';
import {
  checkGuard,
  checkInstance,
  checkLeaseId,
  checkReason,
  checkText,
  checkWhyQuery,
  newIdempotencyKey,
  selectsNothing,
  withId,
} from './arguments.ts';
import { Attempts, type CallSettings, minAttemptMs, type Rules, read, shareOfWait } from './attempts.ts';
import { isMembersNotFound, isWorthAnother } from './call-errors.ts';
import type { Facilities } from './facilities.ts';
import { jsonCopy } from './json-copy.ts';
import { LockCalls } from './lock-calls.ts';
import type { ClientTransport, RemoteMember } from './member.ts';
import type { KnownMember } from './members.ts';
import { SourceCalls } from './source-calls.ts';
import { warnOnce } from './warnings.ts';
import { type WatchCallOptions, Watches } from './watches.ts';

/** A member that hangs delays the responses of all others by this time. */
const eachMemberMs = 2_000;

/** @internal */
export interface WatchersAtMembers {
  readonly watchers: readonly WatcherRecord[];
  readonly members: number;
}

const write: Rules<never> = { isWrite: true };
/** One batch has the heartbeats of all instances that a client keeps, so it must not wait for other requests. */
const heartbeats: Rules<never> = { isWrite: true, isUnlimited: true };

/** Offers the registry's calls for a whole cluster: each call and each watch goes to a member that works. */
export class RegistryCalls implements RegistryService, ClusterService {
  /** The single requests for locks. `ManifestClient.withLock` also renews a lock and notices its loss. */
  readonly locks: LockService;
  /** The single requests for sources. The syncs of the command line also renew a source and recover it. */
  readonly sources: SourceService;
  readonly #attempts: Attempts;
  readonly #watches: Watches;

  /** Connections are opened by the first call. @throws RegistryError `invalid_parameter` */
  constructor(transport: ClientTransport, addresses: readonly string[], settings: CallSettings = {}) {
    this.#attempts = new Attempts(transport, addresses, settings);
    this.#watches = new Watches(this.#attempts);
    this.locks = new LockCalls(this.#attempts);
    this.sources = new SourceCalls(this.#attempts);
  }

  /** The gateway sends calls of its own with the same retries. @internal */
  protected get attempts(): Attempts {
    return this.#attempts;
  }

  get facilities(): Facilities {
    return this.#attempts.facilities;
  }

  get timeoutMs(): number {
    return this.#attempts.timeoutMs;
  }

  /** This signal is aborted when the client is closed. */
  get closing(): AbortSignal {
    return this.#attempts.closing;
  }

  /**
   * The members whose last attempt did not fail. The one in use comes first.
   * @internal
   */
  get workingMembers(): readonly Pick<KnownMember, 'address' | 'node' | 'isGiven'>[] {
    return this.#attempts.members.working;
  }

  /** See `Members.ownEnvironment`. @internal */
  set ownEnvironment(environment: string | undefined) {
    this.#attempts.members.ownEnvironment = environment;
  }

  /** See `Members.clusterChanges`. @internal */
  get clusterChanges(): number {
    return this.#attempts.members.clusterChanges;
  }

  /** Ends the connections. Calls in progress fail. */
  close(): void {
    this.#attempts.close();
  }

  /** Works like `close`, but releases and resignations are still sent until `lastCalls` settles. @internal */
  closeAfter(lastCalls: Promise<unknown>): void {
    this.#attempts.close(lastCalls);
  }

  /** Finds the other members in the background. A program that keeps running needs them when its member fails. */
  discover(): void {
    void this.#attempts.members.discover(this.#attempts.members.choose());
  }

  /** @throws RegistryError `outcome_unknown` has the id in `details.instance_id`: the caller may not know it yet */
  async register(input: unknown, options: CallOptions = {}): Promise<RegistrationResult> {
    const registration = withId(input, this.facilities);
    checkLeaseId(registration);
    try {
      return await this.#write(options, write, (member, attempt) => member.register(registration, attempt));
    } catch (error) {
      if (!(error instanceof RegistryError) || error.code !== 'outcome_unknown') throw error;
      const details = { ...error.details, instance_id: registration.id };
      throw new RegistryError(error.code, error.message, { details, retryAfterSeconds: error.retryAfterSeconds });
    }
  }

  /** Sends all attempts of a write with one idempotency key, so that a late attempt cannot undo a newer write. */
  #write<Result>(
    options: CallOptions,
    rules: Rules<Result>,
    send: (member: RemoteMember, attempt: CallOptions) => Promise<Result>,
  ): Promise<Result> {
    const { idempotencyKey = newIdempotencyKey(this.facilities) } = options;
    return this.#attempts.call(options, rules, (member, attempt) => send(member, { ...attempt, idempotencyKey }));
  }

  heartbeat(target: unknown, options: CallOptions = {}): Promise<HeartbeatResult> {
    return this.#attempts.call(options, write, (member, attempt) => member.heartbeat(target, attempt));
  }

  /** Works like `heartbeat`, but does not wait for other requests, because a late one costs the leadership. @internal */
  leaderHeartbeat(target: HeartbeatTarget, options: CallOptions): Promise<HeartbeatResult> {
    return this.#attempts.call(options, heartbeats, (member, attempt) => member.heartbeat(target, attempt));
  }

  heartbeats(targets: readonly unknown[], options: CallOptions = {}): Promise<HeartbeatsResult> {
    return this.#attempts.call(options, heartbeats, (member, attempt) => member.heartbeats(targets, attempt));
  }

  /**
   * After a deregistration has reached no member, the next deregistrations get only one short attempt. A program that
   * ends may have many instances, and their leases expire anyway.
   * @param maxMs limits the client's default timeout
   */
  async deregister(target: unknown, options: CallOptions = {}, maxMs = Infinity): Promise<DeregistrationResult> {
    checkInstance(target);
    checkReason(target);
    const { members } = this.#attempts;
    const defaultMs = members.isOutage ? minAttemptMs : Math.min(this.timeoutMs, maxMs);
    const timeoutMs = options.timeoutMs ?? defaultMs;
    const rules: Rules<DeregistrationResult> = {
      isWrite: true,
      doneAlready: (error) => deregisteredBefore(error, target as HeartbeatTarget),
    };
    try {
      return await this.#write({ ...options, timeoutMs }, rules, (member, attempt) =>
        member.deregister(target, attempt),
      );
    } catch (error) {
      if (error instanceof RegistryError && isWorthAnother(error)) members.noteOutage();
      throw error;
    }
  }

  async update(update: unknown, options: CallOptions = {}): Promise<InstanceRecord> {
    const changes = withLongNames(jsonCopy(update));
    checkInstance(changes);
    const { warnings, ...record }: InstanceRecord & Pick<RegistrationResult, 'warnings'> = await this.#write(
      options,
      write,
      (member, attempt) => member.update(changes, attempt),
    );
    warnOnce({ name: record.name, warnings });
    return record;
  }

  async setMaintenance(update: unknown, options: CallOptions = {}): Promise<MaintenanceResult> {
    const changes = jsonCopy(update);
    checkInstance(changes);
    checkReason(changes);
    checkGuard(changes);
    return this.#write(options, write, (member, attempt) => member.setMaintenance(changes, attempt));
  }

  async setNodeMaintenance(update: unknown, options: CallOptions = {}): Promise<NodeMaintenanceResult> {
    const changes = jsonCopy(update);
    checkText('node', Object(changes).node);
    checkReason(changes);
    checkGuard(changes);
    return this.#write(options, write, (member, attempt) =>
      member.setNodeMaintenance(changes, attempt).catch(explainUnknownCall),
    );
  }

  async expect(expectation: unknown, options: CallOptions = {}): Promise<ExpectationResult> {
    const stated = withLongNames(jsonCopy(expectation));
    checkText('name', Object(stated).name);
    return this.#write(options, write, (member, attempt) => member.expect(stated, attempt).catch(explainUnknownCall));
  }

  async reportCalls(report: unknown, options: CallOptions = {}): Promise<void> {
    // A report takes no place that a heartbeat could need. A member that does not take reports does not count as failed.
    const rules = { isWrite: true, isUnlimited: true, expectsNotFound: true };
    await this.#attempts.call(options, rules, (member, attempt) => member.reportCalls(report, attempt));
  }

  async resign(resignation: unknown, options: CallOptions = {}): Promise<ResignationResult> {
    checkInstance(resignation);
    const rules = { isWrite: true, isUnlimited: true, outlivesClose: true };
    return this.#write(options, rules, (member, attempt) => member.resign(resignation, attempt));
  }

  async getInstances(
    name: string,
    filter: InstanceFilter = {},
    options: ReadOptions = {},
  ): Promise<ReadResponse<readonly InstanceRecord[]>> {
    checkText('name', name);
    if (selectsNothing(filter)) return withoutRequest([]);
    return this.#read(options, (member, attempt) => member.getInstances(name, withLongNames(filter), attempt));
  }

  list(query: ListQuery = {}, options: ReadOptions = {}): Promise<ReadResponse<InstancePage>> {
    if (selectsNothing(query)) return Promise.resolve(withoutRequest({ instances: [], total: 0, next: null }));
    return this.#read(options, (member, attempt) => member.list(withLongNames(query), attempt));
  }

  catalog(query: CatalogQuery = {}, options: ReadOptions = {}): Promise<ReadResponse<CatalogPage>> {
    if (selectsNothing(query)) return Promise.resolve(withoutRequest({ services: [], total: 0, next: null }));
    return this.#read(options, (member, attempt) => member.catalog(withLongNames(query), attempt));
  }

  history(query: HistoryQuery = {}, options: ReadOptions = {}): Promise<ReadResponse<HistoryPage>> {
    if (selectsNothing(query)) return Promise.resolve(withoutRequest(emptyHistory));
    return this.#read(options, (member, attempt) => member.history(withLongNames(query), attempt));
  }

  async why(query: WhyQuery, options: ReadOptions = {}): Promise<ReadResponse<Explanation>> {
    checkWhyQuery(query);
    return this.#read(options, (member, attempt) =>
      member.why(withLongNames(query), attempt).catch(explainUnknownCall),
    );
  }

  async search(query: SearchQuery, options: ReadOptions = {}): Promise<ReadResponse<readonly SearchHit[]>> {
    checkText('text', query.text);
    checkFilters({ limit: query.limit });
    return this.#read(options, (member, attempt) => member.search(query, attempt));
  }

  capabilities(query: CapabilityQuery, options: ReadOptions = {}): Promise<ReadResponse<readonly InstanceRecord[]>> {
    return this.#read(options, (member, attempt) => member.capabilities(withLongNames(query), attempt));
  }

  dependencies({ environment, ...options }: ReadOptions & ReportQuery = {}): Promise<ReadResponse<DependencyGraph>> {
    return this.#read(options, (member, attempt) => member.dependencies({ ...attempt, environment }));
  }

  overview({ environment, ...options }: ReadOptions & ReportQuery = {}): Promise<ReadResponse<Overview>> {
    return this.#read(options, (member, attempt) => member.overview({ ...attempt, environment }));
  }

  /** The command `nodes` uses this call. @internal */
  nodes(): Promise<readonly ListedNode[]> {
    const ask = (member: RemoteMember, attempt: CallOptions) =>
      member.nodes?.(attempt) ?? Promise.reject(invalidParameter('members', 'Only the REST API lists the nodes.'));
    return this.#attempts.call({}, read, ask).catch(explainUnknownCall);
  }

  status(options: StatusOptions = {}): Promise<ClusterStatus> {
    return this.#attempts.call(options, read, (member, attempt) => member.status({ ...options, ...attempt }));
  }

  health(options: CallOptions = {}): Promise<HealthReport> {
    return this.#attempts.call(options, read, (member, attempt) => member.health(attempt));
  }

  async watchers(service: string, options: CallOptions = {}): Promise<readonly WatcherRecord[]> {
    checkText('service', service);
    return this.#attempts.call(options, read, (member, attempt) => member.watchers(service, attempt));
  }

  /**
   * Asks each member once, because each knows only its own watchers.
   * @returns also the number of members that responded
   * @internal
   */
  async watchersAtMembers(service: string): Promise<WatchersAtMembers> {
    // Two addresses can lead to the same member.
    const members = new Map(this.#attempts.members.working.map(({ node, member }) => [node, member]));
    const responses = await Promise.allSettled(
      [...members.values()].map((member) => member.watchers(service, { timeoutMs: eachMemberMs })),
    );
    const lists = responses.flatMap((response) => (response.status === 'fulfilled' ? [response.value] : []));
    if (lists.length === 0) lists.push(await this.watchers(service));
    // The address of a load balancer can also lead to a member that has responded already.
    const byMember = new Map(lists.map((list, i) => [list[0]?.member ?? i, list]));
    return { watchers: [...byMember.values()].flat(), members: byMember.size };
  }

  figures(options: CallOptions = {}): Promise<FigureHistory> {
    return this.#attempts.call(options, read, (member, attempt) => member.figures(attempt));
  }

  /** See `Watches.watch`. */
  watch(query: GroupedWatchQuery, options?: WatchCallOptions): AsyncGenerator<StreamedEvent, void>;
  watch(query: InstanceWatchQuery, options?: WatchCallOptions): AsyncGenerator<WatchEvent, void>;
  watch(query: ClusterWatchQuery, options?: WatchCallOptions): AsyncGenerator<AnyWatchEvent, void>;
  watch(query: ClusterWatchQuery, options: WatchCallOptions = {}): AsyncGenerator<StreamedEvent, void> {
    return this.#watches.watch(withLongNames(query), options);
  }

  async #read<Result>(
    options: ReadOptions,
    attempt: (member: RemoteMember, options: ReadOptions) => Promise<Result>,
  ): Promise<Result> {
    const { longPoll, consistency } = options;
    if (!longPoll)
      return this.#attempts.call(options, read, (member, given) => attempt(member, { ...given, consistency }));
    const rules = { isWrite: false, isUnlimited: true, waitMs: longPoll.waitMs * shareOfWait };
    const signal = options.signal ?? longPoll.signal;
    const untilMs = this.#attempts.nowMs() + longPoll.waitMs;
    try {
      return await this.#attempts.call({ ...options, signal }, rules, (member, given) => {
        const waitMs = Math.max(0, Math.round(untilMs - this.#attempts.nowMs()));
        return attempt(member, { ...given, consistency, longPoll: { after: longPoll.after, waitMs } });
      });
    } catch (error) {
      if (!longPoll.signal?.aborted) throw error;
      throw new RegistryError('service_unavailable', 'The wait for a change was ended. Send the query again.', {
        retryAfterSeconds: 1,
      });
    }
  }
}

const emptyHistory: HistoryPage = {
  changes: [],
  total: 0,
  failures: 0,
  begins_after: 0,
  begins_at: new Date(0).toISOString(),
  next: null,
  searched_back_to: new Date(0).toISOString(),
  intervals: [],
  interval_seconds: 1,
};

function explainUnknownCall(error: unknown): never {
  if (!isMembersNotFound(error)) throw error;
  const message =
    'The registry runs an older release, which does not have this call. Upgrade the members and gateways.';
  throw new RegistryError('not_found', message, { details: { problem: 'older_release' satisfies ErrorProblem } });
}

function withoutRequest<T>(value: T): ReadResponse<T> {
  return { value, revision: 0, leader: null, staleness_ms: null };
}

/** Treats "not found" as success, for a deregistration whose earlier attempt may have removed the instance. */
function deregisteredBefore(
  { code, details }: RegistryError,
  { name, id }: HeartbeatTarget,
): DeregistrationResult | null {
  if (code !== 'service_not_found') return null;
  const reported = details?.deregistered_at;
  return {
    message: `Instance '${id}' of service '${name}' is deregistered.`,
    deregistered_at: typeof reported === 'string' ? reported : new Date().toISOString(),
  };
}
