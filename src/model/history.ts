import type { ChangeType, InstanceRecord, WatchedRecord } from './records.ts';
import type { InstanceFilter } from './service.ts';

/** Which changes to return. Validated by `parseHistoryQuery`. */
export interface HistoryQuery extends InstanceFilter {
  /** Only these types of changes. */
  readonly types?: readonly ChangeType[] | undefined;
  /** Only changes from this time on, such as `2026-01-01T12:00:00Z` (RFC 3339). */
  readonly since?: string | undefined;
  /** Only changes before this time. */
  readonly until?: string | undefined;
  /** Only changes before this revision, for the next page. */
  readonly before?: number | undefined;
  /** Combines changes of one service that are equal and close together. */
  readonly grouped?: boolean | undefined;
  /** 1 to 1000, 100 by default. */
  readonly limit?: number | undefined;
}

/** One change, or several equal ones of the same service. */
export interface PastChange {
  readonly type: ChangeType;
  /** Of the latest of them. */
  readonly revision: number;
  /** When the leader received it. */
  readonly at: string;
  /**
   * Who asked for it: the address of the client, `TOKEN (ADDRESS)`, or `member NAME`. `null` for changes of the status, for
   * expiry, and if the changes of a group have different ones.
   */
  readonly actor: string | null;
  /** The instance after the change. */
  readonly record: WatchedRecord;
  /** Earlier values of the fields in `record.changed`; `null` for a new instance. */
  readonly before: Partial<InstanceRecord> | null;
  /** Number of changes that this one stands for. */
  readonly count: number;
  /** Number of instances that changed. */
  readonly instances: number;
  /** Number of instances that the service had after the latest of them; `null` if unknown. */
  readonly service_instances: number | null;
  /** Revision and time of the earliest of them. */
  readonly first_revision: number;
  readonly first_at: string;
}

/** Number of changes in a part of the time. */
export interface ChangesInInterval {
  /** Beginning of the interval. */
  readonly at: string;
  readonly changes: number;
  /** Those to `unhealthy`, and expired instances. An instance that did both counts once. */
  readonly failures: number;
}

export interface HistoryPage {
  /** Latest first. */
  readonly changes: readonly PastChange[];
  /** All matching changes after `begins_after`, without groups and pages. */
  readonly total: number;
  /** Those of them to `unhealthy`, and expired instances. An instance that did both counts once. */
  readonly failures: number;
  /** The changes after this revision and time are counted. Older ones are on the last pages. */
  readonly begins_after: number;
  readonly begins_at: string;
  /** For `before`: gets the next page, which can be empty. `null` on the last one. */
  readonly next: number | null;
  /** All matching changes after this time are on this page or an earlier one. */
  readonly searched_back_to: string;
  /** All matching changes by time, oldest first. At most 240. Intervals without changes are omitted. */
  readonly intervals: readonly ChangesInInterval[];
  readonly interval_seconds: number;
}
