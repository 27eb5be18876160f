/** This file has the types of Manifest's own locks (docs/locks.md). Their fields are the same in REST and gRPC. */

import type { Environment } from '../records.ts';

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
  /** The node with whose token the lock was claimed, in lower case. Only a list of locks has this field. */
  readonly node?: string | undefined;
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
  /** With `production` in both fields, the locks without an environment match too. */
  readonly include_environment?: string | undefined;
  /** The page size, from 1 to 1000. The default is 100. */
  readonly limit?: number | undefined;
  /** The `next` value of the previous page. */
  readonly cursor?: string | undefined;
}
