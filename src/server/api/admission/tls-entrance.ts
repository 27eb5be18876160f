import type { Server, Socket } from 'node:net';
import { type SecureContext, TLSSocket } from 'node:tls';
import { onTlsError } from '../../../shared/listeners/node-internals.ts';
import type { Connections } from './connections.ts';
import { receiveWhenFree } from './socket-queues.ts';

/** The TLS settings of the ports for clients. */
export interface ClientTls {
  /** Returns the current certificate and key. This is called for each new connection. */
  context(): SecureContext;
  /** Returns the CAs that clients must trust, in PEM. Only a member that issues its own certificate knows them. */
  authorities?(): string;
  /**
   * Whether plaintext connections are fully served. If not, they can use only the operations that need no right, and
   * get an error that says to use TLS for all others.
   */
  readonly allowsPlaintext: boolean;
}

/** The first byte of a TLS handshake (RFC 8446, section 5.1). No HTTP request begins with it. */
const handshakeRecord = 0x16;

/**
 * Lets one port accept both TLS and plaintext, so that a running cluster can switch to TLS and health probes need none.
 * The server's existing `connection` listeners get each connection after its first packet has shown whether it uses
 * TLS.
 */
export class TlsEntrance {
  readonly #tls: ClientTls;
  readonly #protocol: string;
  readonly #connections: Connections;
  readonly #timeoutMs: number;
  readonly #silent = new Set<Socket>();

  /** @param protocol the protocol name to negotiate with ALPN */
  constructor(tls: ClientTls, protocol: 'http/1.1' | 'h2', connections: Connections, timeoutMs: number) {
    this.#tls = tls;
    this.#protocol = protocol;
    this.#connections = connections;
    this.#timeoutMs = timeoutMs;
  }

  watch(server: Server): void {
    const listeners = server.listeners('connection');
    server.removeAllListeners('connection').on('connection', (socket) => {
      this.#accept(socket, (opened) => {
        for (const listener of listeners) listener.call(server, opened);
      });
    });
  }

  /** Destroys the connections that have sent nothing yet, because they would keep the server from closing. */
  close(): void {
    for (const socket of this.#silent) socket.destroy();
  }

  #accept(socket: Socket, serve: (socket: Socket) => void): void {
    const destroy = () => socket.destroy();
    this.#silent.add(socket);
    socket.setTimeout(this.#timeoutMs).on('timeout', destroy).on('end', destroy).on('error', destroy);
    socket.once('close', () => this.#silent.delete(socket));
    socket.once('data', (packet: Buffer) => {
      socket.pause().unshift(packet);
      // The handshake waits in the queue, because it takes a millisecond and thousands of clients can connect at once.
      receiveWhenFree(socket, () => {
        this.#silent.delete(socket);
        if (socket.destroyed) return;
        socket.setTimeout(0).off('timeout', destroy).off('end', destroy);
        if (packet[0] === handshakeRecord) return serve(this.#secured(socket));
        serve(socket);
        socket.resume();
      });
    });
  }

  /** Wraps a socket in TLS. The result can be used at once, and the timeouts of the protocol cover the handshake. */
  #secured(socket: Socket): TLSSocket {
    const options = { isServer: true, secureContext: this.#tls.context(), ALPNProtocols: [this.#protocol] };
    const secured = new TLSSocket(socket, options);
    secured.disableRenegotiation();
    onTlsError(secured, () => secured.destroy());
    this.#connections.replace(socket, secured);
    return secured;
  }
}
