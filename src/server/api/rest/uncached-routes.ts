import { pathParameter, refuseOtherParameters, withBody } from '../http/requests.ts';
import type { RestRequest, Route } from '../http/route.ts';
import type { Operation } from '../operations.ts';
import type { ApiEndpoint } from './contract/endpoint.ts';

export function row(endpoint: ApiEndpoint, handle: Route['handle']): Route {
  return { endpoint, handle: (request, reply) => handle(request, reply.header('cache-control', 'no-store')) };
}

/** Returns the route of an operation that has no input, and whose result is the body of the response. */
export function resultRoute(endpoint: ApiEndpoint & { readonly operation: Operation<void, object> }): Route {
  return row(
    endpoint,
    async ({ call }, reply) => void reply.send(await call.run<void, object>(endpoint.operation, undefined)),
  );
}

/** Returns the route of an operation that changes what the path names, and has no result. */
export function actionRoute(
  endpoint: ApiEndpoint & { readonly operation: Operation<string, void> },
  parameter: 'member' | 'token' | 'invitation',
): Route {
  return row(endpoint, async (request, reply) => {
    // An ignored `?dry_run=true` would remove a member for good.
    refuseOtherParameters(request, []);
    await request.call.run<string, void>(endpoint.operation, pathParameter(request, parameter));
    reply.status(204).send();
  });
}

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
