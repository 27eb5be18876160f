import { withoutBrackets } from '../../shared/base/text/brackets.ts';
import type { ClusterStatus } from '../../shared/model/service.ts';
import { Ending } from '../calls/ending.ts';
import { systemFacilities } from '../calls/facilities.ts';
import { lookUpMember } from '../calls/member-lookups.ts';
import { request } from './requests.ts';

const searchMs = 2_000;

/** After this time the host name is used again: another program may get the IP address. */
const keepMs = 30_000;

/**
 * Chooses the URL for the requests to one address. `fetch` uses the first IP address of a host name that accepts
 * connections, even if the member there hangs. So after a request without a response, this class looks for another IP
 * address of the name, and uses it for some time.
 */
export class MemberUrl {
  readonly #given: string;
  readonly #closing = new AbortController();
  #direct: { readonly url: string; readonly untilMs: number } | null = null;
  #isSearching = false;

  constructor(given: string) {
    this.#given = given;
  }

  get current(): string {
    return this.#direct && systemFacilities.monotonicMs() < this.#direct.untilMs ? this.#direct.url : this.#given;
  }

  /**
   * Notes that no member responded at this URL.
   * @param mayHang false if the connection failed. `fetch` has tried all IP addresses in that case
   */
  failed(url: string, mayHang: boolean): void {
    if (url !== this.current) return;
    this.#direct = null;
    if (mayHang && !this.#isSearching && !this.#closing.signal.aborted) void this.#search();
  }

  async #search(): Promise<void> {
    // A browser cannot look up names.
    if (!globalThis.process) return;
    const given = new URL(this.#given);
    // A certificate is valid only for the name.
    if (given.protocol !== 'http:') return;
    this.#isSearching = true;
    const done = new AbortController();
    const { signal } = new Ending([done.signal, this.#closing.signal], searchMs);
    try {
      const hosts = await hostsOf(given);
      if (hosts.length < 2) return;
      const url = await Promise.any(hosts.map((host) => memberAt(host, signal)));
      this.#direct = { url, untilMs: systemFacilities.monotonicMs() + keepMs };
    } catch {
      // The next failure begins another search.
    } finally {
      done.abort();
      this.#isSearching = false;
    }
  }

  close(): void {
    this.#closing.abort();
  }
}

/** Returns each IP address of the URL with its port. The list is empty in a runtime that cannot look up names. */
async function hostsOf({ hostname, port }: URL): Promise<readonly string[]> {
  const dns = globalThis.process?.getBuiltinModule?.('node:dns');
  const host = withoutBrackets(hostname);
  const found = dns ? await lookUpMember(host, 'all', () => dns.promises.lookup(host, { all: true })) : [];
  return found.map(({ address, family }) => `${family === 6 ? `[${address}]` : address}:${port || 80}`);
}

/**
 * @throws unless a member itself listens at this IP address. A proxy that gets no host name could lead to another
 *   registry
 */
async function memberAt(host: string, signal: AbortSignal): Promise<string> {
  const url = `http://${host}`;
  const { node, members } = (await request(url, { method: 'GET', path: '/v1/cluster' }, { signal }))
    .body as ClusterStatus;
  const own = members.find(({ id }) => id === node)?.rest_address ?? '';
  if ((await hostsOf(new URL(own))).includes(host)) return url;
  throw new Error(`${url} is not the address of ${node}.`);
}
