import { lookup } from 'node:dns/promises';
import { once } from 'node:events';
import { createServer, type Server, type Socket } from 'node:net';
import * as tls from 'node:tls';
import { type Address, formatAddress, parseAddress } from '../address.ts';
import { checkClientHello } from '../tls/client-hello.ts';
import type { Invitations } from '../tls/invitations.ts';
import { explainHandshakeFailure, otherSecret, type PeerTls } from '../tls/peer-tls.ts';
import { ShortHandshake } from '../tls/short-handshake.ts';
import { RepeatedReasons } from './repeated-reasons.ts';

export interface PeerListenerOptions {
  /** The address as `host:port`. */
  readonly listenAddress: string;
  /** The TLS settings; `null` for plaintext. */
  readonly tls: PeerTls | null;
  readonly handshakeTimeoutMs: number;
  readonly maxConnections: number;
  readonly invitations?: Invitations | undefined;
}

export interface ListenerEvents {
  /** Called with an authenticated connection of a cluster member. Without TLS, it is called for every connection. */
  accepted(socket: Socket): void;
  refused(address: string, reason: string): void;
}

/**
 * The handler for the connection of a new member that has an invitation but no certificate; `null` for other
 * connections.
 */
type Invited = ReturnType<Invitations['accept']>;

/**
 * The most connections in each stage of the handshake. Above it, the IP address with the most connections loses its
 * oldest.
 */
const maxHandshakes = 64;

/**
 * The most bytes that a client may send in a TLS handshake. Members send 2 KB, or 3 KB with a post-quantum key
 * exchange.
 */
const maxHandshakeBytes = 4 * 1024;

/**
 * How long an address is blocked after a failed handshake. Only members can create valid server names, but whoever
 * takes over the address of a stopped member can collect them. Each name could make this member verify a certificate
 * for 50 ms.
 */
const suspendedMs = 1_000;

/** Accepts connections of peers and authenticates them before anything reads from them. */
export class PeerListener {
  readonly #options: PeerListenerOptions;
  readonly #events: ListenerEvents;
  readonly #servers: Server[] = [];
  /**
   * Connections that have not sent a valid server name yet. They have their own limit, so that a host with many
   * addresses cannot evict the handshakes of members.
   */
  readonly #unchecked = new Set<Socket>();
  readonly #handshakes = new Set<Socket>();
  readonly #connections = new Set<Socket>();
  /** Addresses that sent a valid server name with a wrong certificate. */
  readonly #suspended = new Set<string | undefined>();
  readonly #reasons = new RepeatedReasons();

  private constructor(options: PeerListenerOptions, events: ListenerEvents) {
    this.#options = options;
    this.#events = events;
  }

  /**
   * Listens on every IP address of the configured host.
   * @throws Error if an address cannot be bound. All sockets are closed in that case.
   */
  static async listen(options: PeerListenerOptions, events: ListenerEvents): Promise<PeerListener> {
    const listener = new PeerListener(options, events);
    try {
      await listener.#listen();
    } catch (error) {
      listener.close();
      throw error;
    }
    return listener;
  }

