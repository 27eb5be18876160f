/** Lets the fast path serve the routes of Consul's API. */

import { claimParameter, hostedParameter } from '../../../shared/model/nodes/hosted.ts';
import type { ServedRoute } from '../http/route.ts';

/**
 * A request with any other query parameter goes to Fastify. That includes `token`, which only `prepare` reads, and `hash`,
 * which makes a query block.
 */
const parameters: readonly string[] = [
  ...['agent', 'dc', hostedParameter, claimParameter],
  ...['cached', 'consistent', 'stale', 'wait'],
  ...['filter', 'format', 'limit', 'near', 'node-meta', 'passing', 'tag', 'wan'],
  ...['enable', 'force', 'note', 'reason', 'replace-existing-checks'],
  ...['acquire', 'cas', 'flags', 'keys', 'raw', 'recurse', 'release', 'separator'],
];

/** The fast path leaves a long response to Fastify, which runs the request again. A transaction must not run twice. */
const exceptions: readonly string[] = ['/txn'];

export function onFastPath(route: ServedRoute): ServedRoute {
  const { endpoint } = route;
  if (exceptions.includes(endpoint.path)) return route;
  const query = [...(endpoint.query ?? []), ...parameters];
  return { ...route, ignoresContentType: true, endpoint: { ...endpoint, isFrequent: true, query } };
}
