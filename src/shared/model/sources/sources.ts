/**
 * This file has the types of sources (docs/sources.md). A source is a named set of instances that another system owns,
 * with one lease for all of them. The fields are the same in REST and gRPC.
 */

import type { ConsulService } from '../compat.ts';
import type { Metadata, Status } from '../records.ts';
import type { InstanceKey, ReadResponse, ServedOptions } from '../service.ts';

export const maxSources = 100;

/** One change has at most this many puts, removals and doubts together, and at most this many bytes as JSON. */
export const maxItemsPerChange = 500;
export const maxChangeBytes = 512 * 1024;

export const maxOmissionCharacters = 500;

/** These times are in seconds. A holder that has sent nothing for `takeover_after` can be replaced by a standby. */
export const defaultSourceTimes = { takeover_after: 15, unknown_after: 600, remove_after: 86_400 } as const;

export type SourceTimes = Readonly<Record<keyof typeof defaultSourceTimes, number>>;

export interface OpenSourceRequest extends Partial<SourceTimes> {
  /** The name follows the rules for service names, and has at most 32 characters. */
  readonly name: string;
  /** The kind of system that owns the instances, such as `kubernetes` or `consul`. */
  readonly kind: string;
  /**
   * Identifies the owning system, for example by the fingerprint of its CA. While the source has instances, a request
   * with another kind or origin is refused, so that two systems with the same source name cannot remove each other's.
   */
  readonly origin?: string | undefined;
  /** Tells people which process holds the source. The default is the name of the caller's token and its address. */
  readonly holder?: string | undefined;
  /** A random id of the process. The current holder can open the source again at once with the same id. */
  readonly holder_id: string;
  /**
   * If true, the source holds the copy of another region, and only reads that ask for that region return its instances.
   * The name of the source is then the name of the region. This cannot change while the source has instances.
   */
  readonly remote?: boolean | undefined;
  /** Only a remote source has a distance, from 1 to 65535. `nearest` prefers the lowest one. The default is 100. */
  readonly distance?: number | undefined;
}

export interface OpenSourceResult {
  /** The lease id that all changes must carry. It is absent if another holder has the source, so the caller is a standby. */
  readonly lease_id?: number | undefined;
  readonly source: SourceRecord;
}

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

declare const validated: unique symbol;

/** A change that has only valid items. Only `parseSourceChange` returns this type. */
export interface ValidChange extends SourceChange {
  readonly put: readonly SourceInstance[];
  readonly remove: readonly InstanceKey[];
  /** This field exists only for the compiler. */
  readonly [validated]: true;
}

/** The instances of the origin that are not in the source, because the registry or the holder refused them. */
export interface Omissions {
  readonly count: number;
  /** Why one of them was refused, in at most 500 characters. */
  readonly example: string;
}

export interface SourceChangeResult {
  readonly revision: number;
  /** The puts that were refused, for example because of a right or a quota. All other items have taken effect. */
  readonly refused: readonly (InstanceKey & { readonly error: string; readonly message: string })[];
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

/**
 * The sources of a cluster. A member implements this interface on its own state, and the TypeScript client implements
 * it for the syncs and for the gateway. The implementation validates the inputs.
 */
export interface SourceService {
  /** @param request an `OpenSourceRequest` */
  open(request: unknown, options?: ServedOptions): Promise<OpenSourceResult>;
  /**
   * @param change a `SourceChange`
   * @throws RegistryError `lease_mismatch` if the lease has ended. The holder must then open the source again, and
   *   compare all instances again
   */
  change(change: unknown, options?: ServedOptions): Promise<SourceChangeResult>;
  /**
   * Does the same as `change`, but does not validate the change again. Only a member has this method, because the other
   * implementations send each change to a member.
   */
  applyChange?(change: ValidChange, options?: ServedOptions): Promise<SourceChangeResult>;
  /**
   * Removes the source and its instances. It is refused while the source has a holder.
   * @param source an object with the `name` of the source
   */
  delete(source: unknown, options?: ServedOptions): Promise<{ readonly removed: number }>;
  /** Returns all sources, sorted by name. */
  list(options?: ServedOptions): Promise<ReadResponse<readonly SourceRecord[]>>;
}
