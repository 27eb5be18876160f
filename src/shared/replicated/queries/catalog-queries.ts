/** The filters that the catalog of instances takes, and the summaries of services that it returns. */

import type { QueryableStatus, Status } from '../records.ts';

/** A value with which a filter compares a metadata field. Numbers, booleans and `null` are compared as text. */
export type MetadataValue = string | number | boolean | null;

/** An instance matches if it meets all of these conditions. `parseListQuery` validates them. */
export interface InstanceFilter {
  /**
   * `serving` selects the instances to call: those that are `up` or presumed, and do not drain.
   */
  readonly status?: QueryableStatus | 'serving' | undefined;
  readonly tags?: readonly string[] | undefined;
  readonly environment?: string | undefined;
  /**
   * Adds the instances of this further environment and of its base, or with `*` those of all environments. A lookup omits
   * the further environments that it does not name. With `production` in both fields, the instances without an environment
   * match too.
   */
  readonly include_environment?: string | undefined;
  readonly dependency?: string | undefined;
  readonly interface?: string | undefined;
  /** A version or a range of versions, such as `^1.2`. */
  readonly version?: string | undefined;
  /**
   * The required value of each metadata key. If the metadata has a list under the key, the list must contain the value.
   */
  readonly metadata?: Readonly<Record<string, MetadataValue>> | undefined;
  readonly instance_id?: string | undefined;
  /** If true, only leaders match. If false, only the other instances match. */
  readonly leader?: boolean | undefined;
  /** The name of the source that owns the instance. */
  readonly source?: string | undefined;
  /**
   * The regions to read: `local`, the name of one region, `*` for all regions, or `nearest` for the nearest region that
   * has a usable instance of the service. The default is `local`, unless the filter names a source.
   */
  readonly datacenter?: string | undefined;
  /** Prefix of the service name. */
  readonly name?: string | undefined;
  /** Names of services: instances of any of them match. */
  readonly services?: readonly string[] | undefined;
}

/** A service of the catalog matches if it meets all of these conditions. */
export interface CatalogConditions {
  /** The service must have this status. */
  readonly status?: QueryableStatus | undefined;
  /** Each of these tags must be on at least one instance of the service. */
  readonly tags?: readonly string[] | undefined;
  /** The service must have an instance with this interface type. */
  readonly interface?: string | undefined;
  /**
   * At least one instance must be in this environment. The status, versions and counts then cover only this
   * environment.
   */
  readonly environment?: string | undefined;
  /** The service must have an instance with exactly this version. Ranges are refused. */
  readonly version?: string | undefined;
  /** The service must have an instance with this owner, and an instance in this region. The two may differ. */
  readonly metadata?: { readonly owner?: string; readonly region?: string } | undefined;
}

/** Which services of the catalog to return. Validated by `parseCatalogQuery`. */
export interface CatalogQuery extends CatalogConditions {
  /** The name of the one region whose services are returned. The default is the local region. */
  readonly datacenter?: string | undefined;
  /** Prefix of the service name. */
  readonly name?: string | undefined;
  readonly services?: readonly string[] | undefined;
  /** The page size, from 1 to 10000. The default is 1000. */
  readonly limit?: number | undefined;
  /** The `next` value of the previous page. */
  readonly cursor?: string | undefined;
}

/** Summarises the instances of one service, and counts them by status. All lists are sorted. */
export interface CatalogSummary {
  readonly name: string;
  /** The status is `up` if at least one instance is up. */
  readonly status: Status;
  /** The versions of the instances, with the newest first. */
  readonly versions: readonly string[];
  readonly instances: number;
  readonly instances_up: number;
  readonly instances_unhealthy: number;
  readonly instances_unknown: number;
  /** The number of instances that an operator has drained, whatever their status. */
  readonly instances_draining: number;
  /** Number of instances of each version, newest first. */
  readonly version_counts: Readonly<Record<string, number>>;
  /** The interface types of the instances. This list, `owners` and `tags` have at most 20 entries each. */
  readonly interfaces: readonly string[];
  readonly owners: readonly string[];
  readonly tags: readonly string[];
  /** The services on which at least one instance of this service depends. */
  readonly dependencies: readonly string[];
  /** The number of other services that depend directly on this service. */
  readonly dependents: number;
  /**
   * When the service last changed, not counting heartbeats. It is `null` if that change is older than the snapshot from
   * which the member started.
   */
  readonly changed_at: string | null;
}

export interface InstanceKey {
  readonly name: string;
  readonly id: string;
}

/**
 * A service is `up` if at least one instance is up. It is `missing` if other services depend on it and it has no
 * instance.
 */
export type ServiceHealth = Status | 'missing';

/** A service in the dependency graph, as the catalog counts it. */
export interface CatalogNode {
  readonly name: string;
  readonly status: ServiceHealth;
  readonly instances: number;
  readonly instances_up: number;
  readonly instances_unhealthy: number;
  /** The sorted names of the services that any of the counted instances depends on. */
  readonly dependencies: readonly string[];
}
