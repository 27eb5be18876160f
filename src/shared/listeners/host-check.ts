import type { IncomingHttpHeaders, IncomingMessage, Server } from 'node:http';
import { isIP } from 'node:net';
import { isLoopback } from '../base/loopback.ts';
import { RegistryError } from '../replicated/errors.ts';
import { isViaAgent } from './agent-protocol.ts';

const safeMethods: ReadonlySet<string | undefined> = new Set(['GET', 'HEAD', 'OPTIONS']);

/**
 * Rejects web pages that reach the registry under a host name of their own (DNS rebinding). Browsers treat such a page as
 * one of the registry's own pages, but they send its name as `Host`, and `Origin` with every write.
 *
 * If the server listens on nothing but loopback, every request is checked. Other servers are reached under names that nobody
 * configured, such as those of containers, so they check only the requests of browsers. A request that is allowed only because
 * it comes from this machine is always checked.
 */
export class HostCheck {
  readonly #names: ReadonlySet<string>;
  #isOnLoopback = false;

  /** @param names host names in lower case; `localhost` and IP addresses are always accepted */
  constructor(names: readonly string[]) {
    this.#names = new Set(names);
  }

  /** Call before `server` listens. */
  watch(server: Server): void {
    server.on('listening', () => {
      const address = server.address();
      this.#isOnLoopback = typeof address === 'object' && isLoopback(address?.address ?? '');
    });
  }

  /** @throws RegistryError `forbidden` */
  check({ method, headers }: Pick<IncomingMessage, 'method' | 'headers'>): void {
    // `Origin: null` is a page too, for instance one in a sandbox.
    const isWriteOfPage = headers.origin !== undefined && !safeMethods.has(method);
    if (isWriteOfPage || this.#isOnLoopback || needsAllowedName(headers)) this.refuseForeign(headers.host);
  }

  /**
   * The stricter check for secrets, which refuses pages of all other origins.
   * @throws RegistryError `forbidden`
   */
  refuseWebPages(headers: IncomingHttpHeaders): void {
    const site = headers['sec-fetch-site'];
    const page = headers.origin === undefined ? undefined : ownPageIn(headers);
    if (page === null || site === 'cross-site' || site === 'same-site') {
      throw new RegistryError(
        'forbidden',
        'Web pages of other origins cannot use keys. Use the web UI of this member, or a program such as curl. If a proxy serves the web UI, it must use HTTPS or pass the header "Host" on unchanged.',
      );
    }
    // A proxy can replace `Host`, so the name in the browser's address bar is checked too.
    this.refuseForeign(page);
    if (isFromBrowser(headers)) this.refuseForeign(headers.host);
  }

  /** @throws RegistryError `forbidden` */
  refuseForeign(host: string | undefined): void {
    // A request without a host name, as HTTP/1.0 allows, does not come from a browser.
    if (!host || this.#accepts(nameIn(host))) return;
    throw new RegistryError(
      'forbidden',
      'The header "Host" has a name that is not configured here: a foreign web page may have sent this request (DNS rebinding). Use localhost or an IP address in the URL, or add the name to --allowed-hosts (MANIFEST_ALLOWED_HOSTS).',
      { field: 'host', value: host.slice(0, 100) },
    );
  }

  #accepts(name: string): boolean {
    return isLoopback(name) || isIP(name) !== 0 || this.#names.has(name);
  }
}

export function isFromBrowser(headers: IncomingHttpHeaders): boolean {
  if (headers.origin !== undefined || headers['sec-fetch-site'] !== undefined) return true;
  // Over plain HTTP, a browser sends no `Sec-Fetch-*` header, but a page cannot remove `Accept-Language`. The `fetch` of
  // Node.js sends that header too, but together with `Sec-Fetch-Mode`, which a page cannot add.
  if (headers['accept-language'] !== undefined && headers['sec-fetch-mode'] === undefined) return true;
  // PowerShell calls itself `Mozilla` too, but names no browser engine.
  return /^Mozilla\/.* (AppleWebKit|Gecko)\//.test(headers['user-agent'] ?? '');
}

function needsAllowedName(headers: IncomingHttpHeaders): boolean {
  if (!isFromBrowser(headers)) return false;
  // An editor has an origin with a scheme of its own, which no web page can have.
  if (/^(?!https?:)[\w+.-]+:/i.test(headers.origin ?? '')) return false;
  // A host agent has checked the browser's `Host`, and replaced it by its name for this server. A page cannot set `Via`.
  return !isViaAgent(headers.via ?? '');
}

/** Returns the host and port in `Origin`, or `null` unless the page has sent the request to its own origin. */
function ownPageIn({ origin = '', host, 'sec-fetch-site': site }: IncomingHttpHeaders): string | null {
  const [, page] = /^https?:\/\/([^/]+)$/.exec(origin) ?? [];
  // Browsers send `Sec-Fetch-Site` only over HTTPS and to loopback addresses.
  return page !== undefined && (site === 'same-origin' || page === host) ? page : null;
}

/** The name or address in a `Host` header: without port, brackets and the dot of a fully qualified name. */
function nameIn(host: string): string {
  const [, address, name = ''] = /^(?:\[(.*)\]|(.*?)\.?)(?::\d*)?$/.exec(host) ?? [];
  return (address ?? name).toLowerCase();
}
