/**
 * This file converts between the messages in `proto/manifest/v1/sources.proto` and the types of sources. The requests
 * of `OpenSource`, `ChangeSource` and `DeleteSource` need no conversion, and neither do the responses of the last two.
 */

import type { ReadOptions, ReadResponse } from '../model/service.ts';
import type { OpenSourceResult } from '../model/sources/source-service.ts';
import type { SourceRecord } from '../replicated/sources/sources.ts';
import { fromQueryResponse, type QueryResponse, toQueryResponse } from './query-messages.ts';

export const sourcesServiceName = 'manifest.v1.Sources';

/** The gRPC form of `SourceRecord`, in which `synced_at` is absent instead of `null`. */
type SourceMessage = Omit<SourceRecord, 'synced_at'> & Partial<Pick<SourceRecord, 'synced_at'>>;

export interface OpenSourceResponse extends Omit<OpenSourceResult, 'source'> {
  readonly source: SourceMessage;
}

export interface ListSourcesRequest {
  readonly consistency?: string | undefined;
}

export interface ListSourcesResponse extends QueryResponse {
  readonly sources: readonly SourceMessage[];
}

export function fromOpenSourceResponse(response: OpenSourceResponse): OpenSourceResult {
  return { ...response, source: fromSourceMessage(response.source) };
}

export function toListSourcesRequest({ consistency }: ReadOptions): ListSourcesRequest {
  return { consistency };
}

export function toListSourcesResponse(result: ReadResponse<readonly SourceRecord[]>): ListSourcesResponse {
  return { sources: result.value, ...toQueryResponse(result) };
}

export function fromListSourcesResponse(response: ListSourcesResponse): ReadResponse<readonly SourceRecord[]> {
  return fromQueryResponse(response, response.sources.map(fromSourceMessage));
}

function fromSourceMessage(source: SourceMessage): SourceRecord {
  return { ...source, synced_at: source.synced_at ?? null };
}
