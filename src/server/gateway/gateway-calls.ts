import type { CallSettings } from '../../client/calls/attempts.ts';
import { isLost, isWrongQuery } from '../../client/calls/call-errors.ts';
import { RegistryCalls } from '../../client/calls/registry-calls.ts';
import { PauseDetector } from '../../member/leases/pause-detector.ts';
import { heapLimitBytes } from '../../shared/base/runtime/process-heap.ts';
import { processScheduler } from '../../shared/base/runtime/scheduler.ts';
import { systemClock } from '../../shared/base/runtime/system-facilities.ts';
import type { ServiceLookupResult } from '../../shared/grpc-messages/gateway-messages.ts';
import { fromQueryResponse } from '../../shared/grpc-messages/query-messages.ts';
import type { IdentityRecord } from '../../shared/model/access/token-service.ts';
import type { NodeMaintenanceResult } from '../../shared/model/drains/node-drains.ts';
import type { GroupedWatchQuery, StreamedEvent } from '../../shared/model/queries/grouped-watch.ts';
import type {
  AnyWatchEvent,
  DeregistrationResult,
  HeartbeatResult,
  HeartbeatsResult,
  MaintenanceResult,
  ResignationResult,
  WatchEvent,
} from '../../shared/model/results.ts';
import type { ClusterWatchQuery, InstanceWatchQuery, ReadResponse, ServedOptions } from '../../shared/model/service.ts';
import { parseCallReport } from '../../shared/model/validation/call-report-request.ts';
import {
  parseDeregistration,
  parseHeartbeatTargets,
  parseRegistrationBody,
  parseUpdate,
} from '../../shared/model/validation/instance-requests.ts';
import { parseNodeMaintenance } from '../../shared/replicated/drains/node-request.ts';
import { RegistryError } from '../../shared/replicated/errors.ts';
import type { ExpectationResult } from '../../shared/replicated/expectation.ts';
import type { InstanceFilter } from '../../shared/replicated/queries/catalog-queries.ts';
import type { HeartbeatTarget, InstanceRecord, RegistrationResult } from '../../shared/replicated/records.ts';
import { parseExpectation } from '../../shared/replicated/validation/expectation-request.ts';
import {
  parseHeartbeatTarget,
  parseMaintenance,
  parseResignation,
} from '../../shared/replicated/validation/validation.ts';
import type { Readiness } from '../api/api-options.ts';
import { throwIfDenied } from '../api/operations.ts';
import { DecodedServices, memoryPerByte } from './decoded-services.ts';
import { gatewayLocks } from './gateway-locks.ts';
import { gatewayReadiness } from './gateway-readiness.ts';
import { gatewaySources } from './gateway-sources.ts';
import { callingMembers, gatewayTransport } from './gateway-transport.ts';
import { LeaseGuard } from './lease-guard.ts';
import { LookupBatches } from './lookup-batches.ts';
import { PostponedHeartbeats } from './postponed-heartbeats.ts';

/** How often the gateway notes that it runs. */
const tickMs = 100;

/**
 * The registry as a gateway offers it. Like a member, the gateway validates writes, rejects those that may have waited while its
 * process was paused, and keeps its own delays from ending leases.
 */
