import type { IncomingHttpHeaders } from 'node:http';
import type { FastifyInstance } from 'fastify';
import { RegistryError } from '../../../shared/replicated/errors.ts';
import { forwardedPrefix } from '../http/forwarded-prefix.ts';
import type { ServedRoute } from '../http/route.ts';
import { operations } from '../operations.ts';
import type { ConfiguredProvider } from './sign-in-service.ts';

const wellKnown = '/.well-known/oauth-protected-resource';
const mcpPath = '/mcp';

/** Tells MCP clients where they can sign in, through the metadata of a protected resource (RFC 9728). */
export class ProtectedResource {
  readonly #providers: readonly ConfiguredProvider[];
  readonly #hasTls: boolean;
  /** The public addresses of the registry, taken from the audiences that are the URL of an MCP endpoint. */
  readonly #configured: readonly string[];

  constructor(providers: readonly ConfiguredProvider[], hasTls: boolean) {
    this.#providers = providers;
    this.#hasTls = hasTls;
    this.#configured = providers
      .flatMap(({ audiences }) => audiences)
      .filter(
        (audience) => /^https?:\/\/[\w.:[\]-]+(\/[\w.~%-]+)*\/mcp$/.test(audience) && URL.parse(audience) !== null,
      )
      .map((audience) => audience.slice(0, -mcpPath.length));
  }

  /** Returns the routes of the metadata for the whole registry and for its MCP endpoint. */
  routes(): ServedRoute[] {
    return ['', mcpPath].map((path) => ({
      endpoint: { method: 'GET', path: wellKnown + path, prefixes: [''], operation: operations.describe },
      handle: ({ headers }, reply) =>
        void reply.header('cache-control', 'no-store').send(this.#metadata(this.#addressFor(headers) + path)),
    }));
  }

  /** Adds the address of the metadata to each response of the MCP endpoint that asks for a token. */
  addChallenge(app: FastifyInstance): void {
    if (this.#providers.length === 0) return;
    app.addHook('onSend', ({ headers, routeOptions }, reply, payload, done) => {
      if (reply.statusCode === 401 && routeOptions.url === mcpPath) {
        const error = headers.authorization === undefined ? '' : ', error="invalid_token"';
        const metadata = this.#addressFor(headers) + wellKnown + mcpPath;
        reply.header('www-authenticate', `Bearer realm="manifest"${error}, resource_metadata="${metadata}"`);
      }
      done(null, payload);
    });
  }

  #metadata(resource: string): object {
    const [first] = this.#providers;
    if (!first) {
      const message =
        'No provider is configured here. Send a token, or connect to a member that has a rule with "client-id" in jwt-issuers.';
      throw new RegistryError('not_found', message);
    }
    return {
      resource,
      resource_name: 'Manifest',
      authorization_servers: [...new Set(this.#providers.map(({ issuer }) => issuer))],
      // Clients use the first server and request all of these scopes, so the scopes of other providers would fail.
      scopes_supported: first.scopes,
      bearer_methods_supported: ['header'],
    };
  }

  /**
   * Returns the address under which the client reaches the registry. A configured address comes first, because tokens
   * for another address would have the wrong audience. The forwarded headers need no trusted proxy: they change only
   * the response to their own sender, which is never cached.
   */
  #addressFor(headers: IncomingHttpHeaders): string {
    const first = (name: string, pattern: RegExp): string | undefined =>
      pattern.exec(String(headers[name] ?? '').split(',', 1)[0] ?? '')?.[0];
    const hostPattern = /^[\w.:[\]-]{1,260}$/;
    const host = first('x-forwarded-host', hostPattern) ?? first('host', hostPattern) ?? 'localhost';
    const configured = this.#configured.find((address) => new URL(address).host === host) ?? this.#configured[0];
    if (configured) return configured;
    const scheme = first('x-forwarded-proto', /^https?$/) ?? (this.#hasTls ? 'https' : 'http');
    return `${scheme}://${host}${forwardedPrefix(headers)}`;
  }
}
