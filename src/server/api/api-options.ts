import type { Logger } from 'pino';
import type { AuditService } from '../../shared/model/access/audit-service.ts';
import type { InvitationList } from '../../shared/model/access/invitations.ts';
import type { NodeInvitationService } from '../../shared/model/access/node-invitation-service.ts';
import type { AnonymousRight, IdentityRecord, TokenService } from '../../shared/model/access/token-service.ts';
import type { CompatService } from '../../shared/model/consul/compat-service.ts';
import type { KeyService } from '../../shared/model/keys/key-service.ts';
import type { SessionService } from '../../shared/model/keys/session-service.ts';
import type { LockService } from '../../shared/model/locks/lock-service.ts';
import type { MemberRole } from '../../shared/model/member-role.ts';
import type { Invitation } from '../../shared/model/responses/cluster.ts';
import type {
  CallOptions,
  ClusterService,
  ClusterStatus,
  HealthReport,
  MemberDirectory,
  ServedRegistry,
} from '../../shared/model/service.ts';
import type { SourceService } from '../../shared/model/sources/source-service.ts';
import type { Identity, WorkloadIssuers } from './access/identity.ts';
import type { AnonymousAdmission } from './access/remote-callers.ts';
import type { Budget } from './admission/budget.ts';
import type { ClientTls } from './admission/tls-entrance.ts';
import type { ApiMetrics } from './metrics/api-metrics.ts';

export type { Invitation } from '../../shared/model/responses/cluster.ts';

export type Readiness = Pick<HealthReport, 'status' | 'reason'>;

/** The options that the REST server and the gRPC server share. */
export interface ApiOptions {
  readonly registry: ServedRegistry;
  /** Only a member has `briefStatus`, which skips the diagnosis, and `directory`, which costs less still. */
  readonly cluster: ClusterService & { briefStatus?(): ClusterStatus; directory?(): MemberDirectory };
  /** Only a gateway has this function. A member is ready while its health report says that it is healthy. */
  readonly readiness?: ((options: CallOptions) => Promise<Readiness>) | undefined;
  /** Serves the locks. Without this service, requests about locks get `not_found`. */
  readonly locks?: LockService | undefined;
  /** Serves the sources. Without this service, requests about sources get `not_found`. */
  readonly sources?: SourceService | undefined;
  /** The bearer token that writes require, or `null` for none. A list allows several tokens during a rotation. */
  readonly authToken: string | readonly string[] | null;
  /** The right of callers without a token. The default is `write`, or `read` if there is an `authToken`. */
  readonly anonymous?: AnonymousRight | undefined;
  /** Without this function, the right `anonymous` applies wherever a caller is. */
  readonly admitAnonymous?: AnonymousAdmission | undefined;
  /** Manages the named tokens. A gateway has no such service. */
  readonly tokens?: TokenService | undefined;
  /** Manages the invitations for hosts. A gateway has no such service. */
  readonly nodeInvitations?: NodeInvitationService | undefined;
  /** Only a gateway has this function, which asks a member for the identity of the caller. */
  readonly whoAmI?: ((options: CallOptions) => Promise<IdentityRecord>) | undefined;
  /** Keeps the record of admin operations. A gateway has no such service. */
  readonly audit?: AuditService | undefined;
  /** The settings for DNS and Consul's API. A gateway serves neither. */
  readonly compat?: CompatOptions | undefined;
  readonly issuers?: WorkloadIssuers | undefined;
  readonly tls?: ClientTls | undefined;
  /** Returns the facts about this member that a caller without a token may know. */
  readonly whoServes?: (() => { readonly node: string; readonly cluster_identity: string | null }) | undefined;
  /** This callback is called for each heartbeat that is rejected because it has no valid token. */
  readonly heartbeatRejected?: ((client: string) => void) | undefined;
  /** This callback is called for each xDS stream that is refused or ended because it has no valid token. */
  readonly xdsClientRejected?: ((client: string) => void) | undefined;
  /** Whether the caller's token is passed to `registry`. A gateway passes it, so that the members can check it. */
  readonly passTokenOn: boolean;
  /** The networks of the proxies whose `X-Forwarded-For` header is trusted to name the source of a registration. */
  readonly trustedProxies?: readonly string[] | undefined;
  /**
   * The host names, in lower case, under which web pages may use the REST API, besides `localhost` and IP addresses.
   */
  readonly allowedHosts?: readonly string[];
  /**
   * Returns the REST addresses of all members, this member's first. An address that is not known yet is empty. Web
   * pages from these addresses may read from this member (CORS). Without this option, no page of another origin may
   * read.
   */
  readonly memberAddresses?: (() => readonly string[]) | undefined;
  /** Whether the member listens on an address that other machines can reach. */
  readonly hasRemoteCallers?: boolean | undefined;
  /** Runs the administrative operations, such as backups and changes of membership. A gateway has no such service. */
  readonly operator?: OperatorService | undefined;
  readonly logger: Logger;
  readonly metrics?: ApiMetrics | undefined;
  readonly limits?: Partial<ApiLimits> | undefined;
  /** Fastify serves all REST requests if this is `false`. Tests use that to compare the fast path with Fastify. */
  readonly hasFastPath?: boolean | undefined;
  /** The memory that clients may use. By default, all APIs of the process share one budget. */
  readonly budget?: Budget | undefined;
}

