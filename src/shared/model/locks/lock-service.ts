/** The interface through which the APIs reach Manifest's own locks (docs/locks.md). */

import type { ClaimRecord, LockKey, LockRecord, LocksQuery } from '../../replicated/locks/locks.ts';
import type { LocksPage } from '../responses/locks.ts';
import type { ReadResponse, ServedOptions } from '../service.ts';

export type { LocksPage } from '../responses/locks.ts';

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
