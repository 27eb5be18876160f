import type { DependencyGraph } from '../model/dependencies.ts';
import type { Overview } from '../model/overview.ts';
import type { ListQuery, ReadOptions, ReadResponse } from '../model/service.ts';
import type { InstanceFilter } from '../replicated/queries/catalog-queries.ts';
import type { InstanceRecord } from '../replicated/records.ts';

/** This file converts between the query messages of `proto/manifest/v1/registry.proto` and the registry's own types. */

export interface FilterMessage extends Omit<InstanceFilter, 'name' | 'interface'> {
  readonly name_prefix?: string | undefined;
  readonly interface_type?: string | undefined;
}

export interface WireReadRequest {
  readonly consistency?: string | undefined;
  readonly after_revision?: number | undefined;
  /** The longest time that a long poll waits, in seconds. */
  readonly wait?: number | undefined;
}

export interface QueryRequest extends WireReadRequest {
  readonly filter?: FilterMessage | undefined;
}

export interface GetServiceRequest extends QueryRequest {
  readonly name: string;
}

export interface ListServicesRequest extends QueryRequest {
  readonly limit?: number | undefined;
  readonly offset?: number | undefined;
  readonly cursor?: string | undefined;
}

export interface FindCapabilitiesRequest extends QueryRequest {
  readonly task: string;
  readonly limit: number;
}

export interface QueryResponse {
  readonly revision: number;
  /** The name of the leader. It is empty if the member knows no leader. */
  readonly leader: string | null;
  /** The maximum age of a stale read's result, in seconds. */
  readonly staleness?: number | undefined;
  /** Only the responses of lookups, lists and the catalog have this field of `ReadResponse`. */
  readonly copy_age?: number | undefined;
  /** Only the responses of lookups, lists and the history have these two fields of `ReadResponse`. */
  readonly filtered?: boolean | undefined;
  readonly visibility?: string | undefined;
}

export interface GetServiceResponse extends QueryResponse {
  readonly instances: readonly InstanceRecord[];
}

export type PageResponse<Page> = QueryResponse &
  Omit<Page, 'next'> & {
    /** The cursor for the next page. It is empty or `null` on the last page. */
    readonly next_cursor: string | null;
  };

interface ServiceNames {
  readonly names: readonly string[];
}

export interface GetDependenciesResponse
  extends QueryResponse,
    Omit<DependencyGraph, 'edges' | 'cycles' | 'startup_order'> {
  readonly edges: readonly { readonly source: string; readonly target: string }[];
  readonly cycles: readonly ServiceNames[];
  readonly startup_order: readonly ServiceNames[];
}

export function toFilter({
  name: name_prefix,
  interface: interface_type,
  metadata = {},
  ...filter
}: InstanceFilter): FilterMessage {
  const conditions = Object.entries(metadata).map(([key, value]) => [key, String(value)]);
  return { ...filter, name_prefix, interface_type, metadata: Object.fromEntries(conditions) };
}

/** Converts the message to a filter, which the caller must still validate. */
export function fromFilter({ name_prefix, interface_type, ...filter }: FilterMessage = {}): InstanceFilter {
  return { ...filter, name: name_prefix, interface: interface_type };
}

export function toListServicesRequest(query: ListQuery, options: ReadOptions): ListServicesRequest {
  const { limit, offset, cursor, ...filter } = query;
  return { limit, offset, cursor, ...toQueryRequest(filter, options) };
}

export function toQueryRequest(filter: InstanceFilter, options: ReadOptions): QueryRequest {
  return { filter: toFilter(filter), ...toReadRequest(options) };
}

/** Builds the fields that all read requests share: the consistency and the settings of a long poll. */
export function toReadRequest({ consistency, longPoll }: ReadOptions): WireReadRequest {
  return { consistency, after_revision: longPoll?.after, wait: longPoll && longPoll.waitMs / 1_000 };
}

export function toQueryResponse(response: ReadResponse<unknown>): QueryResponse {
  const { revision, leader, staleness_ms, copy_age, filtered, visibility } = response;
  const staleness = staleness_ms === null ? undefined : staleness_ms / 1_000;
  return { revision, leader, staleness, copy_age, filtered, visibility };
}

export function fromQueryResponse<T>(response: QueryResponse, value: T): ReadResponse<T> {
  const { revision, leader, staleness, copy_age, filtered, visibility } = response;
  const staleness_ms = staleness === undefined ? null : Math.round(staleness * 1_000);
  const marks = { ...(filtered && { filtered }), ...(visibility && { visibility }) };
  const read = { value, revision, leader: leader || null, staleness_ms, ...marks };
  // The sum of a Duration's seconds and nanoseconds can differ from the sent number in its last digits.
  return copy_age === undefined ? read : { ...read, copy_age: Math.round(copy_age * 1_000) / 1_000 };
}

/** Returns the fields of a response without those that every read has. */
export function withoutReadFields<Response extends QueryResponse>(
  response: Response,
): Omit<Response, keyof QueryResponse> {
  const { revision, leader, staleness, copy_age, filtered, visibility, ...fields } = response;
  return fields;
}

/** Converts a page of the instances, of the catalog or of the locks. */
export function fromPageResponse<Page extends { readonly next: string | null }>(
  response: PageResponse<Page>,
): ReadResponse<Page> {
  const { next_cursor, ...page } = withoutReadFields<PageResponse<unknown>>(response);
  return fromQueryResponse(response, { ...page, next: next_cursor || null } as Page);
}

export function fromGetDependenciesResponse(response: GetDependenciesResponse): ReadResponse<DependencyGraph> {
  const { edges, cycles, startup_order } = response;
  return fromQueryResponse(response, {
    ...withoutReadFields(response),
    edges: edges.map(({ source: from, target: to }) => ({ from, to })),
    cycles: cycles.map(({ names }) => names),
    startup_order: startup_order.map(({ names }) => names),
  });
}

export function fromGetOverviewResponse(response: QueryResponse & Overview): ReadResponse<Overview> {
  return fromQueryResponse(response, withoutReadFields(response));
}

/** Converts one element of any list in a `DependencyGraph` to its gRPC message. */
export function toDependencyMessage(element: object): object {
  if (Array.isArray(element)) return { names: element };
  return 'from' in element && 'to' in element ? { source: element.from, target: element.to } : element;
}
