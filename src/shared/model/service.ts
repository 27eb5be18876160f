import type { Eventually } from '../base/eventually.ts';
import type { NodeLimit } from '../replicated/access/node-limits.ts';
import type { ExpectationResult } from '../replicated/expectation.ts';
import type { CatalogQuery, InstanceFilter } from '../replicated/queries/catalog-queries.ts';
import type { Visibility } from '../replicated/queries/visible-filter.ts';
import type { InstanceRecord, RegistrationResult } from '../replicated/records.ts';
import type { Explanation, WhyQuery } from './causes/explanation.ts';
import type { RefusedHeartbeats } from './causes/refused-heartbeats.ts';
import type { DependencyGraph, Relations } from './dependencies.ts';
import type { NodeMaintenanceOptions, NodeMaintenanceResult } from './drains/node-drains.ts';
import type { FigureHistory } from './figures.ts';
import type { DelayedLease } from './gateway.ts';
import type { HistoryPage, HistoryQuery } from './history.ts';
import type { Overview, SearchHit, SearchQuery, WatcherRecord } from './overview.ts';
import type { GroupedWatchQuery, StreamedEvent } from './queries/grouped-watch.ts';
import type { ClusterStatus, HealthReport } from './responses/cluster.ts';
import type { ServiceSummary } from './responses/overview.ts';
import type {
  AnyWatchEvent,
  DeregistrationResult,
  HeartbeatResult,
  HeartbeatsResult,
  MaintenanceResult,
  ResignationResult,
  WatchEvent,
} from './results.ts';

export type { ClusterStatus, HealthReport, MemberStatus } from './responses/cluster.ts';
export type { ServiceSummary } from './responses/overview.ts';

export type Consistency = 'linearizable' | 'stale';

export interface CallOptions {
  /** The call fails after this many milliseconds. If it is absent, the implementation uses its default timeout. */
  readonly timeoutMs?: number | undefined;
  /** An id that every process writes to its log for this call, so that the call can be traced. */
  readonly requestId?: string | undefined;
  /**
   * Makes a write safe to repeat. Within a minute, writes with the same key and content are applied only once and get
   * the same result, even if they are sent to different members.
   */
  readonly idempotencyKey?: string | undefined;
  /**
   * The caller's bearer token, which a standalone gateway forwards. A member ignores it, because its APIs have checked
   * the token.
   */
  readonly authToken?: string | undefined;
  /** Aborting this signal cancels the call. A write that was already sent may still be applied. */
  readonly signal?: AbortSignal | undefined;
}

/** Long polling: delays the response until the result has changed after a revision, or the wait is over. */
export interface LongPoll {
  readonly after: number;
  readonly waitMs: number;
  /** Aborting this signal ends the long poll. */
  readonly signal?: AbortSignal | undefined;
}

export interface ReadOptions extends CallOptions {
  readonly consistency?: Consistency | undefined;
  readonly longPoll?: LongPoll | undefined;
}

/** Selects what a report is about. */
export interface ReportQuery {
  /** Limits the report to what the callers in this environment find. Production includes the instances without an environment. */
  readonly environment?: string | undefined;
}

export interface GraphQuery extends ReportQuery {
  /** Only a member's own registry can limit the graph to the relations of one service. */
  readonly around?: Relations | undefined;
}

/** Where a request came from. */
export interface Source {
  readonly address: string;
  /** True if the address belongs to a proxy whose report of the client's address is not trusted. */
  readonly isProxy: boolean;
  /** The client that an untrusted proxy names. It separates ids and supplies a missing address, and grants no right. */
  readonly machine?: string | undefined;
  readonly hasToken: boolean;
}

