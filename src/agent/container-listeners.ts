import { Resolver } from 'node:dns';
import { isIP, isIPv4 } from 'node:net';
import { type Facilities, sleep } from '../client/calls/facilities.ts';
import { isLoopback } from '../shared/base/loopback.ts';
import { errorText } from '../shared/base/text/error-text.ts';
import type { AgentConfig } from './config/agent-config.ts';
import { isOnEngineBridge, systemRoutes } from './forward/bridge-routes.ts';
import { DnsFront } from './forward/dns-front.ts';
import { HttpFront, type HttpFrontOptions } from './forward/http-front.ts';
import type { Forwarding } from './forwarding.ts';
import { isEveryInterface } from './listening.ts';

export interface ContainerListenersOptions extends Pick<HttpFrontOptions, 'allowedHosts' | 'limits' | 'log'> {
  readonly address: string;
  readonly forwarding: Forwarding;
  readonly facilities: Facilities;
}

/** A container's `resolv.conf` cannot name another port. */
const dnsPort = 53;
const retryMs = 500;

const hints: Readonly<Record<string, string>> = {
  EADDRNOTAVAIL: 'this machine does not have the address; the agent waits until the engine creates its bridge',
  EACCES: 'give the agent the capability CAP_NET_BIND_SERVICE',
  EADDRINUSE: 'stop the program that uses the port, or give --serve-containers another address',
};

/** @throws if the agent cannot serve containers at the address */
export function checkContainerAddress(address: string, { httpAddresses, httpPort }: AgentConfig): void {
  if (!isIPv4(address) || isLoopback(address) || isEveryInterface(address))
    throw new Error(`"${address}" must be the IPv4 address of the engine's bridge, such as 172.17.0.1`);
  if (httpPort !== null && httpAddresses.some((host) => host === address || isEveryInterface(host)))
    throw new Error(`the agent already serves ${address} with all its rights; set client_addr to 127.0.0.1`);
}

/** Serves DNS and the members' reads to the containers of this machine, and to no other machine. */
export class ContainerListeners {
  readonly #options: ContainerListenersOptions;
  readonly #stopping = new AbortController();
  readonly #fronts: Promise<DnsFront | HttpFront | null>[] = [];

  constructor(options: ContainerListenersOptions) {
    this.#options = options;
  }

  /** It does not wait for the address, because the engine can create its bridge at any later time. */
  start(httpPort: number | null): void {
    const { address, forwarding, limits } = this.#options;
    const routes = this.#cached(100, systemRoutes);
    // Podman's own DNS server runs on the host, so the queries that it passes on come from the address itself.
    const admits = (caller: string) => caller === address || isOnEngineBridge(caller, routes());
    const nameServers = () => new Resolver().getServers().filter((host) => isIP(host) && host !== address);
    const resolver = forwarding.dnsWith(
      this.#cached(5_000, () => nameServers().map((host) => ({ host, port: dnsPort }))),
    );
    this.#fronts.push(this.#listen(dnsPort, () => new DnsFront(resolver, limits, admits)));
    const serve: HttpFrontOptions['serve'] = (request) => forwarding.containerHttp.forwardLookup(request);
    if (httpPort !== null)
      this.#fronts.push(this.#listen(httpPort, () => new HttpFront({ ...this.#options, serve, admits })));
  }

  /** A socket outlasts its address, so a bridge that is created again needs no new listener. */
  async #listen(port: number, create: () => DnsFront | HttpFront): Promise<DnsFront | HttpFront | null> {
    const [{ address, log, facilities }, { signal }] = [this.#options, this.#stopping];
    let logged = '';
    while (!signal.aborted) {
      const front = create();
      try {
        await front.listen(address, port);
        log.info({ address, port }, 'serving containers');
        return front;
      } catch (error) {
        const [reason, hint] = [errorText(error), hints[(error as NodeJS.ErrnoException).code ?? '']];
        if (reason !== logged) log.warn({ address, port, reason, hint }, 'cannot serve containers yet');
        logged = reason;
        await front.close();
        await sleep(facilities, retryMs, signal).catch(() => {});
      }
    }
    return null;
  }

  #cached<T>(forMs: number, read: () => T): () => T {
    let latest: { readonly atMs: number; readonly value: T } | undefined;
    return () => {
      const atMs = this.#options.facilities.monotonicMs();
      if (!latest || atMs - latest.atMs >= forMs) latest = { atMs, value: read() };
      return latest.value;
    };
  }

  async close(): Promise<void> {
    this.#stopping.abort();
    await Promise.all(this.#fronts.map(async (front) => (await front)?.close()));
  }
}
