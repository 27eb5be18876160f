/**
 * This file converts between the messages in `proto/manifest/v1/locks.proto` and the types of locks. The requests of
 * `Claim`, `RenewClaim`, `ReleaseClaim` and `RevokeLock` need no conversion: they are a `ClaimRequest`, a `ClaimKey`
 * and a `Revocation`.
 */

import type { ClaimWait, LocksPage } from '../model/locks/lock-service.ts';
import type { ReadOptions, ReadResponse } from '../model/service.ts';
import type { ClaimRecord, LockRecord, LocksQuery } from '../replicated/locks/locks.ts';
import { type PageResponse, toQueryResponse } from './query-messages.ts';

export const locksServiceName = 'manifest.v1.Locks';

/** The response of `Claim`, `RenewClaim` and `AwaitClaim`. */
export interface ClaimResponse {
  readonly claim: ClaimRecord;
}

export interface AwaitClaimRequest extends Omit<ClaimWait, 'wait_seconds'> {
  /** The longest time to wait, in seconds. */
  readonly wait?: number | undefined;
}

export interface RevokeLockResponse {
  readonly lock: LockRecord;
}

export interface ListLocksRequest extends LocksQuery {
  readonly consistency?: string | undefined;
}

export function toAwaitClaimRequest({ wait_seconds: wait, ...claim }: ClaimWait): AwaitClaimRequest {
  return { ...claim, wait };
}

export function fromAwaitClaimRequest({ wait: wait_seconds, ...claim }: AwaitClaimRequest): ClaimWait {
  return { ...claim, wait_seconds };
}

export function toListLocksRequest(query: LocksQuery, { consistency }: ReadOptions): ListLocksRequest {
  return { ...query, consistency };
}

export function toListLocksResponse(result: ReadResponse<LocksPage>): PageResponse<LocksPage> {
  const { next: next_cursor, ...page } = result.value;
  return { ...page, next_cursor, ...toQueryResponse(result) };
}
