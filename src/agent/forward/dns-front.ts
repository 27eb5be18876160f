import { once } from 'node:events';
import { type AddressInfo, createServer, type Server, type Socket } from 'node:net';
import { maxQueryBytes } from '../../shared/listeners/dns-packets.ts';
import { UdpPort } from '../../shared/listeners/udp-port.ts';
import { framed, messagesIn } from './dns-messages.ts';
import type { DnsResolver } from './dns-resolver.ts';
import type { AgentLimits } from './limits.ts';

const idleMs = 30_000;

/** The agent's DNS port, over UDP and TCP. */
export class DnsFront {
  readonly #resolver: DnsResolver;
  readonly #limits: AgentLimits;
  readonly #servers: Server[] = [];
  readonly #udp = new Set<UdpPort>();
  readonly #connections = new Set<Socket>();
  readonly #admits: (address: string) => boolean;
  #queries = 0;

  constructor(resolver: DnsResolver, limits: AgentLimits, admits: (address: string) => boolean = () => true) {
    this.#admits = admits;
    this.#resolver = resolver;
    this.#limits = limits;
  }

  /** @returns the port */
  async listen(host: string, wanted: number, ipv6Only = false): Promise<number> {
    const tcp = createServer({ allowHalfOpen: true, noDelay: true }, (socket) => void this.#serveTcp(socket));
    tcp.maxConnections = this.#limits.dnsConnections;
    this.#servers.push(tcp);
    await once(tcp.listen({ port: wanted, host, ipv6Only }), 'listening');
    const { port } = tcp.address() as AddressInfo;
    // A client repeats a query whose connection is lost.
    tcp.on('error', () => {});
    const udp = new UdpPort({
      ipv6Only,
      receive: async (packet, sender, respond) => {
        const response = this.#admits(sender) && (await this.#resolve(packet, false));
        if (response) respond(response);
      },
    });
    this.#udp.add(udp);
    await udp.listen(host, port);
    return port;
  }

  /** Serves one query at a time, so that a client that does not read its responses cannot fill the memory. */
  async #serveTcp(socket: Socket): Promise<void> {
    if (!this.#admits(socket.remoteAddress ?? '')) return void socket.destroy();
    this.#connections.add(socket);
    socket.on('error', () => {}).setTimeout(idleMs, () => socket.destroy());
    try {
      for await (const query of messagesIn(socket.iterator({ destroyOnReturn: false }), maxQueryBytes)) {
        const response = await this.#resolve(query, true);
        if (!response) break;
        await new Promise((written) => socket.write(framed(response), written));
      }
    } catch {
      // The client is gone.
    } finally {
      this.#connections.delete(socket);
      socket.destroy();
    }
  }

  #resolve(packet: Buffer, isTcp: boolean): Promise<Buffer | null> {
    const isBusy = this.#queries++ >= this.#limits.dnsQueries;
    return this.#resolver.resolve(packet, isTcp, isBusy).finally(() => this.#queries--);
  }

  async close(): Promise<void> {
    for (const udp of this.#udp) udp.close();
    this.#udp.clear();
    for (const socket of this.#connections) socket.destroy();
    await Promise.all(this.#servers.map((server) => new Promise((closed) => server.close(closed))));
  }
}
