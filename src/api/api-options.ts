import type { Logger } from 'pino';
import type { CompatService } from '../model/compat.ts';
import type { MemberRole } from '../model/member-role.ts';
import type { ClusterService, ServedRegistry } from '../model/service.ts';
import type { AnonymousRight, TokenService } from '../model/tokens.ts';
import type { WorkloadIssuers } from './access/identity.ts';
import type { Budget } from './admission/budget.ts';
import type { ClientTls } from './admission/tls-entrance.ts';
import type { ApiMetrics } from './metrics/api-metrics.ts';

/** Options of REST and gRPC. */
export interface ApiOptions {
  readonly registry: ServedRegistry;
  readonly cluster: ClusterService;
  /** Bearer token that writes require; `null` for none. Several while it is being replaced. */
  readonly authToken: string | readonly string[] | null;
  /** What callers without a token may do. By default `write`, or `read` if there is an `authToken`. */
  readonly anonymous?: AnonymousRight | undefined;
  /** Absent in a gateway. */
  readonly tokens?: TokenService | undefined;
  /** Absent in a gateway. */
  readonly compat?: CompatOptions | undefined;
  readonly issuers?: WorkloadIssuers | undefined;
  readonly tls?: ClientTls | undefined;
  /** What a caller without a token may know of this member. */
  readonly whoServes?: (() => { readonly node: string; readonly cluster_identity: string | null }) | undefined;
  /** Called for each heartbeat without a valid token. */
  readonly heartbeatRejected?: ((client: string) => void) | undefined;
  /** Pass the caller's token to `registry`: for a gateway in front of members, which check it. */
  readonly passTokenOn: boolean;
  /** Networks of the proxies whose `X-Forwarded-For` names the source of a registration. */
  readonly trustedProxies?: readonly string[] | undefined;
  /** Host names under which web pages may use REST, in lower case, besides `localhost` and IP addresses. */
  readonly allowedHosts?: readonly string[];
  /**
   * REST addresses of this member and of the others of its cluster, this one first. Web pages that they served may read.
   * Those that are not known yet are empty.
   * Without it, no page of another origin may.
   */
  readonly memberAddresses?: (() => readonly string[]) | undefined;
  /** Absent in a gateway. */
  readonly operations?: OperatorService | undefined;
  readonly logger: Logger;
  readonly metrics?: ApiMetrics | undefined;
  readonly limits?: Partial<ApiLimits> | undefined;
  /** `false`: Fastify serves all REST requests. Tests compare the two. */
  readonly hasFastPath?: boolean | undefined;
  /** One for all APIs of the process when absent. */
  readonly budget?: Budget | undefined;
}

/** For DNS and Consul's API. */
export interface CompatOptions {
  readonly service: CompatService;
  readonly nodeId: string;
  readonly datacenter: string;
  /** Where the ids of Consul's clients are unique. */
  readonly consulIds: 'agent' | 'cluster';
}

/** What only operators may ask of a member. */
export interface OperatorService {
  /** Operators know one of them. A cluster of one gets its first one while it runs. */
  readonly clusterSecrets: readonly string[] | null;
  /**
   * Programs on this machine cannot use loopback then, and connect from the member's own address. A member that listens on all
   * addresses does not trust that address: the port forwarding of rootless containers uses it for all clients.
   */
  readonly listensOnOneAddress?: boolean;
  backUp(): Promise<AsyncIterable<Uint8Array>>;
  /** Resolves when the member has left the cluster. */
  removeMember(id: string): Promise<void>;
  /** Resolves when the member leads. */
  moveLeadership(to: string): Promise<void>;
  invite(request: InvitationRequest): Promise<Invitation>;
  /** Of this member only. Resolves when it no longer leads, if another one can. */
  drainMember(id: string, isDrained: boolean): Promise<void>;
}

export interface InvitationRequest {
  /** The member that leaves when the new one gets its vote. */
  readonly replaces?: string | undefined;
  /** Default: that of the replaced member, or a voter. */
  readonly role?: MemberRole | undefined;
  readonly valid_seconds: number;
}

export interface Invitation {
  readonly token: string;
  /** Peer address of the member that issued it. */
  readonly address: string;
  /** The name that is reserved for the new member. */
  readonly node: string;
  readonly expires_at: string;
  /** Where this member has stored the cluster secret, if it created one for this invitation. */
  readonly secret_file?: string | undefined;
}

export interface ApiLimits {
  /** Body of a request about one instance. The record in it has a limit of its own. */
  readonly bodyBytes: number;
  /** Body of a batch of heartbeats. */
  readonly heartbeatsBodyBytes: number;
  readonly heartbeatsPerRequest: number;
  /** A request must have arrived whole within this time. */
  readonly receiveTimeoutMs: number;
  /** Open at once on each port. */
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
