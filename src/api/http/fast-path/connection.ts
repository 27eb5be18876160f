import type { Server } from 'node:http';
import type { Socket } from 'node:net';
import { Readable } from 'node:stream';
import type { Logger } from 'pino';
import { clientOf } from '../../admission/client-address.ts';
import { ChangingMemory, type HeldMemory } from '../../admission/held-memory.ts';
import type { HostCheck } from '../../host-check.ts';
import { requestIdFrom, requestIdHeader } from '../../request-id.ts';
import { turnToBegin } from '../../request-turns.ts';
import { arrivalOn, keepDataEvents } from '../arriving-requests.ts';
import { sendError } from '../error-responses.ts';
import type { Exchanges } from '../exchange.ts';
import type { RestRequest, RouteTable } from '../route.ts';
import { type HotHead, recognize } from './recognize.ts';
import { FastReply } from './reply.ts';

/** Python sends a body in a packet of its own. A slower one is left to Node, which limits the time for a request. */
const bodyWaitMs = 200;

/** Node reads once more from a socket that is paused. */
const bytesPerRead = 64 * 1024;

const emptyLine = Buffer.from('\r\n');

export interface FastPathOptions {
  readonly table: RouteTable;
  readonly exchanges: Exchanges;
  readonly hosts: HostCheck;
  readonly memory: HeldMemory;
  readonly logger: Logger;
}

interface FastPath extends FastPathOptions {
  readonly server: Server;
  readonly connections: Set<FastConnection>;
  /** Gives a connection to the listeners that the server had. */
  readonly attach: (socket: Socket) => void;
}

/**
 * Serves the most frequent requests without the objects of `node:http`, which cost more than the requests themselves. They have
 * the same routes and limits as all others. The listeners that the server has so far get a connection with its first other request.
 */
export function addFastPath(server: Server, options: FastPathOptions): void {
  const listeners = server.listeners('connection');
  const attach = (socket: Socket) => {
    for (const listener of listeners) listener.call(server, socket);
    keepDataEvents(socket);
  };
  const path: FastPath = { ...options, server, connections: new Set(), attach };
  server.removeAllListeners('connection').on('connection', (socket) => new FastConnection(socket, path));
  for (const method of ['closeIdleConnections', 'closeAllConnections'] as const) {
    const closeOthers = server[method].bind(server);
    server[method] = () => {
      for (const each of path.connections) if (each.isIdle || method === 'closeAllConnections') each.socket.destroy();
      closeOthers();
    };
  }
}

/** A request whose body has not arrived. */
interface Incomplete {
  readonly head: HotHead;
  readonly packet: Buffer;
  readonly arrivedMs: number;
  readonly timer: NodeJS.Timeout;
}

/** Serves one request at a time, and only if nothing follows it in its packet. */
class FastConnection {
  readonly socket: Socket;
  readonly #path: FastPath;
  /** Of bytes that wait for their body or for the response to an earlier request. */
  readonly #waiting: ChangingMemory;
  #isUsed = false;
  #incomplete: Incomplete | null = null;
  #current: { readonly request: RestRequest; readonly endpoint: string } | null = null;
  readonly #listeners = Object.entries({
    data: (packet: Buffer) => this.#receive(packet),
    end: () => (this.#incomplete ? this.#reject('HPE_INVALID_EOF_STATE') : this.socket.end()),
    timeout: () => (this.#isUsed ? this.socket.destroy() : this.#reject('ERR_HTTP_REQUEST_TIMEOUT')),
    error: () => this.socket.destroy(),
    close: () => this.#leave(),
  });

  constructor(socket: Socket, path: FastPath) {
    this.socket = socket;
    this.#path = path;
    this.#waiting = new ChangingMemory(path.memory, () => socket);
    path.connections.add(this);
    for (const [event, listener] of this.#listeners) socket.on(event, listener);
    socket.setTimeout(path.server.headersTimeout);
  }

  get isIdle(): boolean {
    return !this.#current && !this.#incomplete;
  }

  #receive(bytes: Buffer): void {
    if (!this.socket.writable) return;
    if (this.#current) {
      this.socket.pause().unshift(bytes);
      this.#waiting.set(bytes.length + bytesPerRead);
      return;
    }
    const earlier = this.#takeIncomplete();
    // Some clients send it after a body (RFC 9112, 2.2). Node would take the connection for a new one whose request is late.
    if (!earlier && this.#isUsed && bytes.equals(emptyLine)) return;
    const packet = earlier ? Buffer.concat([earlier.packet, bytes]) : bytes;
    const head = earlier?.head ?? recognize(packet, this.#path.table);
    const arrivedMs = earlier?.arrivedMs ?? arrivalOn(this.socket);
    if (head && packet.length === head.headBytes + head.bodyBytes) {
      this.#serve(head, packet, arrivedMs).catch((error: unknown) => {
        this.#path.logger.error({ err: error }, 'a response could not be sent');
        this.socket.destroy();
      });
    } else if (head && packet.length === head.headBytes) {
      this.#incomplete = { head, packet, arrivedMs, timer: setTimeout(() => this.#handOver(packet), bodyWaitMs) };
      this.#waiting.set(packet.length);
    } else {
      this.#handOver(packet);
    }
  }