/** Options that a member's APIs pass to the member's own registry. Other implementations ignore them. */
export interface ServedOptions extends ReadOptions {
  /** Address of the client, for limits that apply to each client. */
  readonly client?: string | undefined;
  /**
   * Tells apart the senders of heartbeats, even behind a gateway or proxy. Clients can forge it, so it decides only
   * whether a heartbeat waits for the pace. Without it, a heartbeat does not wait. Reports of calls have it too.
   */
  readonly sender?: string | undefined;
  /** Where a write came from. It restricts the hosts that the checks of a registration may probe. */
  readonly source?: Source | undefined;
  /** Who requested a write, as the history records it. The default is the client's address. */
  readonly actor?: string | undefined;
  /** If present, a write may touch only instances of these environments, both before and after the change. */
  readonly environments?: readonly string[] | undefined;
  /** If present, a write is limited to the node of its caller. */
  readonly onNode?: NodeLimit | undefined;
  /** What the caller of a read sees. It is absent for the reads of the member itself and of writes, which see everything. */
  readonly visibility?: Visibility | undefined;
  /** A watch that continues from this revision or an earlier one starts over, because its token then saw other instances. */
  readonly visibilityRevision?: number | undefined;
  /** When the request was read from its socket, on the monotonic clock of the process. */
  readonly arrivedMs?: number | undefined;
  /**
   * Set if a heartbeat request exceeds a limit of the API. Known leases are still renewed, and anything else in the
   * request fails with this error.
   */
  readonly overLimit?: Error | undefined;
  /** Returns whether the client has disconnected, in which case long work for it is aborted. */
  readonly isGone?: (() => boolean) | undefined;
  /** Reserves the estimated memory of a response. The registry builds the records only after the result resolves. */
  readonly reserve?: ((bytes: number) => Eventually<void>) | undefined;
  /**
   * Charges the call for memory that it keeps while it runs.
   * @returns a function that releases the memory before the call ends
   * @throws RegistryError `service_unavailable` if the memory is not available
   */
  readonly keep?: ((bytes: number) => () => void) | undefined;
}

/** The client of a watch or a long poll. */
export interface Watcher {
  /** The address of the client. The scheduler serves the watches of different clients round-robin. */
  readonly client?: string | undefined;
  /** When the watch or long poll began, by the wall clock. */
  readonly sinceMs?: number | undefined;
  /** True if the watch stays open while its member is not up to date. */
  readonly acceptsStale?: boolean | undefined;
  /** True for a long poll, which ends with the first change. */
  readonly isLongPoll?: boolean | undefined;
  /** Present for an xDS stream, whose services change while it is open. */
  readonly xds?: { readonly agent: string; follows(service: string): boolean } | undefined;
  /** True for the watch that the xDS streams of a service share. It is neither listed nor counted, because they are. */
  readonly isShared?: boolean | undefined;
}

export interface ListQuery extends InstanceFilter {
  /** The page size, from 1 to 1000. The default is 100. */
  readonly limit?: number | undefined;
  readonly offset?: number | undefined;
  /**
   * The `next` value of the previous page, or an empty string for the first page. Unlike `offset`, a cursor keeps the
   * pages stable while instances are added and removed.
   */
  readonly cursor?: string | undefined;
}

export interface CatalogPage {
  readonly services: readonly ServiceSummary[];
  /** The number of matching services on all pages together. */
  readonly total: number;
  /** The cursor of the next page; `null` on the last page. */
  readonly next: string | null;
}

/** A search for the services that can do a task. `parseCapabilityQuery` validates it. */
export interface CapabilityQuery extends Pick<InstanceFilter, 'interface' | 'version' | 'environment'> {
  readonly task: string;
  readonly limit: number;
}

/** Selects the instances to watch, and the revision at which the watch begins. `parseWatchQuery` validates it. */
export interface WatchQuery extends InstanceFilter {
  /** The watch delivers the changes after this revision. If it is absent, the watch delivers only future changes. */
  readonly from?: number | undefined;
  /** If true, the watch first delivers the current state and a `synced` event. It is ignored when `from` is given. */
  readonly initial?: boolean | undefined;
  /** If true, the records of instances that were registered through Consul's API have the field `consul`. */
  readonly consul?: boolean | undefined;
  /** An idle watch gets a `progress` event after this many seconds, from 1 to 15. The default is 15. */
  readonly progress?: number | undefined;
}

