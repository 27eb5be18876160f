import type { Explanation, WhyQuery } from '../model/causes/explanation.ts';
import type { ReadOptions, ReadResponse } from '../model/service.ts';
import { fromQueryResponse, type QueryRequest, type QueryResponse, toFilter } from './query-messages.ts';

/** This file converts between the messages of `Why` and the registry's own types. */

export interface WhyRequest extends Pick<QueryRequest, 'filter' | 'consistency'> {
  readonly name: string;
  readonly at?: string | undefined;
}

export interface WhyResponse extends QueryResponse {
  readonly explanation: Explanation;
}

export function toWhyRequest({ service: name, at, environment }: WhyQuery, { consistency }: ReadOptions): WhyRequest {
  return { name, at, filter: toFilter({ environment }), consistency };
}

export function fromWhyResponse(response: WhyResponse): ReadResponse<Explanation> {
  return fromQueryResponse(response, response.explanation);
}
