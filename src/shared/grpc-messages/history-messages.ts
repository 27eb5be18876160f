import type { ChangesInInterval, HistoryPage, HistoryQuery, PastChange } from '../model/history.ts';
import type { SearchHit, SearchQuery } from '../model/overview.ts';
import type { ReadOptions, ReadResponse } from '../model/service.ts';
import type { ClusterEvent } from '../replicated/causes/cluster-events.ts';
import type { InstanceRecord } from '../replicated/records.ts';
import {
  fromFilter,
  fromQueryResponse,
  type QueryRequest,
  type QueryResponse,
  toQueryRequest,
  withoutReadFields,
} from './query-messages.ts';
import { type ChangeMessage, fromChange, toChange } from './watch-messages.ts';

/** This file converts between the messages of `GetHistory` and `Search` and the registry's own types. */

export interface GetHistoryRequest extends QueryRequest {
  readonly types?: HistoryQuery['types'];
  readonly failures?: boolean | undefined;
  readonly since?: string | undefined;
  readonly until?: string | undefined;
  readonly before_revision?: number | undefined;
  readonly grouped?: boolean | undefined;
  readonly cluster_events?: boolean | undefined;
  readonly limit?: number | undefined;
}

interface PastChangeMessage extends Omit<PastChange, 'type' | 'record'> {
  readonly change: ChangeMessage;
}

export interface GetHistoryResponse
  extends QueryResponse,
    Omit<HistoryPage, 'changes' | 'begins_after' | 'next' | 'interval_seconds'> {
  readonly changes: readonly PastChangeMessage[];
  readonly begins_after_revision: number;
  readonly next_before_revision: number | null;
  /** The length of each of the `intervals`, in seconds. */
  readonly interval: number;
}

export interface SearchRequest extends SearchQuery, Pick<QueryRequest, 'consistency'> {}

export interface SearchResponse extends QueryResponse {
  readonly hits: readonly SearchHit[];
}

export function toGetHistoryRequest(query: HistoryQuery, options: ReadOptions): GetHistoryRequest {
  const { types, failures, since, until, before: before_revision, grouped, cluster_events, limit, ...filter } = query;
  const own = { types, failures, since, until, before_revision, grouped, cluster_events, limit };
  return { ...own, ...toQueryRequest(filter, options) };
}

/** Converts the request to a query, which the caller must still validate. */
export function fromGetHistoryRequest(request: GetHistoryRequest): HistoryQuery {
  const { filter, types, since, until, before_revision: before, grouped, limit } = request;
  const flags = { failures: request.failures || undefined, cluster_events: request.cluster_events || undefined };
  return { ...fromFilter(filter), types, since, until, before, grouped, ...flags, limit: limit || undefined };
}

/** Converts a page except for the elements of its lists. The caller converts each element with `toHistoryMessage`. */
export function toGetHistoryResponse(page: HistoryPage): object {
  const {
    begins_after: begins_after_revision,
    next: next_before_revision,
    interval_seconds: interval,
    ...facts
  } = page;
  return { ...facts, begins_after_revision, next_before_revision, interval };
}

/** Converts one element of any list in a `HistoryPage` to its gRPC message. */
export function toHistoryMessage(element: PastChange | ChangesInInterval | ClusterEvent): object {
  if (!('record' in element)) return element;
  const { type, record, ...facts } = element;
  return { ...facts, change: toChange(type, record) };
}

/** @param query tells whether the page has `cluster_events`, because protobuf cannot tell an empty list from none */
export function fromGetHistoryResponse(
  response: GetHistoryResponse,
  query: HistoryQuery = {},
): ReadResponse<HistoryPage> {
  const { changes, begins_after_revision, next_before_revision, interval, ...facts } = withoutReadFields(response);
  return fromQueryResponse(response, {
    changes: changes.map(fromPastChange),
    ...(query.cluster_events && { cluster_events: [] }),
    ...facts,
    begins_after: begins_after_revision,
    next: next_before_revision,
    interval_seconds: interval,
  });
}

function fromPastChange({ change, before, ...facts }: PastChangeMessage): PastChange {
  return { type: change.type, ...facts, record: fromChange(change), before: before && only(change.changed, before) };
}

/** Keeps only the named fields, because a decoded message also has default values for fields that were not set. */
function only(fields: readonly string[], record: Partial<InstanceRecord>): Partial<InstanceRecord> {
  return Object.fromEntries(Object.entries(record).filter(([field]) => fields.includes(field)));
}