/**
 * A watch that can also ask for the events of the registry itself. It is a separate type, so that the events of all
 * other watches keep the narrower type `WatchEvent`.
 */
export interface ClusterWatchQuery extends WatchQuery {
  /** If true, the watch also delivers `cluster` events. The filters do not apply to them. */
  readonly cluster_events?: boolean | undefined;
}

/** A watch that does not ask for the events of the registry itself. */
export type InstanceWatchQuery = WatchQuery & { readonly cluster_events?: false | undefined };

/** The options of a watch. Aborting their `signal` ends the watch. */
export type WatchOptions = ReadOptions;

/** The result of a read, and how up to date it is. */
export interface ReadResponse<T> {
  readonly value: T;
  /** The revision of the state from which `value` was read. */
  readonly revision: number;
  readonly leader: string | null;
  /** Maximum age of the result in milliseconds; `null` for a linearizable read. */
  readonly staleness_ms: number | null;
  /**
   * The seconds since the copies in this result were last known to equal their region. With several regions, it is the
   * greatest such age. It is absent if the read used no copy.
   */
  readonly copy_age?: number | undefined;
  /** Present if the token may read only some services, so that the result omits all others. */
  readonly filtered?: true | undefined;
  /** The id of the token's visibility, as in the events of a watch. */
  readonly visibility?: string | undefined;
}

export interface InstancePage {
  readonly instances: readonly InstanceRecord[];
  /** The number of all matching instances, before `limit` and `offset` are applied. */
  readonly total: number;
  /** The cursor of the next page; `null` on the last page. */
  readonly next: string | null;
}

/**
 * The registry as its APIs see it. A member implements this interface on its own state, and the TypeScript client
 * implements it over gRPC. Inputs are untrusted: the implementation validates them (see `validation/`). Every failure
 * is a `RegistryError`.
 */
export interface RegistryService {
  /** Returns the revision and the leader that a member currently knows. Clients do not implement this method. */
  position?(): Pick<ReadResponse<unknown>, 'revision' | 'leader'>;
  register(input: unknown, options?: ServedOptions): Promise<RegistrationResult>;
  heartbeat(target: unknown, options?: ServedOptions): Promise<HeartbeatResult>;
  heartbeats(targets: readonly unknown[], options?: ServedOptions): Promise<HeartbeatsResult>;
  /** @param target a `Deregistration` */
  deregister(target: unknown, options?: ServedOptions): Promise<DeregistrationResult>;
  /** Changes parts of a listed instance, which keeps its lease. @param update an `InstanceUpdate` */
  update(update: unknown, options?: ServedOptions): Promise<InstanceRecord>;
  /**
   * Drains an instance, ends its drain, or sets its weight.
   * @param update a `MaintenanceUpdate`
   */
  setMaintenance(update: unknown, options?: ServedOptions): Promise<MaintenanceResult>;
  /**
   * Drains all instances of a host agent's node or none of them, or ends their drains.
   * @param update a `NodeMaintenanceUpdate`
   */
  setNodeMaintenance(update: unknown, options?: NodeMaintenanceOptions): Promise<NodeMaintenanceResult>;
  /** Tells the registry that calls fail. @param report a `CallReport` */
  reportCalls(report: unknown, options?: ServedOptions): Promise<void>;
  /** Sets the usual number of a service's instances. @param expectation an `Expectation` */
  expect(expectation: unknown, options?: ServedOptions): Promise<ExpectationResult>;
  /**
   * Ends a leadership in favour of another candidate, or confirms its handover.
   * @param resignation a `Resignation`
   */
  resign(resignation: unknown, options?: ServedOptions): Promise<ResignationResult>;
  /**
   * Returns the instances of one service: healthy instances first, draining instances last, then by id. The list can be
   * empty; each API decides whether that means 404.
   */
  getInstances(
    name: string,
    filter: InstanceFilter,
    options?: ServedOptions,
  ): Promise<ReadResponse<readonly InstanceRecord[]>>;
  /** Returns a page of the instances of all services, sorted by service name and id. */
  list(query: ListQuery, options?: ServedOptions): Promise<ReadResponse<InstancePage>>;
  /** Returns a page of the services, sorted by name, with their versions and the number of instances in each status. */
  catalog(query?: CatalogQuery, options?: ServedOptions): Promise<ReadResponse<CatalogPage>>;
  /** Returns the past changes that the history still has, with the latest first. */
  history(query: HistoryQuery, options?: ServedOptions): Promise<ReadResponse<HistoryPage>>;
  /** Explains the current or latest outage of a service from the history. */
  why(query: WhyQuery, options?: ServedOptions): Promise<ReadResponse<Explanation>>;
  /** Returns the services, instances, tags, owners and regions that contain a text, with the best matches first. */
  search(query: SearchQuery, options?: ServedOptions): Promise<ReadResponse<readonly SearchHit[]>>;
  /** Finds the services that fit a task, with the best first, and returns one instance of each that is up. */
  capabilities(query: CapabilityQuery, options?: ServedOptions): Promise<ReadResponse<readonly InstanceRecord[]>>;
  /** Returns the dependency graph of all services. */
  dependencies(options?: ServedOptions & GraphQuery): Promise<ReadResponse<DependencyGraph>>;
  /** Returns the numbers of services and instances, and the services that need attention. */
  overview(options?: ServedOptions & ReportQuery): Promise<ReadResponse<Overview>>;
  /**
   * Streams the changes of the matching instances in the order of their revisions, without gaps or duplicates. The
   * stream begins with a `progress` event, or with the current state if the query asks for it. That first revision is
   * linearizable unless the options ask for `stale`. The stream ends when `signal` is aborted. It throws if this member
   * cannot continue, and the client can then resume at any member.
   */
  watch(query: GroupedWatchQuery, options?: ServedOptions): AsyncIterable<StreamedEvent>;
  watch(query: InstanceWatchQuery, options?: ServedOptions): AsyncIterable<WatchEvent>;
  watch(query: ClusterWatchQuery, options?: ServedOptions): AsyncIterable<AnyWatchEvent>;
}

