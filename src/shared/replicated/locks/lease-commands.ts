/** The commands for leases without an instance (claims and Consul's sessions), and their results. All need feature level 9. */

import type { NodeLimited } from '../access/node-limits.ts';
import type { Session, SessionRequest } from '../keys/sessions.ts';
import type { ClaimRecord, LockKey, LockRecord } from './locks.ts';

/** Identifies a claim. The environment is not part of its identity, because renewals and releases do not name it. */
export interface ClaimName {
  readonly name: string;
  readonly claimId: string;
}

/**
 * Adds a claim, or renews it if it exists. Each request of a client needs a request id of its own: a remembered result
 * renews nothing, and the client would count its time from the later request.
 */
export interface ClaimLockCommand extends LockKey, ClaimName, NodeLimited {
  readonly type: 'claim-lock';
  readonly owner: string;
  /** How many seconds the claim lasts without a renewal. */
  readonly ttl: number;
  readonly queue: boolean;
  /** The quota for the memory of all claims. The command carries it, so that all members reach the same result. */
  readonly maxBytes: number;
}

export interface CreateSessionCommand {
  readonly type: 'create-session';
  readonly session: SessionRequest;
  /** The quota for the memory of all sessions. */
  readonly maxBytes: number;
}

/** The optional fields need feature level 10. */
export interface RevokeLockCommand extends LockKey {
  readonly type: 'revoke-lock';
  /** If this is set, the command has no effect unless the holder has this token. */
  readonly fencingToken?: number | undefined;
  readonly actor?: string | undefined;
}

export type ClaimCommand = ClaimLockCommand | ({ readonly type: 'release-claim' } & ClaimName) | RevokeLockCommand;

export type SessionCommand = CreateSessionCommand | { readonly type: 'destroy-session'; readonly id: string };

export type LeaseCommand = ClaimCommand | SessionCommand;

export type ClaimResult = { readonly type: 'claim' } & (
  | { readonly outcome: 'done'; readonly claim: ClaimRecord }
  /** The limits are `maxClaims`, `maxClaimsPerLock` and the command's `maxBytes`. */
  | { readonly outcome: 'full'; readonly limit: 'count' | 'queue' | 'bytes' }
  /** A claim with this name and id exists in another environment. */
  | { readonly outcome: 'other-environment' }
);

export type SessionResult = { readonly type: 'session' } & (
  | { readonly outcome: 'done'; readonly createIndex: Session['createIndex'] }
  /** The limits are `maxSessions` and the command's `maxBytes`. */
  | { readonly outcome: 'full'; readonly limit: 'count' | 'bytes' }
  /** `position` is that of the check in the session's `checks`. */
  | { readonly outcome: 'missing-check' | 'critical-check'; readonly position: number }
);

export type LeaseResult =
  | ClaimResult
  | SessionResult
  /** The result of `release-claim` and `destroy-session`. `existed` is false if the lease had ended already. */
  | { readonly type: 'lease-ended'; readonly existed: boolean }
  /** `lock` is `null` if nobody holds the lock, or if its holder has another fencing token. */
  | { readonly type: 'revoked'; readonly lock: LockRecord | null };
