import { Client, type ClientOptions, credentials, Metadata, type MethodDefinition } from '@grpc/grpc-js';
import { isLoopback } from '../../base/loopback.ts';
import type { DependencyGraph } from '../../model/dependencies.ts';
import { RegistryError } from '../../model/errors.ts';
import type { FigureHistory } from '../../model/figures.ts';
import type { HistoryPage, HistoryQuery } from '../../model/history.ts';
import { HealthyFirst } from '../../model/maintenance.ts';
import type { Overview, SearchHit, SearchQuery, WatcherRecord } from '../../model/overview.ts';
import { checkFilters, checkOnlyFilters } from '../../model/queries/query-parameters.ts';
import type {
  DeregistrationResult,
  HeartbeatResult,
  HeartbeatsResult,
  InstanceRecord,
  InstanceUpdate,
  MaintenanceResult,
  MaintenanceUpdate,
  RegistrationBody,
  RegistrationResult,
  WatchEvent,
} from '../../model/records.ts';
import type {
  CallOptions,
  CatalogPage,
  CatalogQuery,
  ClusterStatus,
  HealthReport,
  InstanceFilter,
  InstancePage,
  ListQuery,
  MemberStatus,
  ReadOptions,
  ReadResponse,
  StatusOptions,
  WatchOptions,
  WatchQuery,
} from '../../model/service.ts';
import {
  type FiguresResponse,
  fromFiguresResponse,
  fromHealthResponse,
  fromStatusResponse,
  type HealthResponse,
  type StatusRequest,
  type StatusResponse,
  type WatchersRequest,
  type WatchersResponse,
} from '../../wire/cluster-messages.ts';
import {
  fromGetHistoryResponse,
  type GetHistoryRequest,
  type GetHistoryResponse,
  type SearchRequest,
  type SearchResponse,
  toGetHistoryRequest,
} from '../../wire/history-messages.ts';
import { clusterServiceName, methodOf, registryServiceName } from '../../wire/protocol.ts';
import {
  fromGetCatalogResponse,
  fromGetDependenciesResponse,
  fromGetOverviewResponse,
  fromListServicesResponse,
  fromQueryResponse,
  type GetCatalogResponse,
  type GetDependenciesResponse,
  type GetOverviewResponse,
  type GetServiceRequest,
  type GetServiceResponse,
  type ListServicesRequest,
  type ListServicesResponse,
  type ReadRequest,
  toListServicesRequest,
  toQueryRequest,
  toReadRequest,
} from '../../wire/query-messages.ts';
import { fromWatchResponse, toWatchRequest, type WatchRequest, type WatchResponse } from '../../wire/watch-messages.ts';
import { longestTimerMs } from '../calls/environment.ts';
import type { Member, Transport } from '../calls/member.ts';
import { Connection } from './connection.ts';
import { failureOf, isSilence } from './failures.ts';
import { checkMaintenance, checkRegistration, checkUpdate } from './registration.ts';

const pageSize = 1_000;

/** Numbers in metadata take over five times as much as in JSON: a page can have 56 MB, and one of the history twice as much. */
export const maxResponseBytes = 128 * 1024 * 1024;

const channelOptions: ClientOptions = {
  'grpc.max_receive_message_length': maxResponseBytes,
  // A restarted member must be found soon; the library's own waits grow to two minutes.
  'grpc.initial_reconnect_backoff_ms': 100,
  'grpc.max_reconnect_backoff_ms': 2_000,
  // A member that restarts in another container has a new address; the library looks it up again after 30 s.
  'grpc.dns_min_time_between_resolutions_ms': 1_000,
  // The library asks for DNS TXT records. Without a response, this keeps the process alive for half a minute.
  'grpc.service_config_disable_resolution': 1,
  // A machine that disappeared without closing its connections is noticed within these.
  // Proxies built on grpc-go accept this: they count only pings without data in between, and watches get an event every 15 s.
  'grpc.keepalive_time_ms': 10_000,
  'grpc.keepalive_timeout_ms': 5_000,
  // Calls move on to another member by this client's own rules, which know what is safe to repeat.
  'grpc.enable_retries': 0,
  // Members are on the local network. Container engines set http_proxy in every container.
  'grpc.enable_http_proxy': 0,
  // Otherwise a new channel would use the connection of an earlier one.
  'grpc.use_local_subchannel_pool': 1,
};

