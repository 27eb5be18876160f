/** `fetch` would send a redirect's host to DNS, and hide which server has failed. So a call follows its redirects itself. */

import type { Target } from './balancer.ts';
import { isSafe } from './call.ts';
import { isStream, networkError } from './fetch-requests.ts';
import { isRedirect } from './outcomes.ts';
import { type Link, toServiceUrl } from './service-urls.ts';

/** These are the values of the Fetch standard. */
const maxRedirects = 20;
const bodyHeaders = ['content-encoding', 'content-language', 'content-length', 'content-location', 'content-type'];

/** The `fetch` of Node.js drops these headers when a redirect leads to another origin. */
const credentialHeaders = ['authorization', 'proxy-authorization', 'cookie'];

export interface Hop {
  readonly url: URL;
  readonly init: RequestInit;
  /** The registered address of the instance that the URL means. */
  readonly address?: string | undefined;
}

/** The `Location` of each redirect that an instance has sent, and what it means if it leads back to that instance. */
const locations = new WeakMap<Response, { readonly url: URL; readonly link: Link | undefined }>();

/**
 * Makes a `Location` below the instance's address a URL of the service, and any other one absolute. A relative one stays
 * if it means the same for the service, so that a gateway can pass it on.
 * @param named the URL of the call
 * @param requested the URL at the instance
 * @returns the new URL, if the name of the service has replaced the address
 */
export function rewriteLocation(
  response: Response,
  named: URL,
  requested: string,
  { record, address }: Target,
): URL | undefined {
  const { status } = response;
  const location = status === 201 || (status >= 300 && status < 400) ? parseLocation(response, requested) : undefined;
  if (!location) return undefined;
  const url = toServiceUrl(location, record.name, address);
  locations.set(response, { url: location, link: url && { url, address } });
  const { href } = url ?? location;
  if (href === parseLocation(response, named.href)?.href) return undefined;
  const headers = new Headers(response.headers);
  headers.set('location', href);
  override(response, 'headers', headers);
  return url;
}

/** Whether the response is a redirect that the caller does not get. */
export function isRedirected({ status, headers }: Response, init: RequestInit): boolean {
  if (!isRedirect(status) || init.redirect === 'manual') return false;
  return init.redirect === 'error' || (isFollowing(init) && headers.has('location'));
}

/** Only a request that is safe to repeat follows a redirect. */
export function isFollowing({ method = 'GET', headers, body }: RequestInit): boolean {
  return isSafe(method.toUpperCase(), Boolean(new Headers(headers).get('idempotency-key'))) && !isStream(body);
}

/** Finds the instance that a redirect means, if the response to `from` leads to its address. */
type FindLink = (location: URL, from: URL) => Promise<Link | undefined>;

/** Follows a response for which `isRedirected` holds, and returns the last response. */
export async function followRedirects(
  first: Response,
  start: Hop,
  linkOf: FindLink,
  send: (hop: Hop) => Promise<Response>,
): Promise<Response> {
  let response = first;
  let hop = start;
  for (let count = 0; isRedirected(response, hop.init); count++) {
    response.body?.cancel().catch(() => {});
    if (hop.init.redirect === 'error') throw networkError('unexpected redirect');
    if (count === maxRedirects) throw networkError('redirect count exceeded');
    hop = await nextHop(response, hop, linkOf);
    response = await send(hop);
  }
  override(response, 'redirected', true);
  return response;
}

async function nextHop(response: Response, { url: from, init }: Hop, linkOf: FindLink): Promise<Hop> {
  const known = locations.get(response);
  const location = known?.url ?? parseLocation(response, from.href);
  if (!location || !/^https?:$/.test(location.protocol))
    throw networkError('The Location of a redirect is no HTTP URL.');
  const link = known?.link ?? (await linkOf(location, from));
  const url = link?.url ?? location;
  // The origin of a service includes that of the instance that has answered.
  const isSameOrigin = url.origin === from.origin || response.url.startsWith(`${location.origin}/`);
  const method = init.method?.toUpperCase() ?? 'GET';
  const becomesGet = response.status === 303 ? method !== 'HEAD' : response.status < 303 && method === 'POST';
  const headers = new Headers(init.headers);
  for (const name of [...(isSameOrigin ? [] : credentialHeaders), ...(becomesGet ? bodyHeaders : [])])
    headers.delete(name);
  return { url, address: link?.address, init: { ...init, headers, ...(becomesGet && { method: 'GET', body: null }) } };
}

function parseLocation({ headers }: Response, base: string): URL | undefined {
  // A header has one character for each byte, and some servers send UTF-8 without encoding it.
  const text = headers
    .get('location')
    ?.replace(/[\x80-\xff]/g, (byte) => `%${byte.charCodeAt(0).toString(16).toUpperCase()}`);
  return text === undefined ? undefined : (URL.parse(text, base) ?? undefined);
}

/** The fields of a response cannot be set, and a new `Response` would have no `url`. */
function override<K extends 'headers' | 'redirected'>(response: Response, field: K, value: Response[K]): Response {
  const clone = response.clone.bind(response);
  return Object.defineProperties(response, {
    [field]: { value, configurable: true },
    clone: { value: () => override(clone(), field, value), configurable: true },
  });
}
