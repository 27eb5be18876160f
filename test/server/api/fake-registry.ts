import { EventHistory } from '../../../src/projections/history/event-history.ts';
import { PastChanges } from '../../../src/projections/history/past-changes.ts';
import { emptyState } from '../../../src/projections/roster/projected-state.ts';
import { makingOverview } from '../../../src/projections/views/overview-maker.ts';
import { searching } from '../../../src/projections/views/search.ts';
import { inOneGo } from '../../../src/shared/base/slices.ts';
import type { Explanation, WhyQuery } from '../../../src/shared/model/causes/explanation.ts';
import type { DependencyGraph } from '../../../src/shared/model/dependencies.ts';
import type { NodeMaintenanceResult } from '../../../src/shared/model/drains/node-drains.ts';
import { byFigure, type FigureHistory } from '../../../src/shared/model/figures.ts';
import type { HistoryPage, HistoryQuery } from '../../../src/shared/model/history.ts';
import { defaultTtlPolicy } from '../../../src/shared/model/lease-times.ts';
import type { Overview, SearchQuery, WatcherRecord } from '../../../src/shared/model/overview.ts';
import { cursorAfter, parseCursor } from '../../../src/shared/model/queries/cursor.ts';
import type { StreamedEvent } from '../../../src/shared/model/queries/grouped-watch.ts';
import type {
  DeregistrationResult,
  HeartbeatFailure,
  HeartbeatResult,
  HeartbeatsResult,
  MaintenanceResult,
  ResignationResult,
  WatchEvent,
} from '../../../src/shared/model/results.ts';
import type {
  CallOptions,
  CapabilityQuery,
  CatalogPage,
  ClusterService,
  ClusterStatus,
  HealthReport,
  InstancePage,
  ListQuery,
  ReadResponse,
  RegistryService,
  ServedOptions,
  StatusOptions,
  WatchOptions,
  WatchQuery,
} from '../../../src/shared/model/service.ts';
import { parseCallReport } from '../../../src/shared/model/validation/call-report-request.ts';
import {
  parseDeregistration,
  parseHeartbeatTargets,
  parseRegistration,
  parseUpdate,
  updated,
} from '../../../src/shared/model/validation/instance-requests.ts';
import { parseNodeMaintenance } from '../../../src/shared/replicated/drains/node-request.ts';
import { RegistryError } from '../../../src/shared/replicated/errors.ts';
import type { ExpectationResult } from '../../../src/shared/replicated/expectation.ts';
import { capabilitiesAt } from '../../../src/shared/replicated/feature-levels.ts';
import type { Instance } from '../../../src/shared/replicated/machine.ts';
import { defaultWeight, HealthyFirst, shownOf } from '../../../src/shared/replicated/maintenance.ts';
import type { CatalogQuery, InstanceFilter } from '../../../src/shared/replicated/queries/catalog-queries.ts';
import { matchesAs, statusFor } from '../../../src/shared/replicated/queries/filters.ts';
import type {
  ChangeType,
  HeartbeatTarget,
  InstanceRecord,
  Registration,
  RegistrationBody,
  RegistrationResult,
  Status,
} from '../../../src/shared/replicated/records.ts';
import { parseExpectation } from '../../../src/shared/replicated/validation/expectation-request.ts';
import {
  parseHeartbeatTarget,
  parseMaintenance,
  parseResignation,
} from '../../../src/shared/replicated/validation/validation.ts';
import { Catalog } from '../../../src/state/registry/catalog/catalog.ts';
import { waitFor } from '../../harness/wait-for.ts';
import { graphOf, meetsConditions, summariesOf } from '../../state/registry/graph-of.ts';

const startMs = Date.parse('2026-01-01T00:00:00.000Z');