const method = {
  register: methodOf<RegistrationBody, RegistrationResult>(registryServiceName, 'Register'),
  heartbeat: methodOf<unknown, HeartbeatResult>(registryServiceName, 'Heartbeat'),
  heartbeats: methodOf<{ instances: readonly unknown[] }, HeartbeatsResult>(registryServiceName, 'Heartbeats'),
  deregister: methodOf<unknown, DeregistrationResult>(registryServiceName, 'Deregister'),
  update: methodOf<InstanceUpdate, { readonly instance: InstanceRecord } & Pick<RegistrationResult, 'warnings'>>(
    registryServiceName,
    'Update',
  ),
  setMaintenance: methodOf<MaintenanceUpdate, MaintenanceResult>(registryServiceName, 'SetMaintenance'),
  catalog: methodOf<ListServicesRequest, GetCatalogResponse>(registryServiceName, 'GetCatalog'),
  getService: methodOf<GetServiceRequest, GetServiceResponse>(registryServiceName, 'GetService'),
  listServices: methodOf<ListServicesRequest, ListServicesResponse>(registryServiceName, 'ListServices'),
  history: methodOf<GetHistoryRequest, GetHistoryResponse>(registryServiceName, 'GetHistory'),
  search: methodOf<SearchRequest, SearchResponse>(registryServiceName, 'Search'),
  dependencies: methodOf<ReadOptions, GetDependenciesResponse>(registryServiceName, 'GetDependencies'),
  overview: methodOf<ReadRequest, GetOverviewResponse>(registryServiceName, 'GetOverview'),
  watch: methodOf<WatchRequest, WatchResponse>(registryServiceName, 'Watch'),
  status: methodOf<StatusRequest, StatusResponse>(clusterServiceName, 'Status'),
  health: methodOf<object, HealthResponse>(clusterServiceName, 'Health'),
  watchers: methodOf<WatchersRequest, WatchersResponse>(clusterServiceName, 'Watchers'),
  figures: methodOf<object, FiguresResponse>(clusterServiceName, 'Figures'),
} as const;

/** One member over gRPC, with one connection. */
class GrpcMember implements Member {
  readonly #address: string;
  #connection: Connection;
  /** Earlier connections that still have calls. */
  readonly #replaced = new Set<Client>();
  #isClosed = false;

  constructor(address: string) {
    this.#address = address;
    this.#connection = connect(address);
  }

  async register(registration: unknown, options: CallOptions = {}): Promise<RegistrationResult> {
    const { warnings = [], ...result } = await this.#call(method.register, checkRegistration(registration), options);
    return warnings.length > 0 ? { ...result, warnings } : result;
  }

  async heartbeat(target: unknown, options: CallOptions = {}): Promise<HeartbeatResult> {
    return this.#call(method.heartbeat, target, options);
  }

  async heartbeats(instances: readonly unknown[], options: CallOptions = {}): Promise<HeartbeatsResult> {
    return this.#call(method.heartbeats, { instances }, options);
  }

  async deregister(target: unknown, options: CallOptions = {}): Promise<DeregistrationResult> {
    return this.#call(method.deregister, target, options);
  }

  async update(update: unknown, options: CallOptions = {}): Promise<InstanceRecord> {
    const { instance, warnings = [] } = await this.#call(method.update, checkUpdate(update), options);
    return { ...instance, ...(warnings.length > 0 && { warnings }) };
  }

