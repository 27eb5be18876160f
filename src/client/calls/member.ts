import type { LockService } from '../../shared/model/locks/lock-service.ts';
import type { ListedNode } from '../../shared/model/nodes/listed-nodes.ts';
import type { GroupedWatchQuery, StreamedEvent } from '../../shared/model/queries/grouped-watch.ts';
import type {
  CallOptions,
  ClusterService,
  HealthReport,
  MemberStatus,
  RegistryService,
  ServedOptions,
} from '../../shared/model/service.ts';
import type { SourceService } from '../../shared/model/sources/source-service.ts';

/**
 * One member of the registry over one protocol. Each call is a single attempt within `timeoutMs`; `RegistryCalls` repeats
 * it at another member. A call fails with a `RegistryError`:
 *
 * - the member's own error
 * - `service_unavailable` if the request cannot have been carried out
 * - `outcome_unknown` if the request was sent and no response came back
 */
export interface RemoteMember extends Omit<RegistryService, 'watch'>, ClusterService {
  watch(query: Partial<GroupedWatchQuery>, options?: ServedOptions): AsyncIterable<StreamedEvent>;
  /** Only the REST API has this read. @internal */
  nodes?(options?: CallOptions): Promise<readonly ListedNode[]>;
  readonly locks: LockService;
  readonly sources: SourceService;
  /** Ends its connections. */
  close(): void;
}

/** Certificates in PEM. A function is called for each request, so they can change. */
export type CaSource = string | (() => string) | undefined;

export const caIn = (source: CaSource): string | undefined => (typeof source === 'function' ? source() : source);

/** The part of a member that is needed to choose among members. */
export type Reachable = Pick<RemoteMember, 'status' | 'close'> & {
  health(options?: CallOptions): Promise<Pick<HealthReport, 'status'>>;
};

/** A protocol that members speak. */
export interface ClientTransport<M extends Reachable = RemoteMember> {
  /** The connection is opened by the first call. @throws RegistryError `invalid_parameter` */
  connect(address: string, ca?: CaSource): M;
  /** The address at which a member serves this protocol; empty if unknown. */
  addressOf(member: MemberStatus): string;
  /** Whether the address means the machine on which it is used, such as `localhost`. */
  isLocal(address: string): boolean;
  /** Whether the connection to `discovered` is encrypted if the one to `address` is. */
  isAsSafe(address: string, discovered: string): boolean;
}