  async #serve(head: HotHead, packet: Buffer, arrivedMs: number): Promise<void> {
    const { socket } = this;
    const { exchanges, hosts, logger } = this.#path;
    const { target, method, url, headers, params, query, headBytes, bodyBytes } = head;
    const id = requestIdFrom(headers[requestIdHeader]);
    const ip = socket.remoteAddress ?? '';
    const reply = new FastReply(socket);
    const exchange = exchanges.begin(socket, id, reply, arrivedMs);
    const request = { method, url, headers, params, query, body: undefined as unknown, ip, id, exchange };
    this.#current = { request, endpoint: target.path };
    // Fastify closes the connection if a body cannot be parsed.
    let isLast = false;
    try {
      hosts.check(request);
      exchanges.admit(target.route, request, headBytes);
      if (bodyBytes > 0) {
        isLast = true;
        request.body = await exchange.parse(packet.subarray(headBytes));
        isLast = false;
      } else {
        await turnToBegin(exchange.kind, clientOf(ip));
      }
      if (!socket.writable) return;
      exchange.work = target.route.handle(request, reply);
      await exchange.work;
    } catch (error) {
      sendError(error, request, reply, logger);
    }
    exchange.work = null;
    const { body } = reply;
    const { compression } = exchanges;
    if (body instanceof Readable) this.#repeat(body, packet);
    else if (!compression.isFor(request, reply, body)) this.#send(reply, body, isLast);
    else this.#send(reply, await compression.compress(request, reply, body), isLast);
  }

  #send(reply: FastReply, body: string | Buffer, isLast: boolean): void {
    const { socket } = this;
    const { server } = this.#path;
    if (!socket.writable) return;
    const keepsAlive = !isLast && server.listening;
    reply.write(body, keepsAlive ? server.keepAliveTimeout : null);
    const sent = (error?: Error | null) => {
      if (error || socket.destroyed) return;
      this.#end(reply.statusCode);
      if (keepsAlive) this.#awaitNext();
      else socket.destroySoon();
    };
    if (socket.writableLength === 0) {
      sent();
    } else {
      this.#current?.request.exchange.holdResponse(body);
      socket.write('', sent);
    }
  }

  #awaitNext(): void {
    // Like Node, a second longer than the client was told.
    if (!this.#isUsed) this.socket.setTimeout(this.#path.server.keepAliveTimeout + 1_000);
    this.#isUsed = true;
    this.#waiting.set(0);
    if (this.socket.isPaused()) this.socket.resume();
  }

  /** Fastify sends very long lists in parts. Only reads have them, so it can repeat the request. */
  #repeat(unsent: Readable, packet: Buffer): void {
    unsent.destroy();
    if (!this.socket.writable) return;
    this.#current?.request.exchange.release(true);
    this.#current = null;
    this.#handOver(packet);
  }

  /** @param unread from the first byte of a request */
  #handOver(unread: Buffer): void {
    const { socket } = this;
    if (socket.destroyed) return;
    this.#leave();
    for (const [event, listener] of this.#listeners) socket.off(event, listener);
    socket.setTimeout(0).pause().unshift(unread);
    this.#path.attach(socket);
    socket.resume();
  }

  /** Responds as to this error of Node's server. */
  #reject(code: string): void {
    if (this.#current) return;
    this.#takeIncomplete();
    this.#path.server.emit('clientError', Object.assign(new Error(code), { code }), this.socket);
  }

  #leave(): void {
    this.#path.connections.delete(this);
    this.#takeIncomplete();
    this.#waiting.set(0);
    this.#end(null);
  }

  #end(status: number | null): void {
    if (this.#current) this.#path.exchanges.end(this.#current.request, this.#current.endpoint, status);
    this.#current = null;
  }

  #takeIncomplete(): Incomplete | null {
    const incomplete = this.#incomplete;
    if (!incomplete) return null;
    clearTimeout(incomplete.timer);
    this.#waiting.set(0);
    this.#incomplete = null;
    return incomplete;
  }
}