  async setMaintenance(update: unknown, options: CallOptions = {}): Promise<MaintenanceResult> {
    return this.#call(method.setMaintenance, checkMaintenance(update), options);
  }

  async getInstances(
    name: string,
    filter: InstanceFilter = {},
    options: ReadOptions = {},
  ): Promise<ReadResponse<readonly InstanceRecord[]>> {
    checkFilters(filter);
    try {
      const response = await this.#call(method.getService, { name, ...toQueryRequest(filter, options) }, options);
      return fromQueryResponse(response, response.instances);
    } catch (error) {
      if (!(error instanceof RegistryError) || error.code !== 'payload_too_large') throw error;
      return this.#getInPages({ ...filter, services: [name] }, { ...options, hold: undefined });
    }
  }

  /** For services with too many instances for one message. The result is at least as new as its revision. */
  async #getInPages(filter: InstanceFilter, options: ReadOptions): Promise<ReadResponse<readonly InstanceRecord[]>> {
    const first = await this.list({ ...filter, limit: pageSize }, options);
    const all = [...first.value.instances];
    for (let cursor = first.value.next; cursor !== null; ) {
      const { value } = await this.list({ ...filter, limit: pageSize, cursor }, options);
      all.push(...value.instances);
      cursor = value.next;
    }
    const healthyFirst = new HealthyFirst<InstanceRecord>();
    for (const instance of all) healthyFirst.add(instance, instance.status, instance.draining);
    return { ...first, value: healthyFirst.all() };
  }

  async list(query: ListQuery = {}, options: ReadOptions = {}): Promise<ReadResponse<InstancePage>> {
    checkFilters(query);
    const request = toListServicesRequest(query, options);
    return fromListServicesResponse(await this.#call(method.listServices, request, options));
  }

  async catalog(query: CatalogQuery = {}, options: ReadOptions = {}): Promise<ReadResponse<CatalogPage>> {
    checkFilters(query);
    return fromGetCatalogResponse(await this.#call(method.catalog, toListServicesRequest(query, options), options));
  }

  async history(query: HistoryQuery = {}, options: ReadOptions = {}): Promise<ReadResponse<HistoryPage>> {
    checkFilters(query);
    checkOnlyFilters(query, 'types', 'since', 'until', 'before', 'grouped', 'limit');
    return fromGetHistoryResponse(await this.#call(method.history, toGetHistoryRequest(query, options), options));
  }

  async search(query: SearchQuery, options: ReadOptions = {}): Promise<ReadResponse<readonly SearchHit[]>> {
    const { consistency } = options;
    const response = await this.#call(method.search, { ...query, consistency }, options);
    return fromQueryResponse(response, response.hits);
  }

  async dependencies(options: ReadOptions = {}): Promise<ReadResponse<DependencyGraph>> {
    const { consistency } = options;
    return fromGetDependenciesResponse(await this.#call(method.dependencies, { consistency }, options));
  }

  async overview(options: ReadOptions = {}): Promise<ReadResponse<Overview>> {
    return fromGetOverviewResponse(await this.#call(method.overview, toReadRequest(options), options));
  }

  async *watch(query: WatchQuery, options: WatchOptions = {}): AsyncGenerator<WatchEvent, void> {
    checkFilters(query);
    checkOnlyFilters(query, 'from', 'initial');
    const { path, requestSerialize, responseDeserialize } = method.watch;
    const request = toWatchRequest(query, options);
    const metadata = metadataOf(options);
    const connection = this.#connectionForCall();
    const { client } = connection;
    const call = client.makeServerStreamRequest(path, requestSerialize, responseDeserialize, request, metadata);
    const cancel = connection.follow(call);
    options.signal?.addEventListener('abort', cancel);
    if (options.signal?.aborted) cancel();
    try {
      for await (const response of call) {
        const event = fromWatchResponse(response);
        if (event) yield event;
      }
    } catch (error) {
      if (!options.signal?.aborted) throw failureOf(error, this.#address);
    } finally {
      options.signal?.removeEventListener('abort', cancel);
      cancel();
    }
  }

  async status(options: StatusOptions = {}): Promise<ClusterStatus> {
    return fromStatusResponse(await this.#call(method.status, { state_hash: options.stateHash }, options));
  }

  async health(options: CallOptions = {}): Promise<HealthReport> {
    return fromHealthResponse(await this.#call(method.health, {}, options));
  }

  async watchers(service: string, options: CallOptions = {}): Promise<readonly WatcherRecord[]> {
    return (await this.#call(method.watchers, { service }, options)).watchers;
  }

  async figures(options: CallOptions = {}): Promise<FigureHistory> {
    return fromFiguresResponse(await this.#call(method.figures, {}, options));
  }

  close(): void {
    this.#isClosed = true;
    for (const client of [this.#connection.client, ...this.#replaced]) client.close();
  }

  /** Later calls get a new connection. Calls and watches that have begun stay on the old one. */
  #replace(old: Connection): void {
    if (this.#isClosed || old !== this.#connection) return;
    this.#replaced.add(old.client);
    old.whenIdle(() => {
      this.#replaced.delete(old.client);
      old.client.close();
    });
    this.#connection = connect(this.#address);
  }

  #connectionForCall(): Connection {
    if (this.#connection.hasTooManyCancelled) this.#replace(this.#connection);
    return this.#connection;
  }

  #call<Request, Response>(
    { path, requestSerialize, responseDeserialize }: MethodDefinition<Request, Response>,
    request: Request,
    options: CallOptions,
  ): Promise<Response> {
    const { signal, timeoutMs } = options;
    const connection = this.#connectionForCall();
    return new Promise((resolve, reject) => {
      const call = connection.client.makeUnaryRequest(
        path,
        requestSerialize,
        responseDeserialize,
        request,
        metadataOf(options),
        // The library throws an uncaught exception for a deadline that is too far away.
        timeoutMs === undefined ? {} : { deadline: Date.now() + Math.min(timeoutMs, longestTimerMs) },
        (error, response) => {
          signal?.removeEventListener('abort', cancel);
          // A load balancer may have dropped a connection that does not respond.
          if (error && isSilence(error)) this.#replace(connection);
          if (error) reject(failureOf(error, this.#address));
          else if (response === undefined) reject(new RegistryError('internal_error', 'The response is empty.'));
          else resolve(response);
        },
      );
      const cancel = connection.follow(call);
      signal?.addEventListener('abort', cancel);
      if (signal?.aborted) cancel();
    });
  }
}

function connect(address: string): Connection {
  return new Connection(new Client(address, credentials.createInsecure(), channelOptions));
}

export const grpcTransport: Transport = {
  connect(address) {
    const port = Number(/^(?:\[[0-9a-fA-F:.]+\]|[\w.-]+):(\d{1,5})$/.exec(address)?.[1] ?? 0);
    if (port >= 1 && port <= 65_535) return new GrpcMember(address);
    // A password in it must not end up in error messages.
    const shown = /[@?#]/.test(address) ? '' : `, not "${address}"`;
    throw new RegistryError(
      'invalid_parameter',
      `The gRPC address of a member must be like "localhost:8502"${shown}.`,
      { field: 'members' },
    );
  },
  addressOf: ({ grpc_address }: MemberStatus) => grpc_address,
  isLocal: (address) => isLoopback(address.replace(/:\d+$/, '')),
  isAsSafe: () => true,
};

function metadataOf({ requestId, idempotencyKey, authToken }: CallOptions): Metadata {
  const metadata = new Metadata();
  if (requestId !== undefined) metadata.set('x-request-id', requestId);
  if (idempotencyKey !== undefined) metadata.set('idempotency-key', idempotencyKey);
  if (authToken !== undefined) metadata.set('authorization', `Bearer ${authToken}`);
  return metadata;
}
