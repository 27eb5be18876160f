import { createSocket, type Socket as UdpSocket } from 'node:dgram';
import { once } from 'node:events';
import { type AddressInfo, createServer, isIPv6, type Server, type Socket } from 'node:net';
import { maxQueryBytes } from '../../shared/listeners/dns-packets.ts';
import { framed, messagesIn } from './dns-messages.ts';
import type { DnsResolver } from './dns-resolver.ts';
import type { AgentLimits } from './limits.ts';

const idleMs = 30_000;

/** The agent's DNS port, over UDP and TCP. */
export class DnsFront {
  readonly #resolver: DnsResolver;
  readonly #limits: AgentLimits;
  readonly #servers: Server[] = [];
  readonly #udp = new Set<UdpSocket>();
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
    const udp = createSocket({ type: isIPv6(host) ? 'udp6' : 'udp4', ipv6Only });
    this.#udp.add(udp);
    udp.on('message', async (packet, from) => {
      if (!this.#admits(from.address)) return;
      const response = await this.#resolve(packet, false);
      if (response && from.port > 0 && this.#udp.has(udp)) udp.send(response, from.port, from.address);
    });
    const listening = once(udp, 'listening');
    udp.bind(port, host);
    await listening;
    // A client repeats a query whose packet or connection is lost.
    for (const each of [tcp, udp]) each.on('error', () => {});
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
