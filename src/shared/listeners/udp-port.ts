import { createSocket, type Socket } from 'node:dgram';
import { once } from 'node:events';
import { isIPv4, isIPv6 } from 'node:net';
import { networkInterfaces } from 'node:os';

export interface UdpPortOptions {
  /** @param respond sends a packet to the sender, unless the port has been closed meanwhile */
  receive(packet: Buffer, sender: string, respond: (response: Buffer) => void): void;
  readonly ipv6Only?: boolean;
  readonly recvBufferSize?: number;
  readonly onError?: (error: Error) => void;
  readonly listAddresses?: () => readonly string[];
}

/** How often a port on all interfaces looks for new addresses, such as that of a bridge for containers. */
const scanMs = 1_000;

/** Each address takes an open file. The socket for all interfaces serves the addresses beyond this number. */
const maxAddresses = 128;

/** Debian gives this address to the name of the host, although no interface lists it. */
const addressOfHostName = '127.0.1.1';

/** Lets the sockets of one port overlap. With `reusePort`, which macOS lacks, only the same user can add a socket. */
const overlapping = process.platform === 'linux' ? { reusePort: true } : { reuseAddr: true };

/** Link-local addresses are omitted, because each container adds one, and a response leaves from the right one anyway. */
function machineAddresses(): readonly string[] {
  const all = Object.values(networkInterfaces()).flatMap((each) => each ?? []);
  return [addressOfHostName, ...all.filter(({ scopeid }) => !scopeid).map(({ address }) => address)];
}

/**
 * A UDP port that responds from the address to which a packet was sent, because resolvers drop any other response
 * (RFC 2181, 4.1). Node.js does not report that address, so a port on all interfaces has a further socket for each address.
 */
export class UdpPort {
  readonly #options: UdpPortOptions;
  readonly #sockets = new Map<string, Socket>();
  #scans: NodeJS.Timeout | undefined;

  constructor(options: UdpPortOptions) {
    this.#options = options;
  }

  /** @throws if the port cannot be used */
  async listen(host: string, port: number): Promise<void> {
    const isEverywhere = host === '0.0.0.0' || host === '::';
    // Only a socket that overlaps no other fails if another program has the port.
    await this.#bind(host, port, false);
    if (!isEverywhere || !this.#sockets.has(host)) return;
    this.#unbind(host);
    await this.#bind(host, port, true);
    if (!this.#sockets.has(host)) return;
    this.#scans = setInterval(() => void this.#scan(host, port), scanMs).unref();
    await this.#scan(host, port);
  }

  async #scan(host: string, port: number): Promise<void> {
    const { listAddresses = machineAddresses, ipv6Only, onError } = this.#options;
    const isServed = (address: string) => (isIPv4(address) ? host === '0.0.0.0' || !ipv6Only : host === '::');
    try {
      const wanted = new Set([host, ...listAddresses().filter(isServed).slice(0, maxAddresses)]);
      for (const address of this.#sockets.keys()) if (!wanted.has(address)) this.#unbind(address);
      const missing = [...wanted].filter((address) => !this.#sockets.has(address));
      await Promise.all(missing.map((address) => this.#bind(address, port, true)));
    } catch (error) {
      // The next scan tries again. A new IPv6 address, for example, cannot be used at once.
      onError?.(error as Error);
    }
  }

  async #bind(address: string, port: number, overlaps: boolean): Promise<void> {
    const { receive, ipv6Only = false, recvBufferSize, onError } = this.#options;
    const family = isIPv6(address) ? 6 : 4;
    const socket = createSocket({
      type: `udp${family}`,
      ...(overlaps && overlapping),
      ipv6Only: ipv6Only && family === 6,
      ...(recvBufferSize && { recvBufferSize }),
      // Without `lookup`, Node.js would resolve the address of each client, which delays the response by a tick.
      lookup: (to, _, found) => found(null, to, family),
    });
    this.#sockets.set(address, socket);
    socket.on('message', (packet, from) =>
      receive(packet, from.address, (response) => {
        if (from.port > 0 && this.#sockets.get(address) === socket) socket.send(response, from.port, from.address);
      }),
    );
    const listening = once(socket, 'listening');
    socket.bind(port, address);
    await listening.catch((error: unknown) => {
      this.#unbind(address);
      throw error;
    });
    // A client repeats a query whose packet is lost.
    socket.on('error', (error) => onError?.(error));
  }

  #unbind(address: string): void {
    this.#sockets.get(address)?.close();
    this.#sockets.delete(address);
  }

  close(): void {
    clearInterval(this.#scans);
    for (const address of this.#sockets.keys()) this.#unbind(address);
  }
}
