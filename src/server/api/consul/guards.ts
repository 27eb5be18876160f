/** Refuses the requests to Consul's API that would reach other data than their sender means. */

import { posix } from 'node:path';
import { refuseOtherNamespace } from '../../../shared/consul/namespaces.ts';
import type { ListingView } from '../../../shared/model/consul/compat-service.ts';
import { consulKey } from '../../../shared/replicated/consul/compat.ts';
import { RegistryError } from '../../../shared/replicated/errors.ts';
import type { CompatOptions } from '../api-options.ts';
import type { RestReply, RestRequest, ServedRoute } from '../http/route.ts';
import { operations } from '../operations.ts';
import { resolveAgent, valuesOf } from './requests.ts';

const namespaceParameters = ['ns', 'namespace', 'partition'];
const peerParameters = ['peer', 'sameness-group'];
const namespaceHeaders = ['x-consul-namespace', 'x-consul-partition'];

/** A path is normalized unless one of its segments is empty or begins with a dot. */
const mayBeUnnormalized = /\/[/.]/;

/** Adds the checks that apply to every route. `Fields` checks the namespaces and partitions in a body. */
export function guarded(route: ServedRoute, options: CompatOptions): ServedRoute {
  const kindOfId = /^\/agent\/(service|check)\/\w+\/\*$/.exec(route.endpoint.path)?.[1] as IdKind | undefined;
  // The ids of an agent can contain `//`, and the routes of keys redirect by themselves.
  const endsWithName = /^\/(?!agent|kv).*\*$/.test(route.endpoint.path);
  return {
    ...route,
    handle(request, reply) {
      refuseOtherNamespaces(request);
      refusePeers(request);
      if (!mayBeUnnormalized.test(request.url)) return route.handle(request, reply);
      if (endsWithName && redirectUnnormalizedRead(request, reply)) return;
      if (!isUnnormalizedWrite(request.method, partsOf(request.url).path)) return route.handle(request, reply);
      if (!kindOfId) throw unnormalizedPath();
      return requireId(request, options, kindOfId).then(() => route.handle(request, reply));
    },
  };
}

type IdKind = 'service' | 'check';

const countView: ListingView<number> = {
  key: 'number of instances',
  *make(instances) {
    yield;
    return instances.length;
  },
  bytesOf: () => 8,
};

/** An id such as `tcp://db` is no mistake if a service or a check of the caller has exactly that id. */
async function requireId(request: RestRequest, options: CompatOptions, kind: IdKind): Promise<void> {
  const { '*': id = '' } = request.params as Readonly<Record<string, string | undefined>>;
  const scope = { of: 'agent', key: consulKey(resolveAgent(request, options), kind, id) } as const;
  const { value } = await request.call.run(operations.listing, { scope, view: countView });
  if (value === 0) throw unnormalizedPath();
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

function refusePeers(request: RestRequest): void {
  const parameter = peerParameters.find((name) => valuesOf(request, name).some(Boolean));
  if (!parameter) return;
  throw new RegistryError(
    'invalid_parameter',
    `Manifest has no cluster peering. Remove ?${parameter}, and use ?dc to read another region: see docs/regions.md.`,
  );
}

/** Redirects a read with `//`, `.` or `..` to the normalized path, as Consul does. @returns whether it has responded */
export function redirectUnnormalizedRead(
  { method, url }: Pick<RestRequest, 'method' | 'url'>,
  reply: RestReply,
): boolean {
  const { path, query } = partsOf(url);
  const normalized = posix.normalize(path);
  if (normalized === path || !isRead(method) || !normalized.startsWith('/v1/')) return false;
  reply
    .status(301)
    .header('location', normalized + query)
    .send();
  return true;
}

function isRead(method: string): boolean {
  return method === 'GET' || method === 'HEAD';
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
  if (isUnnormalizedWrite(method, path)) throw unnormalizedPath();
}

function isUnnormalizedWrite(method: string, path: string): boolean {
  return !isRead(method) && posix.normalize(path) !== path;
}

function unnormalizedPath(): RegistryError {
  return new RegistryError(
    'invalid_parameter',
    'Nothing was changed, because the path has "//" or a segment "." or "..". Check whether a part of the key or the ID is empty, and remove the extra segment.',
  );
}
