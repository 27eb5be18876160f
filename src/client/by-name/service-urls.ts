/** Decides which URLs belong to a service, and translates the URL of an instance into one of its service. */

import { RecentMap } from '../../shared/base/recent-map.ts';
import { meantByName } from '../../shared/replicated/consul/spellings.ts';
import { invalidParameter, RegistryError } from '../../shared/replicated/errors.ts';
import type { InstanceRecord } from '../../shared/replicated/records.ts';
import { withoutHiddenParts } from '../../shared/replicated/secrets.ts';
import { nameQuestion } from '../../shared/replicated/validation/meant-name.ts';

const serviceName = /^[a-z0-9-]+$/;

/** The cache keeps the latest addresses: at most this many, and at least half as many. */
const maxAddresses = 40_000;

/** The path of a remembered address is found only if it has fewer segments than this. */
const maxBaseSegments = 16;

/** A URL that has the address of an instance. */
export interface Link {
  /** The same URL with the name of the service. */
  readonly url: URL;
  /** The registered address of the instance. */
  readonly address: string;
}

/** Returns whether a URL has the form of an ordinary address. Any other host never goes to DNS. */
export function isAddress({ hostname, port }: URL): boolean {
  return port !== '' || !serviceName.test(hostname);
}

/** The host never goes to DNS, where a search domain could send the caller's credentials to a stranger. */
export function parseServiceUrl({ protocol, hostname, port, username, password }: URL): string {
  if (!serviceName.test(hostname)) {
    // A host with a dot or a colon is more likely an ordinary address than the name of a service.
    const question = /[.:]/.test(hostname) ? '' : nameQuestion(hostname);
    const message = `'${hostname}' is not the name of a service.${question} Call other hosts with the ordinary fetch.`;
    throw new RegistryError('service_not_found', message, { value: hostname });
  }
  if (protocol === 'http:' && !port && !username && !password) return hostname;
  const message = `Begin the URL with http://${hostname}/. The address that an instance has registered decides the port, and whether the call uses TLS.`;
  throw invalidParameter('url', message);
}

/** Reverses `Call.url`. Returns `undefined` unless the URL is the instance's address or lies below it. */
export function toServiceUrl(url: URL, name: string, address: string): URL | undefined {
  const own = URL.parse(withoutHiddenParts(address));
  if (own?.origin !== url.origin) return undefined;
  const prefix = own.pathname.replace(/\/$/, '');
  const path = url.pathname === own.pathname ? '/' : url.pathname.slice(prefix.length);
  if (url.pathname !== own.pathname && !(url.pathname.startsWith(`${prefix}/`) && path !== '/')) return undefined;
  const hasOwnQuery = own.search !== '' && `${url.search}&`.startsWith(`${own.search}&`);
  const query = url.search.slice(hasOwnQuery ? own.search.length + 1 : 1);
  return new URL(`http://${name}${path}${query && `?${query}`}${url.hash}`);
}

/**
 * Finds the instance that a URL leads to. The longest registered path wins.
 * @throws RegistryError `invalid_parameter` if several services have the address, as they can after a crash
 */
export function resolveLink(link: URL, records: readonly InstanceRecord[], type: string): Link | undefined {
  // The test of the text spares most instances the parsing of their address. An IPv6 address has several spellings.
  const host = link.hostname.startsWith('[') ? '[' : link.host;
  const found = records
    .filter(({ interfaces }) => interfaces[type]?.toLowerCase().includes(host))
    .filter((each) => !each.consul_name || meantByName(records.filter(({ name }) => name === each.name)).includes(each))
    .map(({ name, interfaces }) => [interfaces[type] ?? '', name] as const);
  const [best, ...others] = linksAmong(link, found);
  const rival = others.find(({ url }) => url.pathname === best?.url.pathname && url.host !== best.url.host);
  if (!best || !rival) return best;
  const message = `The services '${best.url.host}' and '${rival.url.host}' both have the address ${link.host}. Begin the URL with the name of the service that you mean.`;
  throw invalidParameter('url', message);
}

/** Remembers which service has had each address last, because a link outlives its instance, as in a rolling restart. */
export class KnownAddresses {
  /** The key is the origin and the path of the address, without a slash at its end. */
  readonly #known = new RecentMap<string, readonly [address: string, name: string]>(maxAddresses);

  add(name: string, address: string): void {
    const url = URL.parse(address);
    if (url) this.#known.set(url.origin + url.pathname.replace(/\/$/, ''), [address, name]);
  }

  resolve(link: URL): Link | undefined {
    const segments = link.pathname.split('/', maxBaseSegments);
    const bases = segments.map((_, at) => link.origin + segments.slice(0, at + 1).join('/'));
    return linksAmong(
      link,
      bases.flatMap((base) => [this.#known.get(base)].filter((each) => each !== undefined)),
    )[0];
  }
}

/** Returns the link for each address above the URL, with the longest address first. */
function linksAmong(link: URL, instances: readonly (readonly [address: string, name: string])[]): Link[] {
  return instances
    .flatMap(([address, name]) => {
      const url = toServiceUrl(link, name, address);
      return url ? { url, address } : [];
    })
    .sort((a, b) => a.url.pathname.length - b.url.pathname.length);
}
