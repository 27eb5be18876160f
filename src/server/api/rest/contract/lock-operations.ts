/** This file declares the endpoints of locks. */

import {
  claimId,
  includedInLocks,
  knownClaimState,
  locksCursor,
} from '../../../../shared/model/locks/lock-requests.ts';
import { querySchemas } from '../../../../shared/model/queries/query-schemas.ts';
import { serviceName } from '../../../../shared/replicated/validation/registration-schemas.ts';
import { operations } from '../../operations.ts';
import { type ApiEndpoint, type OwnParameter, responding } from './endpoint.ts';

const ofLocks = { group: 'Locks', prefixes: ['/v1', ''] } as const satisfies Partial<ApiEndpoint>;

const lockName: OwnParameter = {
  in: 'path',
  name: 'name',
  schema: serviceName,
  description: 'Name of the lock. The write patterns of a token apply to it.',
  example: 'nightly-report',
};

const claimParameters: readonly OwnParameter[] = [
  lockName,
  {
    in: 'path',
    name: 'id',
    schema: claimId,
    description:
      'A random id that you choose for this claim. Keep it secret, because it renews and releases the claim.',
    example: '7c9e6679-7425-40de-944b-e07fc1f90ae7',
  },
];

const ofClaims = { ...ofLocks, path: '/locks/{name}/claims/{id}', ownParameters: claimParameters } as const;

export const claimLock = {
  ...ofClaims,
  id: 'claimLock',
  operation: operations.claimLock,
  isFrequent: true,
  method: 'PUT',
  summary: 'Claim a lock',
  description:
    'Adds a claim to the queue of the lock, and responds at once. You have the lock only if state is held. Claims get the lock in the order of their arrival. If the claim exists already, the request renews it, so it is safe to repeat.',
  body: {
    schema: 'ClaimRequest',
    required: false,
    example: { environment: 'production', owner: 'reports on host-1', ttl: 15 },
  },
  responses: responding('The claim.', 'Claim'),
  errors: ['not_found', 'rate_limit_exceeded'],
} as const satisfies ApiEndpoint;

export const renewClaim = {
  ...ofClaims,
  id: 'renewClaim',
  operation: operations.renewClaim,
  isFrequent: true,
  method: 'PUT',
  path: '/locks/{name}/claims/{id}/heartbeat',
  summary: 'Renew a claim',
  description:
    'Renews a claim, whether it holds the lock or waits. Send it after each third of the ttl. Stop your work if the response is 404 or its state is not held, and also when 80 % of the ttl have passed since you sent the last renewal that succeeded.',
  responses: responding('The claim after the renewal.', 'Claim'),
  errors: ['not_found'],
} as const satisfies ApiEndpoint;

export const awaitClaim = {
  ...ofClaims,
  id: 'awaitClaim',
  operation: operations.awaitClaim,
  method: 'GET',
  summary: 'Wait for a lock',
  description:
    'Responds as soon as the claim is no longer in the given state, or when the time is over. It does not renew the claim, so keep renewing it while you wait. The response is 404 if the claim has ended.',
  ownParameters: [
    ...claimParameters,
    {
      in: 'query',
      name: 'wait',
      schema: querySchemas.wait,
      description:
        'Maximum time to wait, such as 500ms, 30s or 2m. A number without a unit means seconds. At most 5m. Without it, the response comes at once.',
    },
    {
      in: 'query',
      name: 'state',
      schema: knownClaimState,
      description: 'The state that you know. The default is waiting. With held, you learn at once of a revocation.',
    },
  ],
  responses: responding('The claim.', 'Claim'),
  errors: ['not_found'],
} as const satisfies ApiEndpoint;

export const revokeLock = {
  ...ofLocks,
  id: 'revokeLock',
  operation: operations.revokeLock,
  method: 'POST',
  path: '/locks/{name}/revoke',
  ownParameters: [lockName],
  summary: 'Revoke a lock',
  description:
    'Takes the lock from its holder, which can no longer renew its claim. The next claim gets the lock when the holder has released it or its ttl is over. The response is 404 if nobody holds the lock, or if its holder does not have the given fencing_token. A web page must send a body, which can be {}.',
  headers: ['Idempotency-Key'],
  body: { schema: 'Revocation', required: false, example: { environment: 'production' } },
  responses: responding('The lock after the revocation.', 'Lock'),
  errors: ['not_found'],
} as const satisfies ApiEndpoint;

export const releaseClaim = {
  ...ofClaims,
  id: 'releaseClaim',
  operation: operations.releaseClaim,
  isFrequent: true,
  method: 'DELETE',
  summary: 'Release a lock',
  description:
    'Ends the claim, whether it holds the lock or waits. Stop your work first, because the next claim gets the lock at once. It is no error if the claim has ended already.',
  responses: responding('The claim has ended.', 'ReleaseResult'),
  errors: ['not_found'],
} as const satisfies ApiEndpoint;

export const listLocks = {
  ...ofLocks,
  id: 'listLocks',
  operation: operations.locks,
  method: 'GET',
  path: '/locks',
  summary: 'List the locks',
  description: 'Returns the locks with their holders and queues. A lock exists only while it has a claim.',
  query: ['name', 'environment', 'include_environment', 'limit', 'cursor', 'consistency'],
  ownParameters: [
    { in: 'query', name: 'name', schema: serviceName, description: 'Only locks with exactly this name.' },
    {
      in: 'query',
      name: 'environment',
      schema: querySchemas.environment,
      description: 'Only locks of this environment.',
    },
    {
      in: 'query',
      name: 'include_environment',
      schema: includedInLocks,
      description: 'With production in both filters, also the locks without an environment.',
    },
    { in: 'query', name: 'cursor', schema: locksCursor, description: 'The value of next in the previous page.' },
  ],
  responses: responding('One page of locks.', 'Locks', ['X-Manifest-Staleness-Ms']),
  errors: ['not_found'],
} as const satisfies ApiEndpoint;