/** A registry in memory with the real validation and no cluster behind it. Its clock moves a second with each write. */
export class FakeRegistry implements RegistryService, ClusterService {
  readonly #instances = new Map<string, InstanceRecord>();
  readonly #gone = new Map<string, string>();
  /** What every call was told beside its input, in their order. */
  readonly seen: CallOptions[] = [];
  /** Thrown by every call of the registry while it is set. */
  failure: Error | null = null;
  healthReason: string | null = null;
  /** Calls wait for it before they do anything. */
  #gate: Promise<void> = Promise.resolve();
  heartbeatBatches = 0;
  /** Estimated memory of each list. */
  listBytes = 0;
  #waiting = 0;
  /** Done before a deregistration is refused or carried out; may throw. */
  afterDeregistration: () => void = () => {};
  /** What each watch delivers. */
  watched: readonly StreamedEvent[] = [{ type: 'progress', revision: 1 }];
  /** Ends each watch behind what it delivers. */
  watchFailure: Error | null = null;
  /** A watch is over. */
  onWatchEnd: () => void = () => {};
  /** What was asked to be watched. */
  readonly watches: WatchQuery[] = [];
  readonly #events = new EventHistory({ revision: 0, wallMs: startMs }, 1_000, 2 ** 20);
  /** Results of registrations by idempotency key. */
  readonly #carriedOut = new Map<string, RegistrationResult>();
  #revision = 0;
  #leases = 0;
  #seconds = 0;

  async register(input: unknown, options: ServedOptions = {}): Promise<RegistrationResult> {
    await this.#enter(options);
    const registration = parseRegistration(input, defaultTtlPolicy, (name) => `${name}-0000000${this.#leases % 10}`);
    const missing = registration.metadata.dependencies?.filter((name) => name.startsWith('missing'));
    if (missing && missing.length > 0) {
      throw new RegistryError('dependency_not_found', 'Dependencies are not registered.', {
        field: 'metadata.dependencies',
        details: { missing_dependencies: missing },
      });
    }
    const key = JSON.stringify([options.idempotencyKey, registration]);
    const result = this.#carriedOut.get(key) ?? this.#list(registration, (input as RegistrationBody).lease_id);
    if (options.idempotencyKey !== undefined) this.#carriedOut.set(key, result);
    return result;
  }

