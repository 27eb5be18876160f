import { RegistryError } from '../../model/errors.ts';
import { knownClaimState, parseLocksQuery } from '../../model/locks/lock-requests.ts';
import { optional, parseConsistency, single } from '../../model/queries/queries.ts';
import { pathParameter, queryOf, refuseOtherParameters } from '../http/requests.ts';
import type { RestRequest, Route } from '../http/route.ts';
import { type Operation, operations } from '../operations.ts';
import { row } from './cluster.ts';
import type { Endpoint } from './contract/endpoint.ts';
import { awaitClaim, claimLock, listLocks, releaseClaim, renewClaim, revokeLock } from './contract/lock-operations.ts';
import { sayHowFresh, sendJson } from './reads.ts';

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

function writeRoute(
  endpoint: Endpoint & { readonly operation: Operation<unknown, object> },
  fieldsInPath: (request: RestRequest) => Readonly<Record<string, string>>,
): Route {
  return row(endpoint, async (request, reply) => {
    // An ignored `?environment=staging` would claim or revoke another lock than the caller means.
    refuseOtherParameters(request, []);
    reply.send(await request.call.run<unknown, object>(endpoint.operation, withBody(fieldsInPath(request), request)));
  });
}

/** @throws RegistryError `validation_error` if the body is not an object, or contradicts the path */
function withBody(fields: Readonly<Record<string, string>>, { body }: RestRequest): object {
  if (body === undefined || body === null) return fields;
  if (typeof body !== 'object' || Array.isArray(body)) {
    throw new RegistryError('validation_error', 'The request body must be a JSON object with named fields, or empty.');
  }
  const field = Object.keys(fields).find((name) => name in body && Reflect.get(body, name) !== fields[name]);
  if (field === undefined) return { ...body, ...fields };
  throw new RegistryError('validation_error', `${field} in the body differs from the one in the URL. Omit it.`, {
    field,
  });
}
