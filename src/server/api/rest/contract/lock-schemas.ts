import { z } from 'zod';
import { claimBody, revocationBody } from '../../../../shared/model/locks/lock-requests.ts';
import type { LocksPage } from '../../../../shared/model/locks/lock-service.ts';
import type { ClaimRecord, LockHolder, LockRecord } from '../../../../shared/replicated/locks/locks.ts';
import { count, environment, timestamp } from './fields.ts';
import { shapesOf, writtenByHand } from './shapes.ts';

const shape = shapesOf('locks');

const ofLock = {
  name: z.string().describe('Name of the lock.'),
  environment: environment.optional().describe('Environment of the lock, if it has one.'),
};

const ttl = count.describe('How many seconds the claim lasts without a renewal.');

const lockHolder = writtenByHand<LockHolder>(
  'LockHolder',
  'replicated/locks/locks.ts',
  'locks',
)('The client that has a lock.', {
  owner: z.string().describe('Tells people who has the lock.'),
  fencing_token: z.int().describe('Fencing token of the grant.'),
  since: timestamp,
  ttl,
  revoked: z.boolean().optional().describe('True if the lock was revoked, and the holder has not released it yet.'),
  node: z.string().optional().describe('Node with whose token the lock was claimed. Only a list has this field.'),
});

const lock = writtenByHand<LockRecord>(
  'LockRecord',
  'replicated/locks/locks.ts',
  'locks',
)('A lock exists only while a client holds it or waits for it.', {
  ...ofLock,
  holder: lockHolder
    .optional()
    .describe('The claim that has the lock. It is absent only in the pause after a restore.'),
  waiting: count.describe('Number of waiting claims.'),
  next: z.array(z.string()).describe('Owners of the first 10 waiting claims, in the order in which they get the lock.'),
});

/** The schemas of the lock endpoints, by their names in the OpenAPI document. */
export const lockSchemas = {
  ClaimRequest: claimBody,
  Claim: writtenByHand<ClaimRecord>(
    'ClaimRecord',
    'replicated/locks/locks.ts',
    'locks',
  )("One client's request for a lock.", {
    ...ofLock,
    state: z
      .enum(['waiting', 'held', 'revoked', 'refused'])
      .describe(
        'waiting: the claim is in the queue. held: it has the lock. revoked: an operator has taken the lock away, so stop the work and release the claim. refused: the lock was not free and queue was false, so no claim was made.',
      ),
    fencing_token: z
      .int()
      .optional()
      .describe('Present only in the state held. Each grant of any lock gets a greater token than all earlier grants.'),
    revoked_by: z
      .string()
      .optional()
      .describe('Who revoked the claim: the name of the token, if any, and the address.'),
    ahead: count.describe('Number of claims that get the lock before this claim, including the holder.'),
    holder: z.string().optional().describe('Owner of the claim that has the lock, if a claim has it.'),
    ttl,
  }),
  ReleaseResult: z.object({ released: z.boolean().describe('False if the claim had ended already.') }),
  Revocation: revocationBody,
  Lock: lock,
  Locks: shape('LocksPage', 'One page of the locks.', {
    locks: z.array(lock).describe('One page of locks, sorted by name and environment.'),
    total: count.describe('Number of matching locks on all pages.'),
    next: z.string().nullable().describe('The value of cursor for the next page. null on the last page.'),
  }),
} as const;

const key = { name: 'nightly-report', environment: 'production' } as const;
const holder = { owner: 'reports on host-1', fencing_token: 1042, since: '2026-01-01T12:00:00.000Z', ttl: 15 };
const heldLock: LockRecord = { ...key, holder, waiting: 1, next: ['reports on host-2'] };

/** The examples of the responses in the API reference. */
export const lockExamples = {
  Claim: { ...key, state: 'held', fencing_token: 1042, ahead: 0, holder: holder.owner, ttl: 15 } satisfies ClaimRecord,
  ReleaseResult: { released: true },
  Lock: { ...heldLock, holder: { ...holder, revoked: true } } satisfies LockRecord,
  Locks: { locks: [heldLock], total: 1, next: null } satisfies LocksPage,
} as const;