/** The registry that an API serves. A member may return the result of a lookup synchronously if it need not wait. */
export interface ServedRegistry extends Omit<RegistryService, 'getInstances'> {
  getInstances(
    ...query: Parameters<RegistryService['getInstances']>
  ): Eventually<ReadResponse<readonly InstanceRecord[]>>;
  /**
   * Renews the leases that would expire too early because their heartbeats wait in a gateway. Only a member has this method.
   * @returns for each lease, the milliseconds until the gateway should ask again; 0 if it should not
   */
  extendLeases?(leases: readonly DelayedLease[], options?: ServedOptions): Promise<readonly number[]>;
  /** Notes that a heartbeat was refused because of its token. Only a member has this method. */
  noteRefusedHeartbeat?(refusal: Omit<RefusedHeartbeats, 'firstMs' | 'lastMs'>): void;
}

export interface StatusOptions extends CallOptions {
  /**
   * If true, the status includes the hash of the state (`?hash=true`). That takes time in proportion to the number of
   * instances.
   */
  readonly stateHash?: boolean | undefined;
}

export type ListedMember = Pick<ClusterStatus['members'][number], 'id' | 'voter' | 'reachable' | 'rest_address'>;

/** The part of a status that names the members and their leader. */
export interface MemberDirectory extends Pick<ClusterStatus, 'leader'> {
  readonly members: readonly ListedMember[];
}

/** The requests with which a member reports on itself and on its cluster. */
export interface ClusterService {
  status(options?: StatusOptions): Promise<ClusterStatus>;
  health(options?: CallOptions): Promise<HealthReport>;
  /**
   * Returns the open watches and long polls at the responding member whose filter includes the service, oldest first.
   */
  watchers(service: string, options?: ServedOptions): Promise<readonly WatcherRecord[]>;
  /** Returns the load of all members over the last two minutes. */
  figures(options?: CallOptions): Promise<FigureHistory>;
}
