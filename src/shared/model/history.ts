import type { ClusterEvent } from '../replicated/causes/cluster-events.ts';
import type { InstanceFilter } from '../replicated/queries/catalog-queries.ts';
import type { ChangeType, InstanceRecord } from '../replicated/records.ts';
import type { WatchedRecord } from './results.ts';

/** Selects the past changes to return. `parseHistoryQuery` validates it. */
export interface HistoryQuery extends InstanceFilter {
  /** Selects only changes of these types. */
  readonly types?: readonly ChangeType[] | undefined;
  /** Selects only changes from this time on. The format is RFC 3339, such as `2026-01-01T12:00:00Z`. */
  readonly since?: string | undefined;
  /** Selects only changes before this time. */
  readonly until?: string | undefined;
  /** Selects only changes before this revision. Pass the `next` of a page here to get the next page. */
  readonly before?: number | undefined;
  /** Combines equal changes of one service into one entry if they happened close together. */
  readonly grouped?: boolean | undefined;
  /** The most entries in a page: 1 to 1000, and 100 by default. */
  readonly limit?: number | undefined;
  /** If true, each page also has the events of the registry itself. */
  readonly cluster_events?: boolean | undefined;
}

/** An entry of the history: one change, or a group of equal changes of the same service. */
export interface PastChange {
  readonly type: ChangeType;
  /** The revision of the change. In a group, it is the revision of the latest change. */
  readonly revision: number;
  /** The time at which the leader received the change. */
  readonly at: string;
  /**
   * Names who requested the change: the address of the client, `TOKEN (ADDRESS)`, or `member NAME`. It is `null` for a
   * change of the status, for an expiry, and for a group whose changes have different actors.
   */
  readonly actor: string | null;
  /** Why the change happened, as its requester said or as the registry observed. It is absent if nothing says why. */
  readonly reason?: string | undefined;
  /** The instance after the change. */
  readonly record: WatchedRecord;
  /** The earlier values of the fields that `record.changed` names, or `null` for a new instance. */
  readonly before: Partial<InstanceRecord> | null;
  /** The number of changes in the group, or 1 for a single change. */
  readonly count: number;
  /** The number of different instances that changed. */
  readonly instances: number;
  /** The number of instances that the service had after the latest change of this entry, or `null` if it is unknown. */
  readonly service_instances: number | null;
  /** The revision of the earliest change in the group. `first_at` is the time of that change. */
  readonly first_revision: number;
  readonly first_at: string;
}

/** Counts the changes in one time interval, for a chart of changes over time. */
export interface ChangesInInterval {
  /** The time at which the interval begins. */
  readonly at: string;
  readonly changes: number;
  /**
   * The number of changes in which an instance became `unhealthy`, expired or crashed. The removal of an unhealthy
   * instance does not count again.
   */
  readonly failures: number;
}

export interface HistoryPage {
  /** The latest change comes first. */
  readonly changes: readonly PastChange[];
  /** The events of the registry itself in the time span of this page, latest first, if the query asked for them. */
  readonly cluster_events?: readonly ClusterEvent[] | undefined;
  /** The number of all matching changes after `begins_after`, regardless of grouping and paging. */
  readonly total: number;
  /**
   * The number of changes among `total` in which an instance became `unhealthy`, expired or crashed. The removal of an
   * unhealthy instance does not count again.
   */
  readonly failures: number;
  /**
   * `total`, `failures` and `intervals` count only the changes after this revision, whose time is `begins_at`. You can
   * still read older changes by paging.
   */
  readonly begins_after: number;
  readonly begins_at: string;
  /** Pass this value as `before` to get the next page, which can be empty. It is `null` on the last page. */
  readonly next: number | null;
  /** All matching changes that the member has after this time are on this page or an earlier one. */
  readonly searched_back_to: string;
  /**
   * The numbers of matching changes in at most 240 time intervals, oldest first. Intervals without changes are omitted.
   */
  readonly intervals: readonly ChangesInInterval[];
  readonly interval_seconds: number;
}
