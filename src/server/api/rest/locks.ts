import { knownClaimState, parseLocksQuery } from '../../../shared/model/locks/lock-requests.ts';
import { optional, parseConsistency, single } from '../../../shared/model/queries/queries.ts';
import { RegistryError } from '../../../shared/replicated/errors.ts';
import { pathParameter, queryOf, refuseOtherParameters } from '../http/requests.ts';
import type { RestRequest, Route } from '../http/route.ts';
import { operations } from '../operations.ts';
import { awaitClaim, claimLock, listLocks, releaseClaim, renewClaim, revokeLock } from './contract/lock-operations.ts';
import { sayHowFresh, sendJson } from './reads.ts';
import { row, writeRoute } from './uncached-routes.ts';

export const lockRoutes: readonly Route[] = [
  writeRoute(claimLock, claimIn),
  writeRoute(renewClaim, claimIn),
  row(awaitClaim, async (request, reply) => {
    refuseOtherParameters(request, ['wait', 'state']);
    const query = queryOf(request);
    const state = optional(query, 'state', knownClaimState);
    const wait_seconds = (single(query, 'wait') ?? 0) / 1_000;
    reply.send(await request.call.run(operations.awaitClaim, { ...claimIn(request), state, wait_seconds }));
  }),
  writeRoute(releaseClaim, claimIn),
  writeRoute(revokeLock, lockToRevoke),
  row(listLocks, async (request, reply) => {
    refuseOtherParameters(request, listLocks.query);
    const { consistency, ...raw } = queryOf(request);
    const query = parseLocksQuery({ ...raw, limit: single(raw, 'limit') });
    const result = await request.call.run(operations.locks, query, { consistency: parseConsistency(consistency) });
    sayHowFresh(reply, result);
    return sendJson(request, reply, result.value);
  }),
];

function claimIn(request: RestRequest): Readonly<Record<string, string>> {
  return { name: pathParameter(request, 'name'), claim_id: pathParameter(request, 'id') };
}

/** A page of any website can send a POST without a body. For a JSON body, the browser must first ask for permission. */
function lockToRevoke(request: RestRequest): Readonly<Record<string, string>> {
  if (request.headers.origin !== undefined && request.body === undefined) {
    throw new RegistryError('validation_error', 'A web page must send a JSON body with this request, such as {}.');
  }
  return { name: pathParameter(request, 'name') };
}
