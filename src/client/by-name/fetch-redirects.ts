/** `fetch` would send a redirect's host to DNS, and hide which server has failed. So a call follows its redirects itself. */

import type { Target } from './balancer.ts';
import { networkError } from './fetch-requests.ts';
import { toServiceUrl } from './service-urls.ts';

/** These are the values of the Fetch standard. */
const maxRedirects = 20;
const redirectStatuses: ReadonlySet<number> = new Set([301, 302, 303, 307, 308]);

/** The `fetch` of Node.js drops these headers when a redirect leads to another origin. */
const credentialHeaders = ['authorization', 'proxy-authorization', 'cookie'];

export interface Hop {
  readonly url: URL;
  readonly init: RequestInit;
}

/**
 * Makes a `Location` below the instance's address a URL of the service, and any other one absolute.
 * @param requested the URL at the instance
 */
export function rewriteLocation(response: Response, requested: string, { record, address }: Target): void {
  const { status } = response;
  const location = status === 201 || (status >= 300 && status < 400) ? parseLocation(response, requested) : undefined;
  if (!location) return;
  const headers = new Headers(response.headers);
  headers.set('location', (toServiceUrl(location, record.name, address) ?? location).href);
  override(response, 'headers', headers);
}

/** Whether the response is a redirect that the caller does not get. Only GET and HEAD follow one, so no method changes. */
export function isRedirected({ status, headers }: Response, { method = 'GET', redirect }: RequestInit): boolean {
  if (!redirectStatuses.has(status) || redirect === 'manual') return false;
  return redirect === 'error' || (isFollowing(method) && headers.has('location'));
}

export function isFollowing(method: string): boolean {
  return /^(GET|HEAD)$/i.test(method);
}

/** Follows a response for which `isRedirected` holds, and returns the last response. */
export async function followRedirects(
  first: Response,
  start: Hop,
  send: (hop: Hop) => Promise<Response>,
): Promise<Response> {
  let response = first;
  let hop = start;
  for (let count = 0; isRedirected(response, hop.init); count++) {
    response.body?.cancel().catch(() => {});
    if (hop.init.redirect === 'error') throw networkError('unexpected redirect');
    if (count === maxRedirects) throw networkError('redirect count exceeded');
    hop = nextHop(response, hop);
    response = await send(hop);
  }
  override(response, 'redirected', true);
  return response;
}

function nextHop(response: Response, { url: from, init }: Hop): Hop {
  const url = parseLocation(response, from.href);
  if (!url || !/^https?:$/.test(url.protocol)) throw networkError('The Location of a redirect is no HTTP URL.');
  // The origin of a service includes that of the instance that has answered.
  if (url.origin === from.origin || response.url.startsWith(`${url.origin}/`)) return { url, init };
  const headers = new Headers(init.headers);
  for (const name of credentialHeaders) headers.delete(name);
  return { url, init: { ...init, headers } };
}

function parseLocation({ headers }: Response, base: string): URL | undefined {
  // A header has one character for each byte, and some servers send UTF-8 without encoding it.
  const text = headers
    .get('location')
    ?.replace(/[\x80-\xff]/g, (byte) => `%${byte.charCodeAt(0).toString(16).toUpperCase()}`);
  return text !== undefined && URL.canParse(text, base) ? new URL(text, base) : undefined;
}

/** The fields of a response cannot be set, and a new `Response` would have no `url`. */
function override<K extends 'headers' | 'redirected'>(response: Response, field: K, value: Response[K]): Response {
  const clone = response.clone.bind(response);
  return Object.defineProperties(response, {
    [field]: { value, configurable: true },
    clone: { value: () => override(clone(), field, value), configurable: true },
  });
}
