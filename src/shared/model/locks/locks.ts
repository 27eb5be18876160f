/** This file has the types of Manifest's own locks (docs/locks.md). Their fields are the same in REST and gRPC. */

import type { Environment } from '../records.ts';
import type { ReadResponse, ServedOptions } from '../service.ts';

/** How many seconds a claim lasts without a renewal. */
export const claimTtl = { default: 15, min: 2, max: 3_600 } as const;

/** The quota for the claims on all locks together. Consul's sessions have a quota of their own. */
export const maxClaims = 50_000;
export const maxClaimsPerLock = 1_000;
export const maxOwnerCharacters = 200;

/** Locks with the same name in different environments are different locks. */
export interface LockKey {
  /** The name follows the rules for service names, and the `write` patterns of a token apply to it. */
  readonly name: string;
  readonly environment?: Environment | undefined;
}

export interface Revocation extends LockKey {
  /** If this is set, the lock is revoked only if its holder has this token. */
  readonly fencing_token?: number | undefined;
}

/** A claim is one client's request for a lock. The claim waits in the lock's queue, and then holds the lock. */
export interface ClaimKey {
  readonly name: string;
  /**
   * A random id that the client chooses, with 16 to 64 letters, digits, `-` or `_`. No read shows the id, so only that
   * client can renew or release the claim.
   */
  readonly claim_id: string;
}

export interface ClaimRequest extends LockKey, ClaimKey {
  /** Tells people who claims the lock. The default is the name of the caller's token and the caller's address. */
  readonly owner?: string | undefined;
  readonly ttl?: number | undefined;
  /** If false, a lock that is not free gets no claim, and the result has the state `refused`. The default is true. */
  readonly queue?: boolean | undefined;
}

/**
 * - `waiting`: the claim is in the queue.
 * - `held`: the claim has the lock.
 * - `revoked`: an operator has taken the lock away. The claim can no longer be renewed. The next claim gets the lock
 *   when this claim is released or its lease ends.
 * - `refused`: the lock was not free, and the request did not want to wait.
 */
export type ClaimState = 'waiting' | 'held' | 'revoked' | 'refused';

export interface ClaimRecord extends LockKey {
  readonly state: ClaimState;
  /** Only a claim in the state `held` has a token. Each grant of any lock gets a greater token than all earlier ones. */
  readonly fencing_token?: number | undefined;
  /** Who revoked the claim, as the history names callers. It is absent below feature level 10. */
  readonly revoked_by?: string | undefined;
  /** How many claims get the lock before this one, including the holder. */
  readonly ahead: number;
  /** The owner of the claim that has the lock; absent if no claim has it. */
  readonly holder?: string | undefined;
  readonly ttl: number;
}

export interface LockHolder {
  readonly owner: string;
  readonly fencing_token: number;
  readonly since: string;
  readonly ttl: number;
  readonly revoked?: boolean | undefined;
}

/** A lock exists only while it has a claim. */
export interface LockRecord extends LockKey {
  /** The holder is absent only in the pause after a restore. */
  readonly holder?: LockHolder | undefined;
  /** The number of waiting claims. */
  readonly waiting: number;
  /** The owners of the first 10 waiting claims, in the order in which they get the lock. */
  readonly next: readonly string[];
}

export interface LocksQuery {
  /** The exact name of the locks to return. */
  readonly name?: string | undefined;
  readonly environment?: string | undefined;
  /** The page size, from 1 to 1000. The default is 100. */
  readonly limit?: number | undefined;
  /** The `next` value of the previous page. */
  readonly cursor?: string | undefined;
}

/** The locks are sorted by name and environment. */
export interface LocksPage {
  readonly locks: readonly LockRecord[];
  readonly total: number;
  readonly next: string | null;
}

/**
 * The locks of a cluster. A member implements this interface on its own state, and the TypeScript client implements it
 * for programs and for the gateway. The implementation validates the inputs. A claim that has ended gets `not_found`.
 */
export interface LockService {
  /**
   * Adds a claim to the lock's queue. If the claim exists already, the request renews it.
   * @param request a `ClaimRequest`
   */
  claim(request: unknown, options?: ServedOptions): Promise<ClaimRecord>;
  /** @param claim a `ClaimKey` */
  renew(claim: unknown, options?: ServedOptions): Promise<ClaimRecord>;
  /**
   * Waits until the claim is no longer in `state`, or until `wait_seconds` are over. It does not renew the claim.
   * @param request a `ClaimWait`
   */
  awaitClaim(request: unknown, options?: ServedOptions): Promise<ClaimRecord>;
  /**
   * Ends the claim, whether it holds the lock or waits. It is no error if the claim has ended already.
   * @param claim a `ClaimKey`
   */
  release(claim: unknown, options?: ServedOptions): Promise<{ readonly released: boolean }>;
  /**
   * Takes the lock from its holder. The result is the lock as it is afterwards.
   * @param lock a `Revocation`
   */
  revoke(lock: unknown, options?: ServedOptions): Promise<LockRecord>;
  list(query: LocksQuery, options?: ServedOptions): Promise<ReadResponse<LocksPage>>;
}

export interface ClaimWait extends ClaimKey {
  /** The state that the client knows. The default is `waiting`. */
  readonly state?: 'waiting' | 'held' | undefined;
  /** The default is 0, and the limit is that of other long polls. */
  readonly wait_seconds?: number | undefined;
}
