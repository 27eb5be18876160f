import type { ServerResponse } from 'node:http';
import type { Server } from 'node:https';
import type { Socket } from 'node:net';
import type { TLSSocket } from 'node:tls';

/*
 * Members and agents use undocumented parts of Node's sockets and HTTP server only in this file. Node has no public API
 * for any of them. `test/shared/listeners/node-internals.gate.test.ts` checks each one.
 */

export type Emit = (event: string | symbol, ...values: unknown[]) => boolean;

interface HttpSocket extends Socket {
  readonly _paused?: boolean;
  readonly parser?: {
    onIncoming: (request: { upgrade: boolean }) => number;
    readonly incoming?: { readonly complete: boolean } | null;
  } | null;
}

/** This result of `onIncoming` makes the parser ignore the rest of its packet, as before a protocol upgrade. */
const stopParsing = 2;

/**
 * Lets a function see each event of a socket before any listener does, including Node's own listeners.
 * @param intercept receives the original `emit` and returns its replacement, which can delay or drop events
 */
export function interceptEvents(socket: Socket, intercept: (emit: Emit) => Emit): void {
  socket.emit = intercept(socket.emit.bind(socket) as Emit);
}

/**
 * Makes Node's HTTP parser take its input from the socket's `data` events, so that `interceptEvents` can delay the input.
 * By default, the parser reads the socket in native code. Call this after the HTTP server has received the socket.
 */
export function parseFromDataEvents(socket: Socket): void {
  socket.on('data', () => {});
}

/**
 * Whether Node's HTTP server has paused a socket because its client does not read the responses. The server resumes the
 * socket itself, and fails an assertion if it gets input before that.
 */
export function isPausedByHttpServer(socket: HttpSocket): boolean {
  return socket._paused === true;
}

/** Returns whether the next byte of a socket's input belongs to the head of a request. */
export function isBetweenBodies({ parser }: HttpSocket): boolean {
  return parser?.incoming === null || parser?.incoming?.complete === true;
}

/** Makes Node send `Connection: close` with this response, and close the connection after it. */
export function closeConnectionAfter(response: ServerResponse): void {
  response.shouldKeepAlive = false;
}

/** Makes Node's HTTP server ignore all further requests on a socket. */
export function skipFurtherRequests(socket: HttpSocket): void {
  if (!socket.parser) return;
  socket.parser.onIncoming = (request) => {
    // An upgrade would take the socket from the server, which must still send the earlier responses and handle errors.
    request.upgrade = false;
    return stopParsing;
  };
}

/** Listens for the TLS errors of a socket that no `tls.Server` has created. Such a socket does not emit them as `error`. */
export function onTlsError(socket: TLSSocket, listener: () => void): void {
  socket.on('_tlsError', listener);
}

interface SecureServer {
  readonly _sharedCreds?: { readonly context?: { setAllowPartialTrustChain?(): void } };
}

/**
 * Lets a server accept the callers of an intermediate CA in its `ca`, until its context is replaced. The servers of
 * Node.js drop the option `allowPartialTrustChain`. If these internals change, such callers are refused,
 * which `test/agent/certificates.gate.test.ts` notices.
 */
export function trustIntermediates(server: Server): void {
  (server as SecureServer)._sharedCreds?.context?.setAllowPartialTrustChain?.();
}
