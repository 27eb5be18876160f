/** This file validates the requests about locks. Members and clients use it, and the API reference shows its schemas. */

import { z } from 'zod';
import { parseEnvironment } from '../../replicated/environment-names.ts';
import { claimTtl, type LockKey, type LocksQuery, maxOwnerCharacters } from '../../replicated/locks/locks.ts';
import { flag, wholeFrom } from '../../replicated/validation/common-schemas.ts';
import { serviceName } from '../../replicated/validation/registration-schemas.ts';
import { parseWith } from '../../replicated/validation/validation.ts';
import { maxLimit } from '../queries/query-parameters.ts';
import { maxWaitMs, querySchemas } from '../queries/query-schemas.ts';
import type { ClaimKey, ClaimRequest, ClaimWait, Revocation } from './lock-service.ts';

export const defaultLocksPerPage = 100;

const claimIdProblem = 'must be a random text of 16 to 64 letters, digits, hyphens or underscores, such as a UUID';
export const claimId = z.string(claimIdProblem).regex(/^[A-Za-z0-9_-]{16,64}$/, claimIdProblem);

const environment = querySchemas.environment
  .optional()
  .describe('Locks with the same name in different environments are different locks.');

const owner = z
  .string('must be a text such as "billing on host-1"')
  .min(1, 'must not be empty: omit it to get the default')
  .max(maxOwnerCharacters, `must have at most ${maxOwnerCharacters} characters`)
  .refine((text) => !/[\p{Cc}\p{Cs}]/u.test(text), 'must be valid Unicode text without control characters');

const ttlProblem = `must be a whole number of seconds from ${claimTtl.min} to ${claimTtl.max}`;
const ttl = z.int(ttlProblem).min(claimTtl.min, ttlProblem).max(claimTtl.max, ttlProblem);

const notAnObject = { error: 'must be a JSON object' };

/** The fields of a claim that a REST request has in its body. */
export const claimBody = z.strictObject(
  {
    environment,
    owner: owner
      .optional()
      .describe("Tells people who claims the lock. The default is the name of the caller's token and its address."),
    ttl: ttl
      .optional()
      .describe(`How many seconds the claim lasts without a renewal. The default is ${claimTtl.default}.`),
    queue: flag.optional().describe('If false, the claim is refused unless the lock is free. The default is true.'),
  },
  notAnObject,
);

const tokenProblem = 'must be the fencing token of the holder, which is a whole number above 0';

/** The fields of a revocation that a REST request has in its body. */
export const revocationBody = z.strictObject(
  {
    environment,
    fencing_token: z
      .int(tokenProblem)
      .min(1, tokenProblem)
      .optional()
      .describe('If set, the lock is revoked only if its holder has this fencing token.'),
  },
  notAnObject,
);

export const knownClaimState = z.enum(['waiting', 'held'], 'must be "waiting" or "held"');

const waitProblem = `must be a number of seconds from 0 to ${maxWaitMs / 1_000}`;
export const waitSeconds = z
  .number(waitProblem)
  .min(0, waitProblem)
  .max(maxWaitMs / 1_000, waitProblem)
  .optional();

const cursorProblem = 'must be the cursor of a response, unchanged';
export const locksCursor = z
  .string(cursorProblem)
  .regex(/^([a-z0-9-]{1,64}\.[a-z0-9-]{0,63})?$/, cursorProblem)
  .refine((cursor) => cursor === '' || cursorAfterLock(lockOfCursor(cursor)) === cursor, cursorProblem);

const claimKey = z.strictObject({ name: serviceName, claim_id: claimId }, notAnObject);
const claimRequest = claimKey.extend(claimBody.shape);
const revocation = z.strictObject({ name: serviceName, ...revocationBody.shape }, notAnObject);
const claimWait = claimKey.extend({
  state: knownClaimState.optional(),
  wait_seconds: waitSeconds,
});
export const includedInLocks = z.literal('production', 'can only be production');
const locksQuery = z.strictObject({
  name: serviceName.optional(),
  environment,
  include_environment: includedInLocks.optional(),
  limit: wholeFrom(1, maxLimit).optional(),
  cursor: locksCursor.optional(),
});

/** @throws RegistryError `validation_error` with the field */
export function parseClaimRequest(input: unknown): ClaimRequest {
  return parseWith(claimRequest, input, 'validation_error');
}

/** @throws RegistryError `validation_error` with the field */
export function parseClaimKey(input: unknown): ClaimKey {
  return parseWith(claimKey, input, 'validation_error');
}

/** @throws RegistryError `validation_error` with the field */
export function parseClaimWait(input: unknown): ClaimWait {
  return parseWith(claimWait, input, 'validation_error');
}

/** @throws RegistryError `validation_error` with the field */
export function parseRevocation(input: unknown): Revocation {
  return parseWith(revocation, input, 'validation_error');
}

/** @throws RegistryError `invalid_parameter` with the field */
export function parseLocksQuery(input: unknown): LocksQuery {
  return parseWith(locksQuery, input, 'invalid_parameter');
}

/** The cursor names the last lock of a page, so locks that come and go between two pages cause no gap or duplicate. */
export function cursorAfterLock({ name, environment }: LockKey): string {
  return `${name}.${environment ?? ''}`;
}

/** Returns the lock that a validated cursor names. */
export function lockOfCursor(cursor: string): LockKey {
  const [name = '', text] = cursor.split('.');
  return { name, environment: parseEnvironment(text) };
}
