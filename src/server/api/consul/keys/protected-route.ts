import type { EndpointSpec, RestRequest, ServedRoute } from '../../http/route.ts';
import type { Operation } from '../../operations.ts';
import { prepare, sendError } from '../requests.ts';

/** Values are chosen by users, so a browser must never store them, run them or embed them in a page. */
const protectingHeaders = Object.entries({
  'cache-control': 'no-store',
  'content-security-policy': "sandbox; default-src 'none'",
  'cross-origin-resource-policy': 'same-origin',
  'x-content-type-options': 'nosniff',
});

/** Defines a route for keys or sessions. It gets its body as bytes, and pages of other origins cannot call it. */
export function protectedRoute(
  method: EndpointSpec['method'],
  path: string,
  operation: Operation,
  bodyBytes: number,
  handle: ServedRoute['handle'],
): ServedRoute {
  return {
    endpoint: { method, path, prefixes: ['/v1'], operation, query: method === 'GET' ? ['index'] : [] },
    bodyBytes,
    hasRawBody: true,
    refusesWebPages: true,
    responseHeaders: protectingHeaders,
    prepare,
    sendError,
    handle,
  };
}

export function bodyOf({ body }: RestRequest): Buffer {
  return (body as Buffer | undefined) ?? Buffer.alloc(0);
}
