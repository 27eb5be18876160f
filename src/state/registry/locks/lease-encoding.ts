/** Converts claims and sessions to and from the forms in which the log and the snapshots store them, and validates them. */

import { isEnvironment } from '../../../shared/replicated/environment-names.ts';
import { checkSession, type SessionRequest } from '../../../shared/replicated/keys/sessions.ts';
import type { ClaimLockCommand, ClaimName } from '../../../shared/replicated/locks/lease-commands.ts';
import { claimTtl, type LockKey, maxOwnerCharacters } from '../../../shared/replicated/locks/locks.ts';
import type { Environment } from '../../../shared/replicated/records.ts';
import { serviceName } from '../../../shared/replicated/validation/registration-schemas.ts';
import type { BareLease } from './bare-leases.ts';

export interface WireLock {
  readonly name: string;
  readonly environment: string;
}

/** The log stores a life of 0 for a session without a TTL. */
export type WireSession = Omit<SessionRequest, 'lifeMs'> & { readonly lifeMs: number };

export function lockToWire({ name, environment }: LockKey): WireLock {
  return { name, environment: environment ?? '' };
}

export function lockFromWire({ name, environment }: WireLock): LockKey {
  return environment ? { name, environment: environment as Environment } : { name };
}

/** Copies the fields one by one, so that snapshots get a fixed order of keys. */
export function sessionFromWire(wire: WireSession): SessionRequest {
  const { id, name, node, ttlText, lifeMs, lockDelayNs, behavior, nodeChecks, creator } = wire;
  const checks = wire.checks.map((each) => ({
    name: each.name,
    id: each.id,
    check: each.check,
    shownId: each.shownId,
  }));
  return { id, name, node, ttlText, lifeMs: lifeMs || null, lockDelayNs, behavior, nodeChecks, checks, creator };
}

export function checkLock({ name, environment }: LockKey): void {
  serviceName.parse(name);
  if (environment !== undefined && !isEnvironment(environment)) throw new Error('Its environment is unknown.');
}

export function checkClaimName({ name, claimId }: ClaimName): void {
  serviceName.parse(name);
  if (typeof claimId !== 'string' || !/^[\w-]{16,64}$/.test(claimId))
    throw new Error('The id of its claim is not valid.');
}

export function checkClaim(claim: Omit<ClaimLockCommand, 'type' | 'queue' | 'maxBytes'>): void {
  checkLock(claim);
  checkClaimName(claim);
  // A character takes at most two code units.
  if (!(claim.owner.length <= 2 * maxOwnerCharacters)) throw new Error('The owner of its claim is too long.');
  if (!(Number.isInteger(claim.ttl) && claim.ttl >= claimTtl.min && claim.ttl <= claimTtl.max))
    throw new Error('The ttl of its claim is out of range.');
}

/** Decodes a line of a snapshot. The error does not quote the line, because the ids of claims and sessions are secrets. */
export function parseBareLease(line: string): BareLease {
  try {
    const lease: BareLease = JSON.parse(line);
    const { leaseId, lifeMs, renewedAtMs, renewedIndex } = lease;
    const counts = [leaseId, lifeMs === null ? 0 : lifeMs, renewedAtMs, renewedIndex, ...validateCounts(lease)];
    if (counts.every((count) => Number.isSafeInteger(count) && count >= 0)) return lease;
  } catch {
    // The error below covers this case too.
  }
  throw new Error('The snapshot is damaged: the line of a claim, a session or another lease is not valid.');
}

/** Validates what belongs to the kind of the lease, and returns its values that must be whole numbers. */
function validateCounts(lease: BareLease): readonly number[] {
  switch (lease.kind) {
    case 'session':
      checkSession(lease.session);
      return [lease.session.createIndex];
    case 'claim':
      checkClaim({ ...lease, ttl: lease.lifeMs / 1_000 });
      return lease.grant ? [lease.grant.token, lease.grant.sinceMs] : [];
    case 'pause':
      return [];
    default:
      throw new Error(`The lease ${lease satisfies never} has an unknown kind.`);
  }
}
