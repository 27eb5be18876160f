/** The shapes that clients see, field by field as `docs/` and the contract print them; the same in REST and gRPC. */

import type { Check, CheckBody, CheckOrigin, CheckRecord } from './checks/checks.ts';
import type { Compat } from './compat.ts';
import type { Maintenance } from './maintenance.ts';

export type Status = 'up' | 'unhealthy' | 'unknown';

/** `down` is what a reader may ask for and never finds: such an instance is no longer listed. */
export type QueryableStatus = Status | 'down';

export type Environment = 'development' | 'staging' | 'production';

/** Free JSON, of which these keys have a meaning. */
export interface Metadata {
  readonly description?: string;
  readonly dependencies?: readonly string[];
  readonly tags?: readonly string[];
  readonly environment?: Environment;
  readonly region?: string;
  readonly owner?: string;
  readonly [key: string]: unknown;
}

/** Lease times in seconds. */
export interface Ttl {
  readonly heartbeat_interval: number;
  readonly unhealthy_after: number;
  readonly remove_after: number;
}

/** A registration as it was sent. */
export interface RegistrationBody {
  readonly name: string;
  readonly id?: string;
  readonly version: string;
  readonly interfaces: Readonly<Record<string, string>>;
  readonly metadata?: Metadata;
  readonly ttl?: Partial<Ttl>;
  /** With checks, the instance needs no heartbeats, unless one has the type `ttl`. */
  readonly checks?: readonly CheckBody[] | undefined;
  /** It stays until it is deregistered, and needs no heartbeats. */
  readonly permanent?: boolean | undefined;
  /** The last lease of the instance, to register it again. Rejected with `lease_mismatch` if it has a newer one. */
  readonly lease_id?: number;
}

/** A registration that is validated and complete. Immutable. */
export interface Registration {
  readonly name: string;
  readonly id: string;
  readonly version: string;
  readonly interfaces: Readonly<Record<string, string>>;
  readonly metadata: Metadata;
  readonly ttl: Ttl;
  /** Absent for none. */
  readonly checks?: readonly Check[] | undefined;
  /** Absent if it is not. */
  readonly permanent?: boolean | undefined;
  /** Present if a check is probed. */
  readonly origin?: CheckOrigin | undefined;
  readonly compat?: Compat | undefined;
}

/** One instance, as every read shows it. */
export interface InstanceRecord extends Omit<Registration, 'origin' | 'compat'> {
  readonly checks?: readonly CheckRecord[] | undefined;
  readonly status: Status;
  /** RFC 3339, UTC, milliseconds, `Z`. */
  readonly last_heartbeat: string;
  readonly registered_at: string;
  /** The registry's revision when this record last changed visibly. */
  readonly revision: number;
  /** Fencing token: each registration gets a greater one. */
  readonly lease_id: number;
  /** An operator drains the instance: use another one while one is up. Absent otherwise. */
  readonly draining?: boolean | undefined;
  /** Share of the requests, relative to the other instances of the service. Absent if it is 100. */
  readonly weight?: number | undefined;
}

/** A record in an event: `down` when it is no longer listed. */
export interface WatchedRecord extends Omit<InstanceRecord, 'status'> {
  readonly status: QueryableStatus;
  /**
   * Which parts differ from before: `status`, `lease_id`, `version`, `interfaces`, `metadata`, `ttl`, `draining`, `weight`,
   * `permanent`, `checks`. Absent for a new one.
   */
  readonly changed?: readonly string[] | undefined;
  /** `false` if the instance no longer meets the watch's filter. */
  readonly matches?: false | undefined;
}

export type ChangeType = 'registered' | 'updated' | 'status' | 'deregistered' | 'expired';

/** One change that a watcher sees. Each has a revision of its own, the same on every member. */
export interface ChangeEvent {
  readonly type: ChangeType;
  readonly revision: number;
  readonly record: WatchedRecord;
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
 */
export type WatchEvent =
  | ChangeEvent
  | { readonly type: 'current'; readonly record: InstanceRecord }
  | { readonly type: 'compacted'; readonly revision: number; readonly new_cluster?: true | undefined }
  | { readonly type: 'synced' | 'progress'; readonly revision: number };

/** A likely mistake in a registration that is valid. */
export interface RegistrationWarning {
  /** Such as `interfaces.REST`. */
  readonly field: string;
  readonly message: string;
}

export interface RegistrationResult {
  readonly id: string;
  readonly name: string;
  readonly version: string;
  /** `down` if the request was repeated, and the instance has been removed since the first one. */
  readonly status: QueryableStatus;
  readonly registered_at: string;
  readonly lease_id: number;
  /** Seconds between the heartbeats that the registry expects. */
  readonly heartbeat_interval: number;
  /** Seconds without a heartbeat after which the instance is unhealthy. */
  readonly heartbeat_timeout: number;
  readonly revision: number;
  /** True for an instance that was not listed before (201 rather than 200). */
  readonly created: boolean;
  /** Likely mistakes. Absent if there are none. */
  readonly warnings?: readonly RegistrationWarning[] | undefined;
}

/** A change of an instance as a JSON merge patch (RFC 7396): `null` removes an interface or a key of the metadata. */
export interface InstanceUpdate extends HeartbeatTarget {
  readonly version?: string | undefined;
  readonly interfaces?: Readonly<Record<string, string | null>> | undefined;
  /** `null` removes all keys. */
  readonly metadata?: Readonly<Record<string, unknown>> | null | undefined;
}

/** What an operator sets for an instance. What is absent stays as it is. */
export interface MaintenanceUpdate {
  readonly name: string;
  readonly id: string;
  readonly draining?: boolean | undefined;
  /** 1 to 65535. */
  readonly weight?: number | undefined;
}

export interface MaintenanceResult extends Maintenance {
  readonly name: string;
  readonly id: string;
  readonly revision: number;
}

export interface HeartbeatTarget {
  readonly name: string;
  readonly id: string;
  /** When given, must be the instance's current one. */
  readonly lease_id?: number | undefined;
}

export interface HeartbeatResult {
  readonly status: Status;
  readonly last_heartbeat: string;
  readonly lease_renewed: true;
  /** Seconds until the instance turns unhealthy without another heartbeat. */
  readonly ttl_remaining: number;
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
