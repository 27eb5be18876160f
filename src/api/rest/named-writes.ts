import { RegistryError } from '../../model/errors.ts';
import { refuseOtherParameters } from '../http/requests.ts';
import type { RestRequest, Route } from '../http/route.ts';
import type { Operation } from '../operations.ts';
import { row } from './cluster.ts';
import type { ApiEndpoint } from './contract/endpoint.ts';

/** Returns the route of a write to a lock or a source. Its input has the fields of the path and those of the body. */
export function writeRoute(
  endpoint: ApiEndpoint & { readonly operation: Operation<unknown, object> },
  fieldsInPath: (request: RestRequest) => Readonly<Record<string, string>>,
): Route {
  return row(endpoint, async (request, reply) => {
    // An ignored `?environment=staging` would claim or revoke another lock than the caller means.
    refuseOtherParameters(request, []);
    reply.send(await request.call.run<unknown, object>(endpoint.operation, withBody(fieldsInPath(request), request)));
  });
}

/** @throws RegistryError `validation_error` if the body is not an object, or contradicts the path */
export function withBody(fields: Readonly<Record<string, string>>, { body }: RestRequest): object {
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
