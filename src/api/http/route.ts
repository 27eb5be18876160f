import type { IncomingHttpHeaders } from 'node:http';
import type { Eventually } from '../../base/eventually.ts';
import type { RegistryError } from '../../model/errors.ts';
import type { Call } from '../pipeline.ts';
import type { Endpoint } from '../rest/contract/endpoint.ts';

/** What routes need of a request. Fastify and the fast path both provide it. */
export interface RestRequest {
  readonly method: string;
  readonly url: string;
  readonly headers: IncomingHttpHeaders;
  readonly query: unknown;
  readonly params: unknown;
  readonly body: unknown;
  readonly call: Call;
}

/** What routes need of a response. Names of headers are in lower case. */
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
  readonly endpoint: Served;
  readonly bodyBytes?: number;
  /** Before the request is admitted, unless the fast path serves it. */
  readonly prepare?: (request: RestRequest, reply: RestReply) => void;
  /** For another form of errors than Manifest's. */
  readonly sendError?: (error: RegistryError, requestId: string, reply: RestReply) => RestReply;
  handle(request: RestRequest, reply: RestReply): Eventually<void>;
}

/** What the server needs of an endpoint. A path can end with `*` for the rest. */
export interface Served extends Pick<Endpoint, 'operation' | 'isFrequent' | 'method' | 'path' | 'prefixes'> {
  readonly query?: readonly string[];
}

/** One that the OpenAPI document describes. */
export interface Route extends ServedRoute {
  readonly endpoint: Endpoint;
}

export function route(endpoint: Endpoint, handle: Route['handle']): Route {
  return { endpoint, handle };
}

/** Where it is served; parameters as `:name`. */
export function pathsOf({ endpoint: { path, prefixes } }: ServedRoute): string[] {
  return prefixes.map((prefix) => prefix + path.replace(/\{(\w+)\}/g, ':$1'));
}

export interface RoutePath {
  readonly route: ServedRoute;
  /** As `pathsOf` returns it. */
  readonly path: string;
  readonly segments: readonly string[];
}

/** Finds routes by their paths. */
export class RouteTable {
  /** By the number of segments. As in Fastify, a fixed segment comes before a parameter. */
  readonly #paths: RoutePath[][] = [];

  constructor(routes: readonly ServedRoute[]) {
    const paths = routes.flatMap((route) => pathsOf(route).map((path) => ({ route, path, segments: path.split('/') })));
    const orderOf = ({ segments }: RoutePath) => segments.map((part) => (part.startsWith(':') ? 1 : 0)).join('');
    for (const each of paths.sort((a, b) => Number(orderOf(a)) - Number(orderOf(b)))) {
      this.#paths[each.segments.length] = [...(this.#paths[each.segments.length] ?? []), each];
    }
  }

  find(method: string, segments: readonly string[]): RoutePath | undefined {
    return this.#paths[segments.length]?.find(
      (each) => each.route.endpoint.method === method && matchSegments(each.segments, segments),
    );
  }

  /** @param path without query @returns its methods; none when no route has this path */
  allowed(path: string): string[] {
    const segments = path.replace(/(.)\/$/, '$1').split('/');
    const methods = ['DELETE', 'GET', 'HEAD', 'PATCH', 'POST', 'PUT'];
    return methods.filter((method) => this.find(method === 'HEAD' ? 'GET' : method, segments));
  }
}

function matchSegments(pattern: readonly string[], segments: readonly string[]): boolean {
  return pattern.every((part, i) => (part.startsWith(':') ? segments[i] !== '' : part === segments[i]));
}
