import type { Eventually } from '../base/eventually.ts';
import type { Sliced } from '../base/slices.ts';
import type { Check, CheckResult, CheckStatus } from './checks/checks.ts';
import type { IndexOrigin } from './consul/indexes.ts';
import type { Instance } from './machine.ts';
import type { HostedCheckKind } from './nodes/hosted.ts';
import type { Environment, Registration, RegistrationBody, Ttl } from './records.ts';
import type { InstanceKey, ServedOptions } from './service.ts';
import type { SourceRecord } from './sources/sources.ts';
import type { Following, Subscriber } from './xds/following.ts';

/**
 * The data that a client of Consul's API registered, kept so that it can read it back unchanged. Manifest's own APIs do
 * not show it.
 */
export interface Compat {
  readonly consul: ConsulService;
}

export interface ConsulService {
  /** The Consul agent within which `id` is unique. It is empty if ids are unique in the whole cluster. */
  readonly agent: string;
  readonly id: string;
  readonly name: string;
  readonly address: string;
  readonly port: number;
  readonly tags: readonly string[];
  readonly meta: Readonly<Record<string, string>>;
  readonly weights: { readonly passing: number; readonly warning: number };
  /** Further fields of the service by their names in Consul's API, such as `TaggedAddresses`, and its `Node` (see `nodeOf`). */
  readonly others: Readonly<Record<string, unknown>>;
  /** Consul's details for each check, in the order of `Registration.checks`, which holds the ids of the checks. */
  readonly checks: readonly ConsulCheck[];
  /** Only an instance of a host agent has this field, with the meta of its node. Its first check is `serfHealth`. */
  readonly hosted?:
    | {
        readonly meta: Readonly<Record<string, string>>;
        /** The id of the `NodeClaim` with which the agent has registered the instance. Another id shows a new boot. */
        readonly claim?: string | undefined;
      }
    | undefined;
  /** Only an external node and its services have this field, with the meta of the node (`shared/consul/external-nodes.ts`). */
  readonly external?:
    | {
        readonly meta: Readonly<Record<string, string>>;
        /** Whether the service has named no address, so that its address follows that of the node. */
        readonly hasNodeAddress?: boolean | undefined;
      }
    | undefined;
}

export interface ConsulCheck {
  readonly name: string;
  readonly notes: string;
  /** The initial status, which the check has until its first result. */
  readonly status: CheckStatus;
  /** How the host agent runs a check of the type `reported`. */
  readonly kind?: HostedCheckKind | undefined;
  /** Whether the check belongs to the node, so that each instance of the node has it. */
  readonly ofNode?: boolean | undefined;
  /** The `Definition` that reads show for a check from `catalog/register`. It has no secrets. */
  readonly shown?: Readonly<Record<string, string | boolean>> | undefined;
}

/** Whether the instance is a node or one of its services. The node can have a host agent, or be external. */
export function isPartOfNode({ compat }: Pick<Registration, 'compat'>): boolean {
  return (compat?.consul.hosted ?? compat?.consul.external) !== undefined;
}

/** Whether the check at this position was defined for the node. The first check of a hosted instance is that of its agent. */
export function isCheckOfNode({ compat }: Pick<Registration, 'compat'>, position: number): boolean {
  const isOfAgent = position === 0 && compat?.consul?.hosted !== undefined;
  return !isOfAgent && compat?.consul?.checks?.[position]?.ofNode === true;
}

/** Returns the index key for all instances of an agent, or for its instance with the given service id or check id. */
export function consulKey(agent: string, kind?: 'service' | 'check', id?: string): string {
  return kind === undefined ? agent : `${agent} ${kind} ${id}`;
}

/** Returns the index key for the instances that a host agent or `catalog/register` has put at a node. */
export function keyOfNode(name: string): string {
  return `${name.toLowerCase()} node`;
}

/** Returns the index key for the instance that stands for the node of a host agent. */
export function keyOfNodeInstance(name: string): string {
  return consulKey(name.toLowerCase(), 'service', '');
}

/** Returns the index key for the instance that stands for an external node. The rules for agents must not find that one. */
export function keyOfExternalNode(name: string): string {
  return `${name.toLowerCase()} external`;
}

/**
 * Selects the instances of a listing, which is a cached response for DNS, xDS or Consul's API. A change of these instances
 * advances the listing's index.
 */
export type ListingScope =
  | ServiceScope
  /** Both scopes have the local instances with an index key. Consul's API lets only a read of a `node` block. */
  | { readonly of: 'agent'; readonly key: string }
  | { readonly of: 'node'; readonly key: string; readonly datacenter?: undefined }
  /** Both scopes have all instances. With `registrations`, a change of status does not advance the index. */
  | ({ readonly of: 'registrations' | 'everything' } & InRegions);

