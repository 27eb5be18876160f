/** What a gateway asks of the members besides the registry's API. `proto/manifest/v1/gateway.proto` describes the fields. */

import type { InstanceFilter } from '../replicated/queries/catalog-queries.ts';
import type { HeartbeatTarget } from '../replicated/records.ts';

export const maxLookupsPerCall = 256;

export const maxDelayedLeasesPerCall = 500;

export interface ServiceLookup {
  readonly name: string;
  readonly filter: InstanceFilter;
}

export interface DelayedLease extends HeartbeatTarget {
  readonly silent_ms: number;
  readonly delay_ms: number;
}