  close(): void {
    for (const server of this.#servers) server.close();
    for (const socket of [...this.#unchecked, ...this.#handshakes, ...this.#connections]) socket.destroy();
  }

  async #listen(): Promise<void> {
    const { host, port } = parseAddress(this.#options.listenAddress);
    const addresses = await lookup(host, { all: true });
    const results = await Promise.allSettled(addresses.map(({ address }) => this.#listenAt({ host: address, port })));
    const problems = results.flatMap((result) => (result.status === 'rejected' ? [result.reason as Error] : []));
    // A name can resolve to an address family that this machine lacks, such as IPv6. Such failures are tolerated.
    const serious = problems.find((problem) => !/EADDRNOTAVAIL|EAFNOSUPPORT/.test(problem.message));
    const failure = serious ?? (problems.length === addresses.length ? problems[0] : undefined);
    if (failure) throw failure;
  }

  async #listenAt(address: Address): Promise<void> {
    const { tls } = this.#options;
    const server = tls ? this.#createTlsServer(tls) : createServer((socket) => this.#accept(socket));
    this.#servers.push(server);
    server.listen(address);
    await once(server, 'listening');
    // Plaintext is allowed only on loopback. The resolved address is checked, because a name such as node-1.localhost
    // passes the check of the options but can resolve to any address.
    if (tls || address.host.startsWith('127.') || address.host === '::1') return;
    throw new Error(
      `${address.host} is beyond loopback, so this member needs --cluster-secret-file. Create the file once, and copy it to every member: chora-manifest secret --file cluster-secret`,
    );
  }

  #createTlsServer(options: PeerTls): Server {
    const context = tls.createSecureContext(options);
    const contextForInvited = tls.createSecureContext({ ...options, cert: options.chain });
    return createServer({ noDelay: true }, (socket) => {
      this.#noteHandshake(this.#unchecked, socket);
      socket.on('error', () => socket.destroy());
      socket.setTimeout(this.#options.handshakeTimeoutMs, () => socket.destroy());
      const { serverNames, replaces } = options;
      let isForReplaced = false;
      let invited: Invited = null;
      const accept = (name: string) => {
        if (serverNames.accept(name)) return true;
        if (replaces) isForReplaced = serverNames.isFor(replaces, name);
        invited = this.#options.invitations?.accept(name) ?? null;
        return invited !== null;
      };
      void checkClientHello(socket, { accept, wasUsed: (name) => serverNames.wasUsed(name) }, (problem) => {
        socket.setTimeout(0);
        if (isForReplaced) socket.destroy();
        else if (problem !== null) this.#end(socket, problem);
        else if (this.#suspended.has(socket.remoteAddress)) socket.destroy();
        else this.#authenticate(socket, options, invited ? contextForInvited : context, invited);
      });
    });
  }

  #authenticate(socket: Socket, { minVersion }: PeerTls, context: tls.SecureContext, invited: Invited): void {
    this.#unchecked.delete(socket);
    this.#noteHandshake(this.#handshakes, socket);
    const { remoteAddress, remotePort } = socket;
    const stream = new ShortHandshake(socket, maxHandshakeBytes, () => {
      this.#end(socket, otherSecret);
      this.#suspend(remoteAddress);
    });
    const handshakes = tls.createServer({
      minVersion,
      requestCert: invited === null,
      rejectUnauthorized: true,
      // The CA comes from `context`. Without this empty list, Node would spend 40 ms loading its default CAs.
      ca: [],
      ALPNProtocols: ['h2'],
      handshakeTimeout: this.#options.handshakeTimeoutMs,
      // The prepared context is supplied here, because a `cert` option would be parsed again for each connection.
      SNICallback(this: tls.TLSSocket, _name, proceed) {
        stream.readBy(this);
        proceed(null, context);
      },
    });
    handshakes.on('secureConnection', (secure) => {
      // Node sets the remote address and port only if TLS reads directly from the TCP socket.
      Object.defineProperties(secure, { remoteAddress: { value: remoteAddress }, remotePort: { value: remotePort } });
      // An invited connection keeps counting as a handshake, so the limits on their number and size still apply.
      if (invited) return invited(secure);
      stream.complete();
      this.#handshakes.delete(socket);
      this.#accept(secure);
    });
    handshakes.on('tlsClientError', (error, secure) => {
      const reason = explainHandshakeFailure(error, secure);
      if (reason !== null) {
        this.#refuse(socket, reason);
        this.#suspend(remoteAddress);
      }
      // After a timeout Node leaves the connection open.
      socket.destroy();
    });
    handshakes.emit('connection', stream);
  }

  #end(socket: Socket, problem: string): void {
    this.#refuse(socket, problem);
    socket.destroy();
  }

  /** Ends the running handshakes of this address, and rejects its new handshakes for one second. */
  #suspend(address: string | undefined): void {
    for (const socket of this.#handshakes) if (socket.remoteAddress === address) socket.destroy();
    this.#suspended.add(address);
    setTimeout(() => this.#suspended.delete(address), suspendedMs).unref();
  }

  /**
   * Adds a socket to a stage of the handshake, and evicts one socket if the stage is full.
   * @param stage the sockets in that stage, oldest first
   */
  #noteHandshake(stage: Set<Socket>, socket: Socket): void {
    stage.add(socket);
    socket.once('close', () => stage.delete(socket));
    if (stage.size > maxHandshakes) this.#replaceableHandshake(stage)?.destroy();
  }

  /**
   * Picks the oldest handshake of the address with the most handshakes, so that one host cannot lock out the members.
   */
  #replaceableHandshake(stage: ReadonlySet<Socket>): Socket | undefined {
    const byAddress = new Map<string | undefined, Socket[]>();
    for (const socket of stage) {
      const { remoteAddress: address } = socket;
      const ofAddress = byAddress.get(address);
      if (ofAddress) ofAddress.push(socket);
      else byAddress.set(address, [socket]);
    }
    const [most] = [...byAddress.values()].sort((a, b) => b.length - a.length);
    return most?.[0];
  }

  #accept(socket: Socket): void {
    socket.on('error', () => socket.destroy());
    if (this.#connections.size >= this.#options.maxConnections) {
      this.#end(socket, `more than ${this.#options.maxConnections} connections of peers are open`);
      return;
    }
    this.#connections.add(socket);
    socket.once('close', () => this.#connections.delete(socket));
    this.#events.accepted(socket);
  }

  #refuse(socket: Socket, reason: string): void {
    if (this.#reasons.isDue(reason)) this.#events.refused(remoteAddress(socket), reason);
  }
}

/**
 * Formats the client's address for the log. Node forgets the address when it closes a connection because the client's
 * certificate is invalid.
 */
function remoteAddress({ remoteAddress, remotePort }: Socket): string {
  return remoteAddress === undefined
    ? 'a closed connection'
    : formatAddress({ host: remoteAddress, port: remotePort ?? 0 });
}
