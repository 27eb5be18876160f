/**
 * The results and the events of watches that clients get. Their fields are the same in REST, in gRPC and in the manual.
 */

import type { ClusterEvent } from '../replicated/causes/cluster-events.ts';
import type { ConsulService } from '../replicated/consul/compat.ts';
import type { Maintenance } from '../replicated/maintenance.ts';
import type { ChangeType, InstanceRecord, QueryableStatus, Status } from '../replicated/records.ts';

/** A record of the present state, as a watch delivers it. */
export interface CurrentRecord extends InstanceRecord {
  /** What Consul's API shows of an instance that was registered through it. Only a watch with `consul: true` gets this. */
  readonly consul?: Omit<ConsulService, 'agent' | 'checks' | 'hosted'> | undefined;
}

/** A record as a watch delivers it. Its status is `down` if the instance is no longer listed. */
export interface WatchedRecord extends Omit<CurrentRecord, 'status'> {
  readonly status: QueryableStatus;
  /**
   * The fields that this change affected, out of `status`, `lease_id`, `version`, `interfaces`, `metadata`, `ttl`,
   * `draining`, `weight`, `permanent`, `checks`, `candidate`, `confirms_handover`, `leader`, `maintenance` and
   * `warning`. It lists `presumed` only if the status stays the same. It is absent for a new instance.
   */
  readonly changed?: readonly string[] | undefined;
  /** `false` if the instance no longer meets the watch's filter. */
  readonly matches?: false | undefined;
}

/** One change that a watcher sees. Each has a revision of its own, the same on every member. */
export interface ChangeEvent {
  readonly type: ChangeType;
  readonly revision: number;
  readonly record: WatchedRecord;
}

/** How old the copy of a peer region is. */
export interface CopyAge {
  readonly datacenter: string;
  /** The seconds since the copy was last known to equal its region. */
  readonly age: number;
}

/**
 * What a watch delivers beside changes:
 *
 * - `current`: a record of the present state; a number of them is ended by `synced`
 * - `synced`: the records since the beginning, or since `compacted`, are the whole state at `revision`
 * - `compacted`: the registry does not have all changes after the requested revision. The whole state follows and replaces
 *   what the watcher knew. With `new_cluster`, the revision comes from another cluster: the registry lost its data, and
 *   services may not have registered again yet
 * - `progress`: nothing else happened through `revision`: a watch that is resumed may begin there
 *
 * If the watch covers copies from other regions, `synced` and `progress` report their ages in `copy_ages`.
 */
export type WatchEvent =
  | ChangeEvent
  | { readonly type: 'current'; readonly record: CurrentRecord }
  | { readonly type: 'compacted'; readonly revision: number; readonly new_cluster?: true | undefined }
  | {
      readonly type: 'synced' | 'progress';
      readonly revision: number;
      readonly copy_ages?: readonly CopyAge[] | undefined;
      /** Stands for what the token sees. It is absent if the token neither limits reading nor names a further environment. */
      readonly visibility?: string | undefined;
    };

/** An event of the registry itself. Only a watch with `cluster_events: true` gets these events. */
export interface ClusterWatchEvent {
  readonly type: 'cluster';
  /** The watch has delivered all changes up to this revision. The event takes no revision of its own. */
  readonly revision: number;
  readonly event: ClusterEvent;
}

/** What a watch with `cluster_events: true` delivers. */
export type AnyWatchEvent = WatchEvent | ClusterWatchEvent;

export interface MaintenanceResult extends Maintenance {
  readonly name: string;
  readonly id: string;
  readonly revision: number;
}

export interface HeartbeatResult {
  readonly status: Status;
  readonly last_heartbeat: string;
  readonly lease_renewed: true;
  /** Seconds until the instance turns unhealthy without another heartbeat. */
  readonly ttl_remaining: number;
  /** The fencing token, if the instance was the leader when this heartbeat renewed its lease. */
  readonly leader_token?: number | undefined;
}

export interface ResignationResult {
  /** False if nothing has changed: the token or lease has nothing to end, or its handover waits for `stopped`. */
  readonly resigned: boolean;
}

export interface HeartbeatFailure {
  readonly name: string;
  readonly id: string;
  readonly error: string;
  readonly message: string;
}

export interface HeartbeatsResult {
  readonly renewed: number;
  readonly failed: readonly HeartbeatFailure[];
}

export interface DeregistrationResult {
  readonly message: string;
  readonly deregistered_at: string;
}
