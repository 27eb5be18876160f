/** This file decides whether a request goes through the proxy in `HTTPS_PROXY`, and opens the tunnel. */

import { Agent, type RequestOptions } from 'node:https';
import type { Duplex } from 'node:stream';
import { isLoopback } from './loopback.ts';
import { inNetworks, isNetwork } from './networks.ts';
import { withoutBrackets } from './text/brackets.ts';
import { errorText } from './text/error-text.ts';

/** Returns the URL of the proxy for an address, or `null` for a direct connection. */
export function proxyFor({ protocol, hostname, port }: URL, environment: NodeJS.ProcessEnv): string | null {
  const proxy = (environment.https_proxy || environment.HTTPS_PROXY)?.trim();
  if (!proxy || protocol !== 'https:' || isLoopback(hostname)) return null;
  const exceptions = (environment.no_proxy || environment.NO_PROXY || '').toLowerCase().split(/[\s,]+/);
  if (exceptions.some((entry) => covers(entry, withoutBrackets(hostname), port || '443'))) return null;
  return proxy.includes('://') ? proxy : `http://${proxy}`;
}

/** The matcher of Node.js knows no CIDR ranges, with which Kubernetes clusters exempt their API server. */
function covers(entry: string, host: string, port: string): boolean {
  if (entry === '*') return true;
  const [, name = entry, onlyPort = port] = /^([^:]+|\[.*\]):(\d+)$/.exec(entry) ?? [];
  const pattern = withoutBrackets(name).replace(/^\*?\./, '');
  if (pattern === '' || onlyPort !== port) return false;
  if (isNetwork(pattern)) return inNetworks([pattern])(host);
  return !isNetwork(host) && `.${host}`.endsWith(`.${pattern}`);
}

const tunnelTimeoutMs = 10_000;

/**
 * Connects through a proxy. The proxy only opens a tunnel, so the server's certificate is checked as without a proxy.
 *
 * Until the TLS handshake in the tunnel has ended, Node.js ignores both the request's abort signal and `destroy`. The
 * agent's option `timeout` does not cover that handshake, so a silent server would keep the request waiting forever.
 */
export class TunnelAgent extends Agent {
  readonly #opening = new Set<Duplex>();

  constructor(proxy: string) {
    super({ keepAlive: true, proxyEnv: { HTTPS_PROXY: parseProxy(proxy).href } });
  }

  override createConnection(options: RequestOptions, done: (error: Error | null, socket: Duplex) => void): Duplex {
    const tunnel = super.createConnection(options, (cause: NodeJS.ErrnoException | null, socket) => {
      clearTimeout(timer);
      this.#opening.delete(tunnel);
      if (!cause) return done(null, socket);
      // Node.js leaves the connection open if the proxy refuses the tunnel.
      tunnel.destroy();
      // Callers explain an error's code as a fault of the server, so only the errors of its handshake keep their code.
      done(Object.assign(proxyFailure(cause), { cause }, socket !== tunnel && { code: cause.code }), socket);
    }) as Duplex;
    const giveUp = () => tunnel.destroy(new Error(`no connection within ${tunnelTimeoutMs / 1_000} s`));
    const timer = setTimeout(giveUp, tunnelTimeoutMs);
    this.#opening.add(tunnel);
    return tunnel;
  }

  override destroy(): void {
    for (const tunnel of this.#opening) tunnel.destroy(new Error('the request was cancelled'));
    super.destroy();
  }
}

/** @throws Error that does not quote the value, which can contain a password */
function parseProxy(proxy: string): URL {
  const url = /^https?:/i.test(proxy) && !/%(?![\da-f]{2})/i.test(proxy) && URL.parse(proxy);
  if (!url) throw new Error('HTTPS_PROXY is not a URL such as http://proxy.example.com:3128');
  return url;
}

export function proxyFailure(error: unknown): Error {
  const reason = errorText(rootCauseOf(error));
  return new Error(`through the proxy in HTTPS_PROXY: ${reason}; to connect directly, add the host to NO_PROXY`);
}

function rootCauseOf(error: unknown): unknown {
  const { cause } = Object(error);
  return cause instanceof Error ? rootCauseOf(cause) : error;
}
