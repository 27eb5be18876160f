/** Refuses the requests to Consul's API that would reach other data than their sender means. */

import { posix } from 'node:path';
import { refuseOtherNamespace } from '../../model/consul/namespaces.ts';
import { RegistryError } from '../../model/errors.ts';
import type { RestRequest, ServedRoute } from '../http/route.ts';
import { valuesOf } from './requests.ts';

const namespaceParameters = ['ns', 'namespace', 'partition'];
const namespaceHeaders = ['x-consul-namespace', 'x-consul-partition'];

/** Adds the checks that apply to every route. `Fields` checks the namespaces and partitions in a body. */
export function guarded(route: ServedRoute): ServedRoute {
  return {
    ...route,
    handle(request, reply) {
      refuseUnnormalizedWrite(request.method, partsOf(request.url).path);
      refuseOtherNamespaces(request);
      return route.handle(request, reply);
    },
  };
}

function refuseOtherNamespaces(request: RestRequest): void {
  for (const parameter of namespaceParameters) {
    for (const name of valuesOf(request, parameter)) refuseOtherNamespace(name, `?${parameter}`);
  }
  for (const header of namespaceHeaders) {
    const name = request.headers[header];
    if (name !== undefined) refuseOtherNamespace(name, `the header ${header}`);
  }
}

/** Splits the target of a request. Both parts are still percent-encoded, and the query begins with its `?`. */
export function partsOf(url: string): { readonly path: string; readonly query: string } {
  const [, path = '', query = ''] = /^(?:https?:\/\/[^/]*)?([^?#]*)(\?.*)?/i.exec(url) ?? [];
  return { path, query };
}

/**
 * Consul redirects such a write to the normalized path. Some clients then repeat the write without its body, which
 * empties or deletes other keys, and other clients send a `GET` and report success.
 * @throws RegistryError `invalid_parameter`
 */
export function refuseUnnormalizedWrite(method: string, path: string): void {
  if (method === 'GET' || method === 'HEAD' || posix.normalize(path) === path) return;
  throw new RegistryError(
    'invalid_parameter',
    'Nothing was changed, because the path has "//" or a segment "." or "..". Check whether a part of the key or the ID is empty, and remove the extra segment.',
  );
}
