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
} from './query-messages.ts';
import { type ChangeMessage, fromChange, toChange } from './watch-messages.ts';

/** This file converts between the messages of `GetHistory` and `Search` and the registry's own types. */

export interface GetHistoryRequest extends QueryRequest {
  readonly types?: HistoryQuery['types'];
  readonly since?: string | undefined;
  readonly until?: string | undefined;
  readonly before_revision?: number | undefined;
  readonly grouped?: boolean | undefined;
  readonly cluster_events?: boolean | undefined;
  readonly limit?: number | undefined;
}

interface PastChangeMessage extends Omit<PastChange, 'type' | 'record' | 'service_instances' | 'actor'> {
  readonly actor?: string | null | undefined;
  readonly service_instances?: number | null | undefined;
  readonly change: ChangeMessage;
}

export interface GetHistoryResponse extends QueryResponse {
  readonly changes: readonly PastChangeMessage[];
  readonly cluster_events: readonly ClusterEvent[];
  readonly total: number;
  readonly failures: number;
  readonly begins_after_revision: number;
  readonly begins_at: string;
  readonly next_before_revision?: number | null | undefined;
  readonly intervals: readonly ChangesInInterval[];
  /** The length of each of the `intervals`, in seconds. */
  readonly interval: number;
  readonly searched_back_to: string;
}

export interface SearchRequest extends SearchQuery, Pick<QueryRequest, 'consistency'> {}

export interface SearchResponse extends QueryResponse {
  readonly hits: readonly SearchHit[];
}

export function toGetHistoryRequest(query: HistoryQuery, options: ReadOptions): GetHistoryRequest {
  const { types, since, until, before: before_revision, grouped, cluster_events, limit, ...filter } = query;
  return { types, since, until, before_revision, grouped, cluster_events, limit, ...toQueryRequest(filter, options) };
}

/** Converts the request to a query, which the caller must still validate. */
export function fromGetHistoryRequest(request: GetHistoryRequest): HistoryQuery {
  const { filter, types, since, until, before_revision: before, grouped, limit } = request;
  const cluster_events = request.cluster_events || undefined;
  return { ...fromFilter(filter), types, since, until, before, grouped, cluster_events, limit: limit || undefined };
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
  const { changes, total, failures, begins_after_revision, begins_at, intervals, interval, searched_back_to } =
    response;
  return fromQueryResponse(response, {
    changes: changes.map(fromPastChange),
    ...(query.cluster_events && { cluster_events: response.cluster_events }),
    total,
    failures,
    begins_after: begins_after_revision,
    begins_at,
    next: response.next_before_revision ?? null,
    searched_back_to,
    intervals,
    interval_seconds: interval,
  });
}

function fromPastChange(message: PastChangeMessage): PastChange {
  const { change, before, revision, at, actor = null, service_instances = null, ...earliest } = message;
  const earlier = before ? only(change.changed, before) : null;
  return {
    type: change.type,
    revision,
    at,
    actor,
    record: fromChange(change),
    before: earlier,
    service_instances,
    ...earliest,
  };
}

/** Keeps only the named fields, because a decoded message also has default values for fields that were not set. */
function only(fields: readonly string[], record: Partial<InstanceRecord>): Partial<InstanceRecord> {
  return Object.fromEntries(Object.entries(record).filter(([field]) => fields.includes(field)));
}
