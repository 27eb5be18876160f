/**
 * This file converts between the messages in `proto/manifest/v1/sources.proto` and the types of sources. The requests
 * and the responses of `OpenSource`, `ChangeSource` and `DeleteSource` need no conversion.
 */

import type { ReadOptions, ReadResponse } from '../model/service.ts';
import type { SourceRecord } from '../replicated/sources/sources.ts';
import { fromQueryResponse, type QueryResponse, toQueryResponse } from './query-messages.ts';

export const sourcesServiceName = 'manifest.v1.Sources';

export interface ListSourcesRequest {
  readonly consistency?: string | undefined;
}

export interface ListSourcesResponse extends QueryResponse {
  readonly sources: readonly SourceRecord[];
}

export function toListSourcesRequest({ consistency }: ReadOptions): ListSourcesRequest {
  return { consistency };
}

export function toListSourcesResponse(result: ReadResponse<readonly SourceRecord[]>): ListSourcesResponse {
  return { sources: result.value, ...toQueryResponse(result) };
}

export function fromListSourcesResponse(response: ListSourcesResponse): ReadResponse<readonly SourceRecord[]> {
  return fromQueryResponse(response, response.sources);
}