export class GatewayCalls extends RegistryCalls {
  readonly #callMembers = callingMembers(this.attempts);
  readonly #pauses = new PauseDetector(systemClock);
  /** The locks that the gateway serves to its own clients. */
  readonly servedLocks = gatewayLocks(this.locks, this.#pauses);
  /** The sources that the gateway serves to its own clients. */
  readonly servedSources = gatewaySources(this.sources, this.#pauses);
  readonly #leases = new LeaseGuard(processScheduler.backlog, systemClock, this.#callMembers);
  readonly #postponed = new PostponedHeartbeats(processScheduler, systemClock);
  readonly #lookups = new LookupBatches(this.#callMembers);
  readonly #decoded = new DecodedServices(heapLimitBytes / 8);
  /** Equal lookups that shared a call also share the work of decoding its result. */
  readonly #records = new WeakMap<
    ServiceLookupResult,
    readonly InstanceRecord[] | Promise<readonly InstanceRecord[]>
  >();
  readonly #ticks = setInterval(() => this.#tick(), tickMs);

  /** @param endpoints gRPC addresses of the members */
  constructor(endpoints: readonly string[], settings: CallSettings) {
    super(gatewayTransport, endpoints, settings);
  }

  #tick(): void {
    processScheduler.backlog.tick(this.#pauses.tick());
    this.#leases.tick();
  }

  override async register(input: unknown, options: ServedOptions = {}): Promise<RegistrationResult> {
    this.#pauses.rejectOldWrite(options.arrivedMs);
    const result = await super.register(parseRegistrationBody(input), options);
    this.#leases.renewed({ name: result.name, id: result.id, lease_id: result.lease_id }, options);
    return result;
  }

  override async update(input: unknown, options: ServedOptions = {}): Promise<InstanceRecord> {
    this.#pauses.rejectOldWrite(options.arrivedMs);
    return super.update(parseUpdate(input), options);
  }

  override async setMaintenance(input: unknown, options: ServedOptions = {}): Promise<MaintenanceResult> {
    this.#pauses.rejectOldWrite(options.arrivedMs);
    return super.setMaintenance(parseMaintenance(input), options);
  }

  override async setNodeMaintenance(input: unknown, options: ServedOptions = {}): Promise<NodeMaintenanceResult> {
    this.#pauses.rejectOldWrite(options.arrivedMs);
    return super.setNodeMaintenance(parseNodeMaintenance(input), options);
  }

  override async expect(input: unknown, options: ServedOptions = {}): Promise<ExpectationResult> {
    this.#pauses.rejectOldWrite(options.arrivedMs);
    return super.expect(parseExpectation(input), options);
  }

  override async reportCalls(input: unknown, options: ServedOptions = {}): Promise<void> {
    return super.reportCalls(parseCallReport(input), options);
  }

  override async resign(input: unknown, options: ServedOptions = {}): Promise<ResignationResult> {
    return super.resign(parseResignation(input), options);
  }

  override async deregister(input: unknown, options: ServedOptions = {}): Promise<DeregistrationResult> {
    this.#pauses.rejectOldWrite(options.arrivedMs);
    const target = parseDeregistration(input);
    const result = await super.deregister(target, options);
    this.#leases.ended(target, options);
    return result;
  }

  override async heartbeat(input: unknown, options: ServedOptions = {}): Promise<HeartbeatResult> {
    const target = parseHeartbeatTarget(input);
    try {
      const result = await this.#forward(target, options, () => super.heartbeat(target, options));
      this.#leases.renewed(target, options);
      return result;
    } catch (error) {
      if (isLost(error)) this.#leases.ended(target, options);
      throw error;
    }
  }

  override async heartbeats(inputs: readonly unknown[], options: ServedOptions = {}): Promise<HeartbeatsResult> {
    const { targets, malformed } = parseHeartbeatTargets(inputs);
    const { renewed, failed } = await this.#forward(targets, options, () => super.heartbeats(targets, options));
    for (const failure of failed) if (failure.error !== 'lease_mismatch') this.#leases.ended(failure, options);
    const failedKeys = new Set(failed.map(({ name, id }) => `${name}/${id}`));
    for (const target of targets) {
      if (failed.length === 0 || !failedKeys.has(`${target.name}/${target.id}`)) this.#leases.renewed(target, options);
    }
    return { renewed, failed: [...malformed, ...failed] };
  }

  /** Protects the leases of a single heartbeat or a batch, and calls `send` now or when the gateway has time. */
  #forward<Result>(
    request: HeartbeatTarget | readonly HeartbeatTarget[],
    options: ServedOptions,
    send: () => Promise<Result>,
  ): Promise<Result> {
    const targets = 'id' in request ? [request] : request;
    const { behindSinceMs } = this.#postponed;
    for (const target of targets) this.#leases.seen(target, options, behindSinceMs);
    // Nothing else would limit the memory of the calls to the members. The leases are extended instead.
    if (options.overLimit) throw options.overLimit;
    const waits = behindSinceMs !== undefined && this.#leases.mayPostpone(targets, options);
    return this.#leases.forwarding(targets, options, waits ? this.#postponed.forward(request, options, send) : send());
  }

  override async getInstances(
    name: string,
    filter: InstanceFilter = {},
    options: ServedOptions = {},
  ): Promise<ReadResponse<readonly InstanceRecord[]>> {
    if (options.longPoll) return super.getInstances(name, filter, options);
    const key = `${name} ${JSON.stringify(filter)}`;
    let result: ServiceLookupResult;
    try {
      result = await this.#lookups.find(key, { name, filter }, options);
    } catch (error) {
      if (!(error instanceof RegistryError) || !(error.code === 'not_found' || isWrongQuery(error))) throw error;
      // Another lookup of the batch may be the cause. Alone, this lookup gets its own result or error.
      return super.getInstances(name, filter, options);
    }
    const { client = '' } = options;
    await options.reserve?.(memoryPerByte * result.instances.length);
    // Thousands of lookups can share a result. Heartbeats must not wait until all of them have their response.
    await processScheduler.waitInLane('request', client);
    const records =
      this.#records.get(result) ?? processScheduler.inSlices(this.#decoded.decoding(key, result.instances), { client });
    this.#records.set(result, records);
    return fromQueryResponse(result, await records);
  }

  readiness(options: ServedOptions): Promise<Readiness> {
    return gatewayReadiness(this.attempts, this.health(options));
  }

  /** Returns the identity that the members give to the token of the request. */
  whoAmI(options: ServedOptions): Promise<IdentityRecord> {
    return this.#callMembers<IdentityRecord>('WhoAmI', {}, options);
  }

  /** A client resumes a watch with its next token. A gateway has only the token of the request, so it passes the refusal on. */
  override watch(query: GroupedWatchQuery, options?: ServedOptions): AsyncGenerator<StreamedEvent, void>;
  override watch(query: InstanceWatchQuery, options?: ServedOptions): AsyncGenerator<WatchEvent, void>;
  override watch(query: ClusterWatchQuery, options?: ServedOptions): AsyncGenerator<AnyWatchEvent, void>;
  override watch(query: ClusterWatchQuery, options: ServedOptions = {}): AsyncGenerator<StreamedEvent, void> {
    return super.watch(query, { ...options, onInterrupted: throwIfDenied });
  }

  override close(): void {
    clearInterval(this.#ticks);
    super.close();
  }
}
