import {
  type AwaitClaimRequest,
  fromAwaitClaimRequest,
  type ListLocksRequest,
  toListLocksResponse,
} from '../../../shared/grpc-messages/locks.ts';
import { messageOf } from '../../../shared/grpc-messages/protocol.ts';
import { parseLocksQuery, waitSeconds } from '../../../shared/model/locks/lock-requests.ts';
import { parseConsistency } from '../../../shared/model/queries/queries.ts';
import type { ClaimRecord } from '../../../shared/replicated/locks/locks.ts';
import { parseWith } from '../../../shared/replicated/validation/validation.ts';
import { type Operation, operations } from '../operations.ts';
import { plain, type Translation, type Translations, unary } from './calls.ts';
import { encodedInSlices } from './encoded.ts';

const locksPage = messageOf<object>('manifest.v1.ListLocksResponse');

function returningClaim(operation: Operation<unknown, ClaimRecord>): Translation {
  return unary(operation, async (request, call) => ({ claim: await call.run(operation, request) }));
}

/** The methods of the service `manifest.v1.Locks`. */
export const lockMethods: Translations = {
  Claim: returningClaim(operations.claimLock),
  RenewClaim: returningClaim(operations.renewClaim),
  AwaitClaim: unary<AwaitClaimRequest>(operations.awaitClaim, async (request, call) => {
    // The time is validated here, because its field has another name in the message than in `ClaimWait`.
    parseWith(waitSeconds, request.wait, 'validation_error', 'wait');
    return { claim: await call.run(operations.awaitClaim, fromAwaitClaimRequest(request)) };
  }),
  ReleaseClaim: plain(operations.releaseClaim),
  RevokeLock: unary(operations.revokeLock, async (request, call) => ({
    lock: await call.run(operations.revokeLock, request),
  })),
  ListLocks: {
    ...unary<ListLocksRequest>(operations.locks, async ({ consistency, ...query }, call) => {
      const freshness = { consistency: parseConsistency(consistency) };
      const result = await call.run(operations.locks, parseLocksQuery(query), freshness);
      return encodedInSlices(locksPage, toListLocksResponse(result), (lock) => lock, call);
    }),
    hasNoFilter: true,
  },
};