  #list(registration: Registration, lastLease = Number.POSITIVE_INFINITY): RegistrationResult {
    const { name, id, version, ttl } = registration;
    const now = this.#now();
    const before = this.#instances.get(keyOf(name, id));
    if (before && lastLease < before.lease_id) this.#checkLease(before, lastLease);
    const revision = ++this.#revision;
    const registered_at = before?.registered_at ?? now;
    const lease_id = ++this.#leases;
    const { draining, weight } = before ?? {};
    const set = { ...(draining ? { draining } : {}), ...(weight === undefined ? {} : { weight }) };
    const lease = { status: 'up', last_heartbeat: now, registered_at, revision, lease_id } as const;
    const after: InstanceRecord = { ...(registration as Omit<Registration, 'checks'>), ...lease, ...set };
    // A catalog needs the instances in the order of their leases.
    this.#instances.delete(keyOf(name, id));
    this.#instances.set(keyOf(name, id), after);
    this.#happened(before ? 'updated' : 'registered', after, before);
    return {
      id,
      name,
      version,
      status: 'up',
      registered_at,
      lease_id,
      heartbeat_interval: ttl.heartbeat_interval,
      heartbeat_timeout: ttl.unhealthy_after,
      revision,
      created: !before,
    };
  }

  async heartbeat(input: unknown, options: CallOptions = {}): Promise<HeartbeatResult> {
    await this.#enter(options);
    return this.#renew(parseHeartbeatTarget(input));
  }

  async heartbeats(inputs: readonly unknown[], options: CallOptions = {}): Promise<HeartbeatsResult> {
    await this.#enter(options);
    this.heartbeatBatches++;
    const { targets, malformed } = parseHeartbeatTargets(inputs);
    const failed: HeartbeatFailure[] = [];
    for (const target of targets) {
      try {
        this.#renew(target);
      } catch (error) {
        if (!(error instanceof RegistryError)) throw error;
        failed.push({ name: target.name, id: target.id, error: error.code, message: error.message });
      }
    }
    return { renewed: targets.length - failed.length, failed: [...malformed, ...failed] };
  }

  #renew({ name, id, lease_id }: HeartbeatTarget): HeartbeatResult {
    const instance = this.#instances.get(keyOf(name, id));
    if (!instance) throw this.#absent(name, id);
    this.#checkLease(instance, lease_id);
    const last_heartbeat = this.#now();
    this.#instances.set(keyOf(name, id), { ...instance, last_heartbeat });
    return { status: 'up', last_heartbeat, lease_renewed: true, ttl_remaining: instance.ttl.unhealthy_after };
  }

  #checkLease(instance: InstanceRecord, lease_id: number | undefined): void {
    if (lease_id === undefined || lease_id === instance.lease_id) return;
    throw new RegistryError('lease_mismatch', 'It has another lease now.', {
      field: 'lease_id',
      value: lease_id,
      details: { current_lease_id: instance.lease_id },
    });
  }

  /** Lets calls wait before they do anything, until the returned function is called. */
  hold(): () => void {
    let letGo = () => {};
    this.#gate = new Promise((resolve) => {
      letGo = resolve;
    });
    return letGo;
  }

  /** Waits until this many calls are held. */
  async held(calls: number): Promise<void> {
    await waitFor(() => (this.#waiting === calls ? true : undefined), { what: `${calls} calls to be held` });
  }

  /** Lets every instance have another status, as time does. */
  turn(status: Status): void {
    for (const [key, before] of this.#instances) {
      const after = { ...before, status, revision: ++this.#revision };
      this.#instances.set(key, after);
      this.#happened('status', after, before);
    }
  }

  /** Records a change in the history. */
  #happened(type: ChangeType, after: InstanceRecord, before: InstanceRecord | undefined): void {
    const atMs = startMs + this.#seconds * 1_000;
    const previous = before ? instanceOf(before) : null;
    const serviceSize = [...this.#instances.values()].filter(({ name }) => name === after.name).length;
    const actor = type === 'status' ? undefined : '127.0.0.1';
    this.#events.add({
      type,
      revision: this.#revision,
      atMs,
      instance: instanceOf(after),
      previous,
      serviceSize,
      actor,
    });
  }

  #absent(name: string, id: string): RegistryError {
    const deregistered_at = this.#gone.get(keyOf(name, id));
    return deregistered_at === undefined
      ? new RegistryError('service_not_found', 'It is not registered.')
      : new RegistryError('service_gone', 'It was deregistered.', { details: { deregistered_at } });
  }

  async deregister(input: unknown, options: CallOptions = {}): Promise<DeregistrationResult> {
    await this.#enter(options);
    const { name, id, lease_id } = parseDeregistration(input);
    const instance = this.#instances.get(keyOf(name, id));
    if (!instance) throw new RegistryError('service_not_found', 'It is not registered.');
    this.#checkLease(instance, lease_id);
    this.#instances.delete(keyOf(name, id));
    this.#revision++;
    const deregistered_at = this.#now();
    this.#gone.set(keyOf(name, id), deregistered_at);
    this.#happened('deregistered', instance, instance);
    this.afterDeregistration();
    return { message: `Instance '${id}' is deregistered.`, deregistered_at };
  }

  async update(input: unknown, options: CallOptions = {}): Promise<InstanceRecord> {
    await this.#enter(options);
    const update = parseUpdate(input);
    const key = keyOf(update.name, update.id);
    const before = this.#instances.get(key);
    if (!before) throw this.#absent(update.name, update.id);
    this.#checkLease(before, update.lease_id);
    const { name, id, version, interfaces, metadata, ttl } = before;
    const registration = updated({ name, id, version, interfaces, metadata, ttl }, update);
    if (JSON.stringify(registration) === JSON.stringify({ name, id, version, interfaces, metadata, ttl }))
      return before;
    const after = { ...before, ...(registration as Omit<Registration, 'checks'>), revision: ++this.#revision };
    this.#instances.set(key, after);
    this.#happened('updated', after, before);
    return after;
  }

  /** This registry elects no leaders, so every token is outdated. */
  async resign(input: unknown, options: CallOptions = {}): Promise<ResignationResult> {
    await this.#enter(options);
    parseResignation(input);
    return { resigned: false };
  }

  async setMaintenance(input: unknown, options: CallOptions = {}): Promise<MaintenanceResult> {
    await this.#enter(options);
    const { name, id, draining, weight } = parseMaintenance(input);
    const before = this.#instances.get(keyOf(name, id));
    if (!before) throw this.#absent(name, id);
    const { draining: _, weight: __, ...others } = before;
    const maintenance = {
      draining: draining ?? before.draining ?? false,
      weight: weight ?? before.weight ?? defaultWeight,
    };
    const after = { ...others, revision: ++this.#revision, ...shownOf(maintenance) };
    this.#instances.set(keyOf(name, id), after);
    this.#happened('updated', after, before);
    return { name, id, revision: after.revision, ...maintenance };
  }

  /** This registry only validates the request. */
  async expect(input: unknown, options: CallOptions = {}): Promise<ExpectationResult> {
    await this.#enter(options);
    const { name, count, environment = 'production' } = parseExpectation(input);
    return { name, environment, count, serving: 0 };
  }

  async reportCalls(input: unknown, options: CallOptions = {}): Promise<void> {
    await this.#enter(options);
    parseCallReport(input);
  }

  /** This registry has no host agents, so every node is without instances. */
  async setNodeMaintenance(input: unknown, options: CallOptions = {}): Promise<NodeMaintenanceResult> {
    await this.#enter(options);
    const { node, draining } = parseNodeMaintenance(input);
    return { node, draining, instances: [], revision: this.#revision };
  }

  async getInstances(
    name: string,
    filter: InstanceFilter,
    options: ServedOptions = {},
  ): Promise<ReadResponse<readonly InstanceRecord[]>> {
    await this.#enter(options);
    await options.reserve?.(this.listBytes);
    const found = [...this.#instances.values()]
      .filter((each) => each.name === name && matches(each, filter))
      .sort(byId);
    const healthyFirst = new HealthyFirst<InstanceRecord>();
    for (const instance of found) healthyFirst.add(instance, instance.status, instance.draining);
    return this.#answer(healthyFirst.all(), options);
  }

  async list(query: ListQuery, options: ServedOptions = {}): Promise<ReadResponse<InstancePage>> {
    await options.reserve?.(this.listBytes);
    await this.#enter(options);
    const found = [...this.#instances.values()].filter((each) => matches(each, query)).sort(byId);
    const { cursor, offset = 0, limit = 100 } = query;
    const after = cursor === undefined ? null : parseCursor(cursor);
    const rest = found
      .filter((each) => !after || keyOf(each.name, each.id) > keyOf(after.name, after.id))
      .slice(offset);
    const instances = rest.slice(0, limit);
    const last = instances.at(-1);
    const next = last && rest.length > limit ? cursorAfter(last) : null;
    return this.#answer({ instances, total: found.length, next }, options);
  }

  async catalog(query: CatalogQuery = {}, options: ServedOptions = {}): Promise<ReadResponse<CatalogPage>> {
    await this.#enter(options);
    const { cursor = '', limit = 1_000, name = '', services, ...conditions } = query;
    const after = parseCursor(cursor)?.name ?? '';
    const changed_at = new Date(startMs).toISOString();
    const all = summariesOf([...this.#instances.values()].map(listedOf)).map((each) => ({ ...each, changed_at }));
    const found = all.filter(
      (service) =>
        service.name.startsWith(name) &&
        (services?.includes(service.name) ?? true) &&
        meetsConditions(service, conditions, [...this.#instances.values()].map(listedOf)),
    );
    const rest = found.filter((service) => service.name > after);
    const last = rest[limit - 1];
    const next = last && rest.length > limit ? cursorAfter({ name: last.name, id: '' }) : null;
    return this.#answer({ services: rest.slice(0, limit), total: found.length, next }, options);
  }

  async history(query: HistoryQuery, options: ServedOptions = {}): Promise<ReadResponse<HistoryPage>> {
    await this.#enter(options);
    const { before, grouped, limit, types, ...filter } = query;
    const changes = new PastChanges(() => this.#events, { types, ...filter });
    return this.#answer(inOneGo(changes.reading({ before, grouped, limit })).page, options);
  }

  async search({ text, limit = 10 }: SearchQuery, options: ServedOptions = {}) {
    await this.#enter(options);
    const catalog = new Catalog();
    for (const record of this.#instances.values()) catalog.add(instanceOf(record));
    return this.#answer(inOneGo(searching(catalog, text, limit)), options);
  }

  async why({ service, at = '2026-01-01T12:00:00.000Z', environment }: WhyQuery, options: ServedOptions = {}) {
    await this.#enter(options);
    const summary = `${service} has no recorded outage${environment ? ` in ${environment}` : ''}.`;
    const facts = [{ kind: 'change', at: new Date(at).toISOString(), text: 'node-1 became the leader.' }] as const;
    return this.#answer<Explanation>({ service, summary, facts, affected: [] }, options);
  }

  async capabilities({ task, limit }: CapabilityQuery, options: ServedOptions = {}) {
    await this.#enter(options);
    return this.#answer(
      [...this.#instances.values()].filter(({ name }) => task.includes(name)).slice(0, limit),
      options,
    );
  }

  async dependencies(options: ServedOptions = {}): Promise<ReadResponse<DependencyGraph>> {
    await this.#enter(options);
    return this.#answer(graphOf([...this.#instances.values()].map(listedOf)), options);
  }

  async overview(options: ServedOptions = {}): Promise<ReadResponse<Overview>> {
    await this.#enter(options);
    const catalog = new Catalog();
    for (const record of this.#instances.values()) {
      const { name, id, version, interfaces, metadata, ttl, status, last_heartbeat } = record;
      const lastHeartbeatMs = Date.parse(last_heartbeat);
      catalog.add({
        registration: { name, id, version, interfaces, metadata, ttl },
        leaseId: record.lease_id,
        status,
        registeredAtMs: Date.parse(record.registered_at),
        lastHeartbeatMs,
        leaseRenewedAtMs: lastHeartbeatMs,
        lastHeartbeatIndex: 1,
        revision: record.revision,
      });
    }
    const nowMs = startMs + this.#seconds * 1_000;
    const moment = {
      term: 1,
      featureLevel: 1,
      has: capabilitiesAt(1),
      revision: this.#revision,
      foundingRevision: 0,
      wallMs: nowMs,
      leaseMs: nowMs,
    };
    return this.#answer(
      inOneGo(
        makingOverview(catalog, moment, new EventHistory({ revision: 0, wallMs: startMs }, 1, 1), {
          rosters: emptyState().rosters,
        }),
      ).value,
      options,
    );
  }

  /** Delivers `watched`, and then waits for the end. */
  async *watch(query: WatchQuery, options: WatchOptions = {}): AsyncGenerator<WatchEvent, void> {
    this.watches.push(query);
    await this.#enter(options);
    try {
      // Only a test of groups or of the registry's own events puts such events into `watched`.
      yield* this.watched as readonly WatchEvent[];
      if (this.watchFailure) throw this.watchFailure;
      await new Promise<void>((resolve) => {
        options.signal?.addEventListener('abort', () => resolve());
        if (options.signal?.aborted) resolve();
      });
    } finally {
      this.onWatchEnd();
    }
  }

  position() {
    return { revision: this.#revision, leader: 'node-1' };
  }

  #answer<T>(value: T, options: ServedOptions): ReadResponse<T> {
    const staleness_ms = options.consistency === 'stale' ? 7 : null;
    return { value, ...this.position(), staleness_ms };
  }

  async status(options: StatusOptions = {}): Promise<ClusterStatus> {
    this.seen.push(options);
    return {
      at: '2026-01-01T00:00:00.000Z',
      cluster_id: 'test',
      cluster_identity: 'd00d',
      advice: null,
      findings: [],
      node: 'node-1',
      leader: 'node-1',
      leader_since: '2026-01-01T00:00:00.000Z',
      term: 3,
      failures_tolerated: 1,
      feature_level: 5,
      members: [
        {
          id: 'node-1',
          role: 'leader',
          reachable: true,
          last_contact_ms: null,
          voter: true,
          member_role: 'voter',
          replaces: '',
          drained: false,
          term: 3,
          commit_index: 12,
          applied_index: 0,
          lag: 0,
          version: '0.1.0',
          uptime_seconds: 5,
          rest_address: 'http://127.0.0.1:8500',
          grpc_address: '127.0.0.1:8502',
          figures: {
            heartbeats_per_second: 12.5,
            writes_per_second: 0,
            commit_ms: null,
            sync_ms: 1.9,
            event_loop_delay_ms: 1.2,
            watchers: 8,
            memory_bytes: 118_000_000,
            log_entries: 20,
            snapshot_at: null,
            snapshot_bytes: 0,
            snapshot_index: 0,
          },
        },
        {
          id: 'node-2',
          role: 'unreachable',
          reachable: false,
          last_contact_ms: 4_000,
          voter: false,
          member_role: 'voter',
          replaces: '',
          drained: false,
          term: 0,
          commit_index: 0,
          applied_index: 0,
          lag: null,
          version: '',
          uptime_seconds: 0,
          rest_address: '',
          grpc_address: '',
          figures: null,
        },
      ],
      state: { applied_index: 12, revision: this.#revision, hash: options.stateHash ? 'abc' : null },
    };
  }

  async health(options: CallOptions = {}): Promise<HealthReport> {
    this.seen.push(options);
    return {
      status: this.healthReason === null ? 'healthy' : 'unhealthy',
      ...(this.healthReason === null ? {} : { reason: this.healthReason }),
      version: '0.1.0',
      uptime_seconds: 5,
      services_registered: this.#instances.size,
      services_healthy: this.#instances.size,
      services_unhealthy: 0,
      services_unknown: 0,
      storage_backend: 'memory',
      storage_healthy: true,
      node: 'node-1',
      leader: this.healthReason === null ? 'node-1' : null,
      term: 3,
    };
  }

  async watchers(service: string, options: CallOptions = {}): Promise<readonly WatcherRecord[]> {
    await this.#enter(options);
    return [{ member: 'node-1', client: `watches-${service}`, since: '2026-01-01T00:00:00.000Z' }];
  }

  async figures(options: CallOptions = {}): Promise<FigureHistory> {
    this.seen.push(options);
    return {
      interval_seconds: 1,
      to: '2026-01-01T00:00:00.000Z',
      heartbeats_per_second: [null, 0.5],
      writes_per_second: [null, 1.5],
      members: { 'node-1': byFigure((_, position) => [null, position + 0.5]), 'node-2': byFigure(() => [null, null]) },
    };
  }

  async #enter(options: ServedOptions): Promise<void> {
    if (options.overLimit) throw options.overLimit;
    this.seen.push(options);
    this.#waiting++;
    await this.#gate;
    this.#waiting--;
    if (this.failure) throw this.failure;
  }

  #now(): string {
    return new Date(startMs + ++this.#seconds * 1_000).toISOString();
  }
}

function listedOf(record: InstanceRecord) {
  return { registration: record, status: record.status };
}

function instanceOf(record: InstanceRecord): Instance {
  const { status, last_heartbeat, registered_at, revision, lease_id: leaseId, ...registration } = record;
  const [lastHeartbeatMs, registeredAtMs] = [Date.parse(last_heartbeat), Date.parse(registered_at)];
  const lease = { leaseId, registeredAtMs, lastHeartbeatMs, leaseRenewedAtMs: 0, lastHeartbeatIndex: 0 };
  return { registration, status, revision, ...lease };
}

function keyOf(name: string, id: string): string {
  return `${name}/${id}`;
}

function byId(a: InstanceRecord, b: InstanceRecord): number {
  return keyOf(a.name, a.id) < keyOf(b.name, b.id) ? -1 : 1;
}

const matches = (record: InstanceRecord, filter: InstanceFilter) =>
  matchesAs(record, statusFor(record, filter), filter);
