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
  /** `host:port`. */
  readonly listenAddress: string;
  /** `null` for plaintext. */
  readonly tls: PeerTls | null;
  readonly handshakeTimeoutMs: number;
  readonly maxConnections: number;
  readonly invitations?: Invitations | undefined;
}

export interface ListenerEvents {
  /** A connection of a member of this cluster, or of anybody in plaintext. */
  accepted(socket: Socket): void;
  refused(address: string, reason: string): void;
}

/** Serves a new member, which has an invitation and no certificate; `null` for a member. */
type Invited = ReturnType<Invitations['accept']>;

/** Connections in each stage of the handshake. When more arrive, the address with the most loses its oldest one. */
const maxHandshakes = 64;

/** Members send 2 KB, and 1 KB more with a key exchange that resists quantum computers. */
const mostHandshakeBytes = 4 * 1024;

/**
 * Only members create valid server names, but who holds the address of a stopped member can collect them. Each could make this
 * member verify a certificate for 50 ms.
 */
const suspendedMs = 1_000;

/** Accepts connections of peers and authenticates them before anything reads from them. */
export class PeerListener {
  readonly #options: PeerListenerOptions;
  readonly #events: ListenerEvents;
  readonly #servers: Server[] = [];
  /** Without a valid server name so far. Kept apart: a host with many addresses could otherwise replace all handshakes of members. */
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

  /** Listens on every address of the host. @throws Error when one of them cannot be bound; nothing is left listening then */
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
    // A machine may lack a family of addresses that its names still have.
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
    // The options are checked by name, and a name such as node-1.localhost can have any address.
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
      const { serverNames } = options;
      let invited: Invited = null;
      const accept = (name: string) => {
        if (serverNames.accept(name)) return true;
        invited = this.#options.invitations?.accept(name) ?? null;
        return invited !== null;
      };
      void checkClientHello(socket, { accept, wasUsed: (name) => serverNames.wasUsed(name) }, (problem) => {
        socket.setTimeout(0);
        if (problem !== null) this.#end(socket, problem);
        else if (this.#suspended.has(socket.remoteAddress)) socket.destroy();
        else this.#authenticate(socket, options, invited ? contextForInvited : context, invited);
      });
    });
  }

  #authenticate(socket: Socket, { minVersion }: PeerTls, context: tls.SecureContext, invited: Invited): void {
    this.#unchecked.delete(socket);
    this.#noteHandshake(this.#handshakes, socket);
    const { remoteAddress, remotePort } = socket;
    const stream = new ShortHandshake(socket, mostHandshakeBytes, () => {
      this.#end(socket, otherSecret);
      this.#suspend(remoteAddress);
    });
    const handshakes = tls.createServer({
      minVersion,
      requestCert: invited === null,
      rejectUnauthorized: true,
      // The context has the CA. Without this, Node would load its own for 40 ms.
      ca: [],
      ALPNProtocols: ['h2'],
      handshakeTimeout: this.#options.handshakeTimeoutMs,
      // An option "cert" would be parsed again for each connection.
      SNICallback(this: tls.TLSSocket, _name, proceed) {
        stream.readBy(this);
        proceed(null, context);
      },
    });
    handshakes.on('secureConnection', (secure) => {
      // It stays a handshake, with the limits for their number and length.
      if (invited) return invited(secure);
      stream.complete();
      this.#handshakes.delete(socket);
      // Node 24 with OpenSSL 3.6 does not report it for clients with Node 20, and would reject their HTTP/2.
      secure.alpnProtocol = 'h2';
      // Node reports them only for a socket that it reads itself.
      Object.defineProperties(secure, { remoteAddress: { value: remoteAddress }, remotePort: { value: remotePort } });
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

  /** Ends the handshakes of this address, and those that it begins within a second. */
  #suspend(address: string | undefined): void {
    for (const socket of this.#handshakes) if (socket.remoteAddress === address) socket.destroy();
    this.#suspended.add(address);
    setTimeout(() => this.#suspended.delete(address), suspendedMs).unref();
  }

  /** @param stage oldest first */
  #noteHandshake(stage: Set<Socket>, socket: Socket): void {
    stage.add(socket);
    socket.once('close', () => stage.delete(socket));
    if (stage.size > maxHandshakes) this.#replaceableHandshake(stage)?.destroy();
  }

  /** Otherwise one host without the secret could keep members from connecting. */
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
      this.#refuse(socket, `more than ${this.#options.maxConnections} connections of peers are open`);
      socket.destroy();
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

/** Node forgets the address when it closes a connection because of its certificate. */
function remoteAddress({ remoteAddress, remotePort }: Socket): string {
  return remoteAddress === undefined
    ? 'a closed connection'
    : formatAddress({ host: remoteAddress, port: remotePort ?? 0 });
}
