/**
 * This file has the types of sources (docs/sources.md). A source is a named set of instances that another system owns,
 * with one lease for all of them. The fields are the same in REST and gRPC.
 */

import type { ConsulService } from '../consul/compat.ts';
import type { InstanceKey } from '../queries/catalog-queries.ts';
import type { Metadata, Status } from '../records.ts';

export const maxSources = 100;

/** One change has at most this many puts, removals and doubts together, and at most this many bytes as JSON. */
export const maxItemsPerChange = 500;

/** These times are in seconds. A holder that has sent nothing for `takeover_after` can be replaced by a standby. */
export const defaultSourceTimes = { takeover_after: 15, unknown_after: 600, remove_after: 86_400 } as const;

export type SourceTimes = Readonly<Record<keyof typeof defaultSourceTimes, number>>;

/** An instance as its source reports it. Its id begins with the name of the source and a hyphen. */
export interface SourceInstance extends InstanceKey {
  readonly version: string;
  readonly interfaces: Readonly<Record<string, string>>;
  readonly metadata?: Metadata | undefined;
  /** The default is `up`. */
  readonly status?: Status | undefined;
  /** An operator's drain or weight stays in force until the source reports another value than it did before. */
  readonly draining?: boolean | undefined;
  readonly weight?: number | undefined;
  /** True if the instance is in Consul's maintenance mode. It then drains, whatever `draining` says. */
  readonly maintenance?: boolean | undefined;
  /** True if a check of the instance has a warning. This has an effect only while the instance is `up`. */
  readonly warning?: boolean | undefined;
  /** True if the origin only presumes the status `up`. The instance is then `unknown`, and keeps its traffic. */
  readonly presumed?: boolean | undefined;
  /** What Consul's API and DNS show of an instance that comes from Consul. */
  readonly consul?: Omit<ConsulService, 'agent' | 'checks'> | undefined;
}

/** A change without items only renews the lease. A put that changes nothing causes no event. */
export interface SourceChange {
  readonly name: string;
  readonly lease_id: number;
  readonly put?: readonly SourceInstance[] | undefined;
  readonly remove?: readonly InstanceKey[] | undefined;
  /** The origin no longer confirms these instances, but may still have them. Those that are `up` become `unknown`. */
  readonly doubt?: readonly InstanceKey[] | undefined;
  /** A number that the source stores for its next holder, such as the origin's revision. */
  readonly position?: number | undefined;
  /** What the source lacks of its origin. It takes effect only with `in_sync`, where its absence means that nothing is lacking. */
  readonly omitted?: Omissions | undefined;
  /**
   * True if the source equals its origin after this change, and the origin responds. Only such a change resets the age
   * of the source. Any change keeps a standby from taking over.
   */
  readonly in_sync?: boolean | undefined;
  /** If true, the holder gives the source up after this change, so that a standby can take over at once. */
  readonly close?: boolean | undefined;
}

/** The names of the fields of a change that are lists. Their entries are the *items* of the change. */
export type ItemList = {
  [Field in keyof SourceChange]-?: NonNullable<SourceChange[Field]> extends readonly unknown[] ? Field : never;
}[keyof SourceChange];

const itemLists = Object.keys({ put: true, remove: true, doubt: true } satisfies Record<ItemList, true>) as ItemList[];

/** Counts the puts, removals and doubts of a change. */
export function countItems(change: { readonly [List in ItemList]?: readonly unknown[] | undefined }): number {
  let count = 0;
  for (const list of itemLists) count += change[list]?.length ?? 0;
  return count;
}

/** The instances of the origin that are not in the source, because the registry or the holder refused them. */
export interface Omissions {
  readonly count: number;
  /** Why one of them was refused, in at most 500 characters. */
  readonly example: string;
}

export interface SourceRecord extends SourceTimes {
  readonly name: string;
  readonly kind: string;
  readonly origin?: string | undefined;
  /** The holder is absent if no process has renewed the source within `takeover_after`. */
  readonly holder?: string | undefined;
  /**
   * - `current`: the source has a holder, and was in sync within `takeover_after`.
   * - `behind`: the source is not current, but its instances still have their status.
   * - `stale`: the instances have become `unknown`.
   */
  readonly state: 'current' | 'behind' | 'stale';
  readonly instances: number;
  /** This field is absent, and never `false`, unless the source holds the copy of another region. */
  readonly remote?: boolean | undefined;
  /** Only a remote source has a distance. */
  readonly distance?: number | undefined;
  /** The last `position` that a holder has sent. */
  readonly position?: number | undefined;
  /** This field is absent if the source has all instances of its origin. */
  readonly omitted?: Omissions | undefined;
  /** When the source was last in sync with its origin; `null` before its first sync. */
  readonly synced_at: string | null;
  /** The seconds on the lease clock since the source was last in sync, or since it was created. */
  readonly age: number;
}