export interface ServiceScope extends InRegions {
  readonly of: 'service';
  readonly name: string;
  /** A second name under which the service can be listed. The view gets the instances of both. */
  readonly distinctName?: string | undefined;
  /** While the service has no instance in these regions, the view gets the instances of this other service under `name`. */
  readonly standIn?: string | undefined;
  /** Whether the response shows no health, so that a blocking read can keep waiting through a change of status. */
  readonly hidesStatus?: boolean | undefined;
}

interface InRegions {
  /**
   * The name of a peer region, `*` or `nearest`. It is absent for the local instances. With `nearest`, the view gets the
   * instances of all regions, because only the view knows which of them fit the query. An unknown region has no instances.
   */
  readonly datacenter?: string | undefined;
}

/**
 * Builds a response from instances. The response is cached until the listing's index advances, so it must not depend on
 * heartbeats, which do not advance it.
 */
export interface ListingView<T> {
  /** The cache key. Views with the same key must build the same response from the same scope. */
  readonly key: string;
  /** Whether the view selects the leader of the service, if the service has candidates. */
  readonly isForLeader?: boolean;
  /** Returns the further environments that the labels of the view name. The view gets no instance of the others. */
  furtherEnvironments?(): readonly string[];
  /**
   * @param origin converts the revision of an instance into an index (`consul/indexes.ts`)
   * @param defaultEnvironment that of the caller's token or of the member, if the scope is one service
   */
  make(instances: readonly Instance[], origin: IndexOrigin, defaultEnvironment?: Environment): Sliced<T>;
  bytesOf(made: T): number;
}

export interface Listing<T> {
  readonly value: T;
  /** Consul's index of the last change in the scope, which can be a removal. It is the same on all members, and never 0. */
  readonly index: number;
  /** How far the response may lag behind the leader. It is `null` for a linearizable read. */
  readonly stalenessMs: number | null;
}

export interface CheckUpdate extends InstanceKey, CheckResult {
  /** The id of the check to update, which must have the type `ttl` or `reported`. */
  readonly check: string;
}

/** The operations that DNS, xDS and Consul's API need from a member, in addition to those of the registry. */
export interface CompatService {
  /** Returns a listing. With `options.longPoll`, it first waits until the listing's index is above `after`. */
  listing<T>(scope: ListingScope, view: ListingView<T>, options: ServedOptions): Eventually<Listing<T>>;
  /** Returns the remote source of a peer region. It uses this member's own state, so call it after `listing`. */
  region(name: string): SourceRecord | undefined;
  /** Returns the remote sources of all peer regions in this member's own state, the nearest one first. */
  regions(): readonly SourceRecord[];
  /**
   * Adds a subscriber, until `options.signal` is aborted.
   * @throws RegistryError `service_unavailable` if this member cannot serve stale reads
   */
  follow(subscriber: Subscriber, options: ServedOptions): Promise<Following>;
  /**
   * Finds an instance by a key from `consulKey`. A stale read asks the leader only if this member does not know the
   * instance.
   */
  find(key: string, options: ServedOptions): Promise<Instance | undefined>;
  register(body: RegistrationBody, compat: Compat, options: ServedOptions): Promise<void>;
  /** Refuses an invalid registration or a forbidden target of a check as `register` does, but writes nothing. */
  validate(body: RegistrationBody, compat: Compat, options: ServedOptions): Promise<void>;
  registerHosted(registration: HostedRegistration, options: ServedOptions): Promise<void>;
  /** Whether this member's own state has the node of a host agent with this name. */
  hasNode(name: string): boolean;
  /** Returns the native name for a new instance of a service of Consul. It uses this member's own state, so call it after `find`. */
  listedNameOf(consulName: string): string;
  /** Whether the cluster's feature level allows external nodes. It uses this member's own state, so call it after `find`. */
  storesExternalNodes(): boolean;
  /** Sets the result of a check. For a `ttl` check, this also renews the lease, unless the status is `critical`. */
  setCheck(update: CheckUpdate, options: ServedOptions): Promise<void>;
  /**
   * Starts to drain an instance for the given reason, or ends the drain if `reason` is `null`. An instance of a host
   * agent keeps a drain that an operator has begun through Manifest's own API.
   * @param force drains the instance even if too few instances remain
   */
  drain(instance: InstanceKey, reason: string | null, options: ServedOptions, force?: boolean): Promise<void>;
}

/** What the members store for an instance of a host agent. */
export interface HostedRegistration {
  /** The fields that any client could send. The member has not validated them yet. */
  readonly body: RegistrationBody & Pick<Registration, 'id' | 'metadata'>;
  /** The fields that only an instance of a host agent can have. The first check is `serfHealth`. */
  readonly own: { readonly ttl: Ttl; readonly checks: readonly Check[]; readonly compat: Compat };
}
