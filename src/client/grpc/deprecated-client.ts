/** The client of the first release, with the names of its types. */

import type { DependencyGraph } from '../../shared/model/dependencies.ts';
import { cursorAfter } from '../../shared/model/queries/cursor.ts';
import type {
  DeregistrationResult,
  HeartbeatResult,
  HeartbeatsResult,
  WatchEvent,
} from '../../shared/model/results.ts';
import type {
  CallOptions,
  ClusterStatus,
  HealthReport,
  InstancePage,
  ListQuery,
  ReadOptions,
  ReadResponse,
  StatusOptions,
  WatchOptions,
  WatchQuery,
} from '../../shared/model/service.ts';
import type { InstanceFilter, InstanceKey } from '../../shared/replicated/queries/catalog-queries.ts';
import type {
  HeartbeatTarget,
  InstanceRecord,
  RegistrationBody,
  RegistrationResult,
} from '../../shared/replicated/records.ts';
import type { FollowOptions, ServiceView } from '../discovery/service-view.ts';
import { DependenciesNotReadyError, type Resolved, type WaitOptions } from '../discovery/waiting.ts';
import { ManifestClient } from '../manifest-client.ts';
import type { KeepOptions } from '../registration/keep-options.ts';
import type { KeptRegistration } from '../registration/kept-registration.ts';
import { grpcTransport } from './grpc-member.ts';

export type {
  CallOptions,
  CallOptions as ClientCallOptions,
  ClusterService,
  LongPoll as Hold,
  ReadOptions,
  ReadResponse as ReadAnswer,
  RegistryService,
  StatusOptions,
  WatchOptions,
} from '../../shared/model/service.ts';

/** @deprecated `ManifestClient` takes the addresses as its first argument, and `CallSettings` as the second one. */
export interface GrpcClientOptions {
  /** gRPC addresses of the members, as `host:port`. */
  readonly endpoints: readonly string[];
  readonly authToken?: string | null | undefined;
  readonly timeoutMs?: number | undefined;
}

type WithService<Query> = Query & { readonly service?: string | undefined };

interface Replacing {
  /** Registers the instance again, with only these values. */
  update(body: Omit<RegistrationBody, 'name' | 'id'>): Promise<RegistrationResult>;
}

/** @deprecated Use `ManifestClient`. It has `heartbeats`, `status`, `health` and the reads with a revision in `calls`. */
export class ManifestGrpcClient {
  readonly #client: ManifestClient;

  constructor({ endpoints, authToken, timeoutMs }: GrpcClientOptions) {
    this.#client = new ManifestClient(grpcTransport, endpoints, { authToken, timeoutMs, discover: false });
  }

  register(registration: unknown, options?: CallOptions): Promise<RegistrationResult> {
    return this.#client.register(registration as RegistrationBody, options);
  }

  async keepRegistered(registration: RegistrationBody, options?: KeepOptions): Promise<Replacing & KeptRegistration> {
    const kept = await this.#client.keepRegistered(registration, options);
    const { name, id } = kept;
    return Object.assign(kept, { update: (body) => kept.replace({ ...body, name, id }, undefined) } as Replacing);
  }

  heartbeat(target: unknown, options?: CallOptions): Promise<HeartbeatResult> {
    return this.#client.heartbeat(target as HeartbeatTarget, options);
  }

  heartbeats(targets: readonly unknown[], options?: CallOptions): Promise<HeartbeatsResult> {
    return this.#client.calls.heartbeats(targets, options);
  }

  deregister(target: unknown, options?: CallOptions): Promise<DeregistrationResult> {
    return this.#client.deregister(target as HeartbeatTarget, options);
  }

  getInstances(
    name: string,
    filter: WithService<InstanceFilter>,
    options?: ReadOptions,
  ): Promise<ReadResponse<readonly InstanceRecord[]>> {
    return this.#client.calls.getInstances(name, withServices(filter), options);
  }

  list(
    { after, ...query }: ListQuery & { readonly after?: InstanceKey | undefined },
    options?: ReadOptions,
  ): Promise<ReadResponse<InstancePage>> {
    const page = after && { offset: undefined, cursor: after.name === '' ? '' : cursorAfter(after) };
    return this.#client.calls.list({ ...query, ...page }, options);
  }

  dependencies(options?: ReadOptions): Promise<ReadResponse<DependencyGraph>> {
    return this.#client.calls.dependencies(options);
  }

  watch(query: WithService<WatchQuery>, options?: WatchOptions): AsyncGenerator<WatchEvent, void> {
    return this.#client.watch(withServices(query), options);
  }

  follow(filter: WithService<InstanceFilter> = {}, options?: FollowOptions): ServiceView {
    return this.#client.follow(withServices(filter), options);
  }

  getService(name: string, options?: ReadOptions): Promise<InstanceRecord> {
    return this.#client.getService(name, options);
  }

  resolve<Name extends string>(names: readonly Name[], options?: ReadOptions): Promise<Resolved<Name>> {
    return this.#client.resolve(names, options).catch(throwWithOldCode);
  }

  waitFor<Name extends string>(names: readonly Name[], options?: WaitOptions): Promise<Resolved<Name>> {
    return this.#client.waitFor(names, options).catch(throwWithOldCode);
  }

  status(options?: StatusOptions): Promise<ClusterStatus> {
    return this.#client.calls.status(options);
  }

  health(options?: CallOptions): Promise<HealthReport> {
    return this.#client.calls.health(options);
  }

  close(): void {
    this.#client.close();
  }

  [Symbol.dispose](): void {
    this.close();
  }
}

function withServices({ service, ...query }: WithService<WatchQuery> = {}): WatchQuery {
  return service === undefined ? query : { ...query, services: [service] };
}

function throwWithOldCode(error: unknown): never {
  if (!(error instanceof DependenciesNotReadyError)) throw error;
  const details = {
    ...error.details,
    missing_dependencies: error.missing,
    unhealthy: error.unhealthy,
    unanswered: error.unchecked,
  };
  throw Object.assign(error, { code: 'dependency_not_found', details });
}