/** The settings of the DNS server and of the Consul-compatible API. */
export interface CompatOptions {
  readonly service: CompatService;
  readonly keys: KeyService;
  readonly sessions?: SessionService | undefined;
  readonly nodeId: string;
  readonly datacenter: string;
  /** Whether a service id from a Consul client is unique only for its agent, or in the whole cluster. */
  readonly consulIds: 'agent' | 'cluster';
  /** The port on which this member serves DNS, or `null` if it serves no DNS. */
  readonly dnsPort?: number | null;
  /** The host that this member advertises to other machines. It is absent if the member advertises only loopback. */
  readonly networkHost?: string | undefined;
}

/** The administrative operations of a member, which only operators may call. */
export interface OperatorService {
  /** The cluster secrets, any of which identifies an operator. A single member gets its first secret while it runs. */
  readonly clusterSecrets: readonly string[] | null;
  /**
   * Whether the member listens on one specific address. Programs on its machine then cannot use loopback, and connect
   * from the member's own address. A member that listens on all addresses does not trust its own address, because the
   * port forwarding of rootless containers uses that address for all clients.
   */
  readonly listensOnOneAddress?: boolean;
  backUp(): Promise<AsyncIterable<Uint8Array>>;
  /** Resolves when the member has left the cluster. */
  removeMember(id: string): Promise<void>;
  /** Resolves when the member `to` has become the leader. */
  moveLeadership(to: string): Promise<void>;
  /** @param creator the invitation ends when this identity ends */
  invite(request: InvitationRequest, creator: Identity): Promise<Invitation>;
  invitations(): Promise<InvitationList>;
  /** Rejects with `not_found` unless this member has issued the invitation, and the invitation is still open. */
  revokeInvitation(id: string): Promise<void>;
  /** Drains this member or undoes that; `id` must be its own. A leader resolves after it has handed over, if it can. */
  drainMember(id: string, isDrained: boolean): Promise<void>;
}

export interface InvitationRequest {
  /** The member that leaves the cluster when the new member becomes a voter. */
  readonly replaces?: string | undefined;
  /** The role of the new member. The default is the role of the replaced member, or voter if none is replaced. */
  readonly role?: MemberRole | undefined;
  readonly valid_seconds: number;
}

export interface ApiLimits {
  /** The size limit for the body of a request about one instance. The record in the body has a limit of its own. */
  readonly bodyBytes: number;
  /** The size limit for the body of a batch of heartbeats. */
  readonly heartbeatsBodyBytes: number;
  readonly heartbeatsPerRequest: number;
  /** A request must arrive completely within this time. */
  readonly receiveTimeoutMs: number;
  /** How many connections each port can have open at the same time. */
  readonly connections: number;
}

const defaultLimits: ApiLimits = {
  bodyBytes: 64 * 1024,
  heartbeatsBodyBytes: 1024 * 1024,
  heartbeatsPerRequest: 5_000,
  receiveTimeoutMs: 30_000,
  connections: 16_384,
};

export function completeLimits(limits: Partial<ApiLimits> = {}): ApiLimits {
  return { ...defaultLimits, ...limits };
}
