import type { IncomingHttpHeaders } from 'node:http';
import type { Eventually } from '../../../shared/base/eventually.ts';
import type { HostCheck } from '../../../shared/listeners/host-check.ts';
import type { RegistryError } from '../../../shared/replicated/errors.ts';
import type { Call } from '../call.ts';
import type { ApiEndpoint } from '../rest/contract/endpoint.ts';

/** The parts of a request that routes use. Fastify and the fast path both provide them. */
export interface RestRequest {
  readonly method: string;
  readonly url: string;
  readonly headers: IncomingHttpHeaders;
  readonly query: unknown;
  readonly params: unknown;
  readonly body: unknown;
  readonly call: Call;
}

/** The methods of a response that routes use. Header names must be in lower case. */
export interface RestReply {
  status(status: number): RestReply;
  header(name: string, value: string | number): RestReply;
  getHeader(name: string): unknown;
  removeHeader(name: string): RestReply;
  type(contentType: string): RestReply;
  /** Strings, buffers and streams are sent as they are, and other values as JSON. */
  send(body?: unknown): RestReply;
}

/** Translates between the requests of an endpoint and its operation. */
export interface ServedRoute {
  readonly endpoint: EndpointSpec;
  readonly bodyBytes?: number;
  /** If true, `handle` gets the body as a buffer, and not as parsed JSON. */
  readonly hasRawBody?: boolean;
  /** If true, a body may have any content type. `prepare` must arrange that for Fastify. */
  readonly ignoresContentType?: boolean;
  /** If true, no page of another website may call the route, not even to read. */
  readonly refusesWebPages?: boolean;
  /** The headers that every response of the route has, including its errors. */
  readonly responseHeaders?: readonly (readonly [name: string, value: string])[];
  /** This hook runs before the request is admitted. The fast path does not call it. */
  readonly prepare?: (request: RestRequest, reply: RestReply) => void;
  /** Replaces Manifest's error format, for a route of another API such as Consul's. */
  readonly sendError?: (error: RegistryError, requestId: string, reply: RestReply) => RestReply;
  handle(request: RestRequest, reply: RestReply): Eventually<void>;
}

/** The properties of an endpoint that the server needs. A path that ends with `*` matches any remainder. */
export interface EndpointSpec extends Pick<ApiEndpoint, 'operation' | 'isFrequent' | 'method' | 'path' | 'prefixes'> {
  readonly query?: readonly string[];
}

/** A route that the OpenAPI document describes. */
export interface Route extends ServedRoute {
  readonly endpoint: ApiEndpoint;
}

export function route(endpoint: ApiEndpoint, handle: Route['handle']): Route {
  return { endpoint, handle };
}

/**
 * Sets the route's own response headers, and refuses a web page that may not call the route.
 * @throws RegistryError `forbidden`
 */
export function protect(route: ServedRoute, { headers }: RestRequest, reply: RestReply, hosts: HostCheck): void {
  if (route.responseHeaders) for (const [name, value] of route.responseHeaders) reply.header(name, value);
  if (route.refusesWebPages) hosts.refuseWebPages(headers);
}

/** Returns all paths under which a route is served, with parameters written as `:name`. */
export function pathsOf({ endpoint: { path, prefixes } }: ServedRoute): string[] {
  return prefixes.map((prefix) => prefix + path.replace(/\{(\w+)\}/g, ':$1'));
}

export interface RoutePath {
  readonly route: ServedRoute;
  /** The path pattern, as `pathsOf` returns it. */
  readonly path: string;
  readonly segments: readonly string[];
}

/** A node in the tree of paths. Each segment of a path leads to the next node. */
class PathNode {
  readonly bySegment = new Map<string, PathNode>();
  ofParameter: PathNode | undefined;
  readonly byMethod = new Map<string, RoutePath>();

  childFor(segment: string): PathNode {
    const isParameter = segment.startsWith(':');
    const child = (isParameter ? this.ofParameter : this.bySegment.get(segment)) ?? new PathNode();
    if (isParameter) this.ofParameter = child;
    else this.bySegment.set(segment, child);
    return child;
  }

  /** As in Fastify, a fixed segment takes precedence over a parameter. */
  find(method: string, segments: readonly string[], at: number): RoutePath | undefined {
    const segment = segments[at];
    if (segment === undefined) return this.byMethod.get(method);
    const fixed = this.bySegment.get(segment)?.find(method, segments, at + 1);
    return fixed ?? (segment === '' ? undefined : this.ofParameter?.find(method, segments, at + 1));
  }

  /** Finds the longest path that ends with `*`, and whose other segments are fixed. */
  findWildcard(method: string, segments: readonly string[], at: number): RoutePath | undefined {
    const segment = segments[at];
    if (segment === undefined) return undefined;
    const longer = this.bySegment.get(segment)?.findWildcard(method, segments, at + 1);
    return longer ?? this.bySegment.get('*')?.byMethod.get(method);
  }
}

export class RouteTable {
  readonly #root = new PathNode();

  constructor(routes: readonly ServedRoute[]) {
    for (const route of routes) {
      const { method } = route.endpoint;
      for (const path of pathsOf(route)) {
        const segments = path.split('/');
        const { byMethod } = segments.reduce((node, segment) => node.childFor(segment), this.#root);
        if (!byMethod.has(method)) byMethod.set(method, { route, path, segments });
      }
    }
  }

  find(method: string, segments: readonly string[]): RoutePath | undefined {
    return this.#root.find(method, segments, 0);
  }

  /** Finds the route for a path that `find` does not know, if a route whose path ends with `*` covers it. */
  findByPrefix(method: string, path: string): RoutePath | undefined {
    const segments = path.split('/');
    const wildcard = this.#root.findWildcard(method, segments, 0);
    // As in Fastify, a slash at the end does not count.
    return (wildcard && path.endsWith('/') && this.find(method, segments.slice(0, -1))) || wildcard;
  }

  /**
   * Returns the HTTP methods that a path supports, or an empty list if no route matches.
   * @param path the path without its query string
   */
  allowed(path: string): string[] {
    const segments = path.replace(/(.)\/$/, '$1').split('/');
    const methods = ['DELETE', 'GET', 'HEAD', 'PATCH', 'POST', 'PUT'];
    return methods.filter((method) => this.find(method === 'HEAD' ? 'GET' : method, segments));
  }
}
