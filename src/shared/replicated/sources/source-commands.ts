/** The commands of the replicated log for sources, and their results. All of them need feature level 9. */

import type { Crossing } from '../access/environments.ts';
import type { EnvironmentRefusal } from '../environment-refusals.ts';
import type { InstanceKey } from '../queries/catalog-queries.ts';
import type { Registration, Status } from '../records.ts';
import { countItems, type ItemList, type Omissions, type SourceRecord, type SourceTimes } from './sources.ts';

/** Creates a source or takes it over, unless another holder has renewed it within its `takeover_after`. */
export interface OpenSourceCommand {
  readonly type: 'open-source';
  readonly name: string;
  readonly kind: string;
  /** The origin is empty if the holder named none. */
  readonly origin: string;
  readonly holder: string;
  readonly holderId: string;
  readonly times: SourceTimes;
  /** The distance is present exactly if the source is remote. */
  readonly distance?: number | undefined;
  /** The environments to which the caller is limited. All instances of the source must be in them. */
  readonly environments?: readonly string[] | undefined;
}

/** `sourcePutOf` makes a put from the instance that a holder has sent. */
export interface SourcePut {
  readonly registration: Registration;
  readonly status: Status;
}

/** Renews the holder's lease, and applies the puts, the removals and the doubts, in this order. */
export interface ChangeSourceCommand {
  readonly type: 'change-source';
  readonly name: string;
  readonly leaseId: number;
  readonly puts: readonly SourcePut[];
  readonly removals: readonly InstanceKey[];
  readonly doubts?: readonly InstanceKey[] | undefined;
  /** If this is absent, the source keeps its position. */
  readonly position?: number | undefined;
  /** If `inSync` is true, this replaces the omissions of the source, even when it is absent. */
  readonly omitted?: Omissions | undefined;
  readonly inSync: boolean;
  readonly close: boolean;
  /** The quotas of the whole cluster (`Quotas.limit`). `source-quota.ts` has the shares that sources may take. */
  readonly quota: { readonly instances: number; readonly bytes: number };
  /** The environments to which the caller is limited. Each item that touches another environment is refused. */
  readonly environments?: readonly string[] | undefined;
}

export interface DeleteSourceCommand {
  readonly type: 'delete-source';
  readonly name: string;
  /** The environments to which the caller is limited. All instances of the source must be in them. */
  readonly environments?: readonly string[] | undefined;
  /** Who requested the deletion, as the history records it. */
  readonly actor?: string | undefined;
}

export type SourceCommand = OpenSourceCommand | ChangeSourceCommand | DeleteSourceCommand;

/** The rule of the quotas that a put would break. */
export interface Excess {
  readonly cause: 'registry-full' | 'source-full' | 'copies-full' | 'reserved-for-local';
  readonly unit: 'instances' | 'bytes';
}

/** An item of a change that had no effect. `refusedItemError` adds the message. */
export type RefusedItem = InstanceKey &
  (
    | { readonly cause: 'other-owner'; readonly owner: string | null }
    | { readonly cause: 'outside'; readonly crossing: Crossing }
    | EnvironmentRefusal
    | { readonly cause: Excess['cause']; readonly unit: Excess['unit'] }
  );

/** A command that had no effect. `sourceError` adds the message. */
export type SourceRefusal = { readonly type: 'source-refused' } & (
  | { readonly cause: 'lease-ended' | 'missing' | 'too-many' }
  | { readonly cause: 'held' | 'other-origin' | 'other-remote'; readonly source: SourceRecord }
  | { readonly cause: 'outside'; readonly instance: InstanceKey; readonly crossing: Crossing }
);

export type SourceResult =
  /** A standby gets no lease id. */
  | { readonly type: 'source-opened'; readonly leaseId?: number | undefined; readonly source: SourceRecord }
  | { readonly type: 'source-changed'; readonly revision: number; readonly refused: readonly RefusedItem[] }
  | { readonly type: 'source-deleted'; readonly removed: number }
  /** An opening or a deletion has changed only a part of a large remote source, and its sender must repeat it. */
  | { readonly type: 'done' }
  | SourceRefusal;

export function countItemsOfCommand({ puts, removals, doubts }: ChangeSourceCommand): number {
  return countItems({ put: puts, remove: removals, doubt: doubts } satisfies Record<ItemList, unknown>);
}

/** Whether the command only renews a lease, so that applying it twice does no harm. */
export function isRenewal(command: ChangeSourceCommand): boolean {
  return countItemsOfCommand(command) === 0 && !command.close;
}
