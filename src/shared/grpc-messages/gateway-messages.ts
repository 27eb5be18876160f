import type { DelayedLease } from '../model/gateway.ts';
import type { FilterMessage, QueryResponse } from './query-messages.ts';

/** This file has the types of the messages in `proto/manifest/v1/gateway.proto`. */

export interface GetServicesRequest {
  readonly lookups: readonly { readonly name: string; readonly filter?: FilterMessage | undefined }[];
  readonly consistency?: string | undefined;
}

export interface ServiceLookupResult extends QueryResponse {
  readonly instances: Uint8Array;
}

export interface GetServicesResponse {
  readonly results: readonly ServiceLookupResult[];
}

export interface ExtendLeasesRequest {
  readonly leases: readonly DelayedLease[];
}

export interface ExtendLeasesResponse {
  readonly ask_again_ms: readonly number[];
}
