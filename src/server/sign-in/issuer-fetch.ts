/** This file sends every request of a member to an issuer of JWTs, directly or through the proxy in `HTTPS_PROXY`. */

import { Readable } from 'node:stream';
import { sendWithNode } from '../../client/rest/node-client.ts';
import { parseProxy, proxyFailure, proxyFor } from '../../shared/base/https-proxy.ts';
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

/** Returns whether a response says only that the issuer cannot serve the request now. It then proves nothing about a token. */
export function isOutage({ status }: Response): boolean {
  return status >= 500 || status === 408 || status === 429;
}

/** The `fetch` of Node.js has no option for a CA. */
async function fetchTrusting(ca: string, url: string, request: IssuerRequest): Promise<Response> {
  const { status, headers, body } = await sendWithNode(url, request, ca);
  const stream = body && (Readable.toWeb(Readable.from(body)) as ReadableStream);
  return new Response(stream, {
    status,
    headers: Object.entries(headers.all).map(([name, value]) => [name, String(value)]),
  });
}

/** The proxy only opens a tunnel. The member checks the issuer's certificate itself. */
async function fetchThrough(
  proxy: string,
  url: string,
  request: IssuerRequest,
  ca: string | undefined,
): Promise<Response> {
  parseProxy(proxy);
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
    throw proxyFailure(error);
  }
}
