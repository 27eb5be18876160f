import type { InstanceFilter } from '../replicated/queries/catalog-queries.ts';
import type { ChangeType, InstanceRecord } from '../replicated/records.ts';

export type * from './responses/history.ts';

/** Selects the past changes to return. `parseHistoryQuery` validates it. */
export interface HistoryQuery extends InstanceFilter {
  /** Selects only changes of these types. */
  readonly types?: readonly ChangeType[] | undefined;
  /** If true, selects only the changes in which an instance became unhealthy, expired or crashed. */
  readonly failures?: boolean | undefined;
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

/** The values that some fields of an instance had before a change. */
export type EarlierFields = Partial<InstanceRecord>;
