import type { IncomingHttpHeaders } from 'node:http';
import type { RequestKind } from '../admission/budget.ts';
import type { Operation } from '../rest/contract/operation.ts';
import type { Exchange } from './exchange.ts';

/** What routes need of a request. Fastify and the fast path both provide it. */
export interface RestRequest {
  readonly method: string;
  readonly url: string;
  readonly headers: IncomingHttpHeaders;
  readonly query: unknown;
  readonly params: unknown;
  readonly body: unknown;
  readonly ip: string;
  readonly id: string;
  readonly exchange: Exchange;
}

/** What routes need of a response. Names of headers are in lower case. */
export interface RestReply {
  /** Closed when the client is gone. */
  readonly raw: { readonly destroyed: boolean; once(event: 'close', listener: () => void): unknown };
  status(status: number): RestReply;
  header(name: string, value: string | number): RestReply;
  getHeader(name: string): unknown;
  removeHeader(name: string): RestReply;
  type(contentType: string): RestReply;
  /** Strings, buffers and streams are sent as they are, and other values as JSON. */
  send(body?: unknown): RestReply;
}

/** An operation and its implementation. */
export interface Route {
  readonly operation: Operation;
  /**
   * The limit that a request counts against. `null`: none, because the request is cheap and must succeed under any load.
   */
  readonly admission: RequestKind | null | ((request: RestRequest) => RequestKind | null);
  readonly bodyBytes?: number;
  handle(request: RestRequest, reply: RestReply): Promise<RestReply>;
}

/** Where it is served; parameters as `:name`. */
export function pathsOf({ operation: { path, prefixes } }: Route): string[] {
  return prefixes.map((prefix) => prefix + path.replace(/\{(\w+)\}/g, ':$1'));
}

export interface RoutePath {
  readonly route: Route;
  /** As `pathsOf` returns it. */
  readonly path: string;
  readonly segments: readonly string[];
}

/** Finds routes by their paths. */
export class RouteTable {
  /** By the number of segments. As in Fastify, a fixed segment comes before a parameter. */
  readonly #paths: RoutePath[][] = [];

  constructor(routes: readonly Route[]) {
    const paths = routes.flatMap((route) => pathsOf(route).map((path) => ({ route, path, segments: path.split('/') })));
    const orderOf = ({ segments }: RoutePath) => segments.map((part) => (part.startsWith(':') ? 1 : 0)).join('');
    for (const each of paths.sort((a, b) => orderOf(a).localeCompare(orderOf(b)))) {
      this.#paths[each.segments.length] = [...(this.#paths[each.segments.length] ?? []), each];
    }
  }

  find(method: string, segments: readonly string[]): RoutePath | undefined {
    return this.#paths[segments.length]?.find(
      (each) => each.route.operation.method === method && matchSegments(each.segments, segments),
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
