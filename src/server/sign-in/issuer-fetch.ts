/** This file sends every request of a member to an issuer of JWTs, directly or through the proxy in `HTTPS_PROXY`. */

import { fetchTrusting } from '../../client/rest/fetch-trusting.ts';
import { isLoopback } from '../../shared/base/loopback.ts';
import { inNetworks, isNetwork } from '../../shared/base/networks.ts';
import { parseUrl } from '../../shared/base/parse-url.ts';
import { errorText } from '../../shared/base/text/error-text.ts';
import { trusting } from '../../shared/base/trust.ts';

interface IssuerRequest {
  readonly method: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body?: string;
  /** The signal must be a timeout, because it also closes the connection to the proxy. */
  readonly signal: AbortSignal;
}

/**
 * Behaves like `fetch`, but follows no redirect, which could lead a secret to another server.
 * @param ca replaces the usual CAs for the issuer's certificate
 */
export async function fetchFromIssuer(url: string, request: IssuerRequest, ca: string | undefined): Promise<Response> {
  const address = new URL(url);
  const proxy = proxyFor(address, process.env);
  if (proxy !== null) return fetchThrough(proxy, url, request, ca);
  if (ca && address.protocol === 'https:') return fetchTrusting(ca, url, request);
  return fetch(url, { ...request, redirect: 'manual' });
}

/** Returns the URL of the proxy for an address, or `null` if the member connects directly. */
export function proxyFor({ protocol, hostname, port }: URL, environment: NodeJS.ProcessEnv): string | null {
  const proxy = (environment.https_proxy || environment.HTTPS_PROXY)?.trim();
  if (!proxy || protocol !== 'https:' || isLoopback(hostname)) return null;
  const exceptions = (environment.no_proxy || environment.NO_PROXY || '').toLowerCase().split(/[\s,]+/);
  if (exceptions.some((entry) => covers(entry, withoutBrackets(hostname), port || '443'))) return null;
  return proxy.includes('://') ? proxy : `http://${proxy}`;
}

const withoutBrackets = (host: string): string => host.replace(/^\[(.*)\]$/, '$1');

/** The matcher of `undici` knows no CIDR ranges, with which Kubernetes clusters exempt their API server. */
function covers(entry: string, host: string, port: string): boolean {
  if (entry === '*') return true;
  const [, name = entry, onlyPort = port] = /^([^:]+|\[.*\]):(\d+)$/.exec(entry) ?? [];
  const pattern = withoutBrackets(name).replace(/^\*?\./, '');
  if (pattern === '' || onlyPort !== port) return false;
  if (isNetwork(pattern)) return inNetworks([pattern])(host);
  return !isNetwork(host) && `.${host}`.endsWith(`.${pattern}`);
}

/** The proxy only opens a tunnel. The member checks the issuer's certificate itself. */
async function fetchThrough(
  proxy: string,
  url: string,
  request: IssuerRequest,
  ca: string | undefined,
): Promise<Response> {
  // The error does not quote the value, which can contain a password.
  if (!/^https?:/i.test(proxy) || !parseUrl(proxy)) {
    throw new Error('HTTPS_PROXY is not a URL such as http://proxy.example.com:3128');
  }
  const undici = await import('undici');
  try {
    request.signal.throwIfAborted();
    // If the proxy closes the connection without a response, `undici` would reconnect without a pause until the timeout.
    const factory = (origin: string | URL, options: object) => {
      const client = new undici.Client(origin, options);
      return client.once('connectionError', (_origin, _targets, error) => void client.destroy(error));
    };
    const dispatcher = new undici.ProxyAgent({ uri: proxy, factory, ...(ca && { requestTls: trusting(ca) }) });
    request.signal.addEventListener('abort', () => void dispatcher.destroy());
    const { status, headers, body } = await undici.fetch(url, { ...request, dispatcher, redirect: 'manual' });
    return new Response(body as ReadableStream | null, { status, headers: [...headers] });
  } catch (error) {
    const reason = errorText(rootCauseOf(error));
    throw new Error(`through the proxy in HTTPS_PROXY: ${reason}; to connect directly, add the host to NO_PROXY`);
  }
}

function rootCauseOf(error: unknown): unknown {
  const { cause } = Object(error);
  return cause instanceof Error ? rootCauseOf(cause) : error;
}
