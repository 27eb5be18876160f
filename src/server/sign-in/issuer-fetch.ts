/** This file sends every request of a member to an issuer of JWTs, directly or through the proxy in `HTTPS_PROXY`. */

import { Readable } from 'node:stream';
import { type NodeResponse, sendWithNode } from '../../client/rest/node-client.ts';
import { proxyFailure, proxyFor, TunnelAgent } from '../../shared/base/https-proxy.ts';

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
  if (proxy !== null) return webResponseOf(await sendThrough(proxy, url, request, ca));
  // The `fetch` of Node.js has no option for a CA.
  if (ca && address.protocol === 'https:') return webResponseOf(await sendWithNode(url, request, ca));
  return fetch(url, { ...request, redirect: 'manual' });
}

/** Returns whether a response says only that the issuer cannot serve the request now. It then proves nothing about a token. */
export function isOutage({ status }: Response): boolean {
  return status >= 500 || status === 408 || status === 429;
}

function webResponseOf({ status, headers, body }: NodeResponse): Response {
  const stream = body && (Readable.toWeb(Readable.from(body)) as ReadableStream);
  return new Response(stream, {
    status,
    headers: Object.entries(headers.all).map(([name, value]) => [name, String(value)]),
  });
}

async function sendThrough(proxy: string, url: string, request: IssuerRequest, ca?: string): Promise<NodeResponse> {
  const agent = new TunnelAgent(proxy);
  try {
    request.signal.throwIfAborted();
    request.signal.addEventListener('abort', () => agent.destroy());
    return await sendWithNode(url, request, ca, agent);
  } catch (error) {
    throw proxyFailure(error);
  }
}
