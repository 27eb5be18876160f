/** The messages with which a follower serves heartbeats while its disk is slow. `raft.proto` describes their fields. */

export interface LeaseLookup {
  readonly lookupId: string;
  readonly name: string;
  readonly id: string;
  readonly leaseId?: number | undefined;
  readonly limit: { readonly environments: readonly string[] } | null;
}

export interface RenewalsRequest {
  readonly type: 'renewals-request';
  readonly requestIds: readonly string[];
  readonly lookups: readonly LeaseLookup[];
}

interface RenewalOutcome {
  readonly status: string;
  readonly lastHeartbeatMs: number;
  readonly heartbeatInterval: number;
  readonly unhealthyAfter: number;
  readonly removeAfter: number;
  readonly leaderToken?: number | undefined;
}

export interface RenewalResult {
  readonly requestId: string;
  readonly index: number;
  readonly outcomes: readonly RenewalOutcome[];
  readonly outcomeNumbers: readonly number[];
}

export interface RenewalsResponse {
  readonly type: 'renewals-response';
  readonly results: readonly RenewalResult[];
  readonly found: readonly { readonly lookupId: string; readonly leaseId: number }[];
}
