import type { Server } from 'node:http';
import type { Socket } from 'node:net';
import { Readable } from 'node:stream';
import { andThen, type Eventually } from '../../../../shared/base/eventually.ts';
import { returnBuffer } from '../../../../shared/base/runtime/response-buffers.ts';
import { processScheduler } from '../../../../shared/base/runtime/scheduler.ts';
import { delayEnd, presentMs } from '../../../../shared/listeners/plain-clients.ts';
import { longBytes } from '../../admission/budget.ts';
import { clientOf } from '../../admission/client-address.ts';
import type { Held } from '../../admission/held-memory.ts';
import { receiveLater } from '../../admission/socket-queues.ts';
import type { Pipeline } from '../../pipeline.ts';
import { requestIdFrom, requestIdHeader } from '../../request-id.ts';
import { noteArrival } from '../arriving-requests.ts';
import type { Compression } from '../compression.ts';
import { sendError } from '../error-responses.ts';
import { clientWentAway, HttpArrival, openCall } from '../exchange.ts';
import { parseJsonBody } from '../json-body.ts';
import { protect, type RestRequest, type RouteTable } from '../route.ts';
import { endBurst, inBurst } from './bursts.ts';
import { type HotHead, recognize } from './recognize.ts';
import { FastReply } from './reply.ts';

/**
 * How long the fast path waits for a body, which Python sends in a separate packet. A slower request is passed to
 * Node's server, which has its own timeout for requests.
 */
const bodyWaitMs = 200;

/** Node reads up to this much more from a socket after the socket was paused. */
const bytesPerRead = 64 * 1024;

/** A queued packet up to this size is not counted, because the limit on connections already allows for it. */
const uncountedBytes = 2_048;

const emptyLine = Buffer.from('\r\n');

export interface FastPathOptions {
  readonly table: RouteTable;
  readonly pipeline: Pipeline;
  readonly compression: Compression;
}

interface FastPath extends FastPathOptions {
  readonly server: Server;
  readonly connections: Set<FastConnection>;
  /** The number of connections that the port has accepted. */
  accepted: number;
  /** Passes a connection to the server's original `connection` listeners, so that Node's HTTP parser serves it. */
  readonly attach: (socket: Socket) => void;
}

/**
 * Serves the most frequent requests without the objects of `node:http`, which cost more than the requests themselves.
 * These requests have the same routes and limits as all others. At its first request of another kind, a connection is
 * passed to the server's existing `connection` listeners for good.
 *
 * So each request is parsed by only one of the two parsers, and the fast path never rejects a request. If the parsers
 * read different parts of one request, that would allow request smuggling.
 *
 * The gain justifies the second parser (docs/internals/architecture.md). `ApiOptions.hasFastPath` turns it off.
 */
export function addFastPath(server: Server, options: FastPathOptions): void {
  const listeners = server.listeners('connection');
  const attach = (socket: Socket) => {
    for (const listener of listeners) listener.call(server, socket);
  };
  const path: FastPath = { ...options, server, connections: new Set(), accepted: 0, attach };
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
  readonly packet: Buffer;
  readonly arrivedMs: number;
  readonly timer: NodeJS.Timeout;
}

/** The request that is being served. */
interface Current {
  readonly request: RestRequest;
  readonly reply: FastReply;
  readonly head: HotHead;
  readonly packet: Buffer;
}

/** A connection on the fast path. It serves one request at a time, and only a request that is alone in its packet. */
class FastConnection {
  readonly socket: Socket;
  readonly client: string;
  readonly #path: FastPath;
  /**
   * Counts received bytes that wait in the queue, for the request's body, or for the response to an earlier request.
   */
  readonly #waiting: Held;
  /** The position of this connection among those that the port has accepted. */
  readonly #number: number;
  #isUsed = false;
  /** Whether a packet waits in the scheduler's queue. */
  #isQueued = false;
  #incomplete: Incomplete | null = null;
  #current: Current | null = null;
  #last: HotHead | null = null;
  /** The last headers that passed the check of `Host`. A request with the same headers skips the check. */
  #checkedHeaders: HotHead['headers'] | null = null;
  readonly #listeners = Object.entries({
    data: (packet: Buffer) => this.#receive(packet),
    end: () => this.#receiveEnd(),
    timeout: () => (this.#isUsed ? this.socket.destroy() : this.#reject('ERR_HTTP_REQUEST_TIMEOUT')),
    error: () => this.socket.destroy(),
    close: () => this.#leave(),
  });

  constructor(socket: Socket, path: FastPath) {
    this.socket = socket;
    this.#path = path;
    this.#number = ++path.accepted;
    this.#waiting = path.pipeline.budget.held.of(socket);
    this.client = clientOf(socket.remoteAddress);
    path.connections.add(this);
    for (const [event, listener] of this.#listeners) socket.on(event, listener);
    delayEnd(socket, () => this.#dueUntilMs());
    socket.setTimeout(path.server.headersTimeout);
  }

  #dueUntilMs(): number {
    if (this.#isQueued) return Number.POSITIVE_INFINITY;
    const arrivedMs = this.#current?.request.call.arrival.arrivedMs;
    return arrivedMs === undefined ? 0 : arrivedMs + presentMs.usual;
  }

  get isIdle(): boolean {
    return !this.#current && !this.#isQueued && !this.#incomplete;
  }

  /**
   * A gateway reads the first heartbeat of its two newest connections at once, because it can protect only leases that it knows.
   * Node accepts one connection in each iteration of the event loop, so this hardly makes an iteration longer. Other requests keep their order.
   */
  #skipsQueue(packet: Buffer): boolean {
    const { pipeline, accepted, table } = this.#path;
    if (!pipeline.services.passTokenOn || this.#isUsed || accepted - this.#number >= 2) return false;
    this.#last = recognize(packet, table, this.#last);
    return this.#last?.target.route.endpoint.operation?.lane === 'heartbeat';
  }

  #receive(bytes: Buffer): void {
    if (!this.socket.writable) return;
    if (this.#current || this.#isQueued) {
      this.socket.pause().unshift(bytes);
      this.#waiting.set(bytes.length + bytesPerRead);
      return;
    }
    const earlier = this.#takeIncomplete();
    const packet = earlier ? Buffer.concat([earlier.packet, bytes]) : bytes;
    const arrivedMs = earlier?.arrivedMs ?? performance.now();
    if (processScheduler.isFree('receive') || this.#skipsQueue(packet)) {
      this.#read(packet, arrivedMs);
      return;
    }
    // The socket is not paused meanwhile, because pausing and resuming it takes as long as a lookup.
    this.#isQueued = true;
    if (packet.length > uncountedBytes) this.#waiting.set(packet.length);
    const proceed = () => {
      this.#isQueued = false;
      if (this.socket.writable) this.#read(packet, arrivedMs);
      else processScheduler.backlog.dropped();
      if (!this.#current && this.#path.connections.has(this)) this.socket.resume();
    };
    receiveLater(this.socket, proceed, packet.length);
  }

  /** Handles the end of the input after any queued packet, because a process can send its deregistration and exit. */
  #receiveEnd(): void {
    endBurst();
    if (this.#isQueued) receiveLater(this.socket, () => this.#receiveEnd());
    else if (this.#incomplete) this.#reject('HPE_INVALID_EOF_STATE');
    else this.socket.end();
  }

  #read(packet: Buffer, arrivedMs: number): void {
    // Some clients send an empty line after a body (RFC 9112, 2.2). It is ignored here, because Node would treat the
    // connection as new and time out waiting for its request.
    if (this.#isUsed && packet.length === emptyLine.length && packet.equals(emptyLine)) return;
    const head = recognize(packet, this.#path.table, this.#last);
    this.#last = head;
    if (head && packet.length === head.headBytes + head.bodyBytes) {
      this.#orGiveUp(() => this.#serve(head, packet, arrivedMs));
    } else if (head && packet.length === head.headBytes) {
      this.#incomplete = { packet, arrivedMs, timer: setTimeout(() => this.#handOver(packet, arrivedMs), bodyWaitMs) };
      this.#waiting.set(packet.length);
    } else {
      this.#handOver(packet, arrivedMs);
    }
  }

  #serve(head: HotHead, packet: Buffer, arrivedMs: number): void {
    const { pipeline } = this.#path;
    const { target, method, url, headers, params, query, headBytes, bodyBytes } = head;
    const id = requestIdFrom(headers[requestIdHeader]);
    const reply = new FastReply();
    const call = openCall(pipeline, new HttpArrival(this, headers, id, arrivedMs, headBytes), reply);
    const request = { method, url, headers, params, query, body: undefined as unknown, call };
    const current = { request, reply, head, packet };
    this.#current = current;
    const respond = () => this.#respond(current);
    const fail = (thrown: unknown) => void this.#respondWithError(current, thrown);
    try {
      const { hosts } = pipeline.services.access;
      if (headers !== this.#checkedHeaders) hosts.check(request);
      this.#checkedHeaders = headers;
      protect(target.route, request, reply, hosts);
      call.admit(target.route.endpoint.operation, undefined, params);
    } catch (thrown) {
      fail(thrown);
      return;
    }
    const work = () => {
      const body = bodyBytes > 0 ? packet.subarray(headBytes) : undefined;
      request.body = body && !target.route.hasRawBody ? parseJsonBody(body) : body;
      return andThen(target.route.handle(request, reply), respond);
    };
    call.begin(work, fail, bodyBytes);
  }

  #respond(current: Current): Eventually<void> {
    const { request, reply } = current;
    const { body } = reply;
    const { compression } = this.#path;
    if (body instanceof Readable) return this.#repeat(current, body);
    if (!compression.isFor(request, reply, body)) return this.#send(current, body);
    return compression.compress(request, reply, body).then((compressed) => this.#send(current, compressed));
  }

  async #respondWithError(current: Current, thrown: unknown): Promise<void> {
    const { call } = current.request;
    try {
      (current.head.target.route.sendError ?? sendError)(call.explain(thrown), call.arrival.requestId, current.reply);
      await this.#respond(current);
    } catch (error) {
      this.#giveUp(error);
    }
  }

  #orGiveUp(work: () => void): void {
    try {
      work();
    } catch (error) {
      this.#giveUp(error);
    }
  }

  /** Logs an error from outside a route and closes the connection, so that the error does not crash the process. */
  #giveUp(error: unknown): void {
    this.#path.pipeline.services.logger.error({ err: error }, 'a response could not be sent');
    this.socket.destroy();
  }

  #send(current: Current, body: string | Buffer): void {
    // A long response is written at once, because the budget counts it until it is written.
    if (body.length >= longBytes) this.#write(current, body);
    else inBurst(() => this.#orGiveUp(() => this.#write(current, body)));
  }

  #write({ request, reply }: Current, body: string | Buffer): void {
    const { socket } = this;
    const { server } = this.#path;
    if (!socket.writable) return;
    const keepsAlive = server.listening;
    reply.write(socket, body, keepsAlive ? server.keepAliveTimeout : null);
    const sent = (error?: Error | null) => {
      if (error || socket.destroyed) return;
      if (typeof body !== 'string') returnBuffer(body);
      this.#end(reply.statusCode);
      if (keepsAlive) this.#awaitNext();
      else socket.destroySoon();
    };
    if (socket.writableLength === 0) {
      sent();
    } else {
      request.call.setWaitingResponse(body.length);
      socket.write('', sent);
    }
  }

  #awaitNext(): void {
    // Like Node, the fast path keeps an idle connection one second longer than its `Keep-Alive` header says.
    if (!this.#isUsed) this.socket.setTimeout(this.#path.server.keepAliveTimeout + 1_000);
    this.#isUsed = true;
    this.#waiting.set(0);
    if (this.socket.isPaused()) this.socket.resume();
  }

  /**
   * Passes a request to Fastify to run again, because only Fastify can stream a very long list. Repeating the request
   * is safe, because only reads return such lists.
   */
  #repeat({ request: { call }, packet }: Current, unsent: Readable): void {
    unsent.destroy();
    if (!this.socket.writable) return;
    call.close();
    this.#current = null;
    this.#handOver(packet, performance.now());
  }

  /**
   * Passes this connection to Node's HTTP server for good.
   * @param unread the input that was not served, from the first byte of a request
   */
  #handOver(unread: Buffer, arrivedMs: number): void {
    const { socket } = this;
    // `unshift` cannot put bytes back into a stream that has ended.
    if (socket.destroyed || socket.readableEnded) return void socket.destroy();
    this.#leave();
    this.#path.pipeline.services.metrics?.handedOver();
    for (const [event, listener] of this.#listeners) socket.off(event, listener);
    socket.setTimeout(0).pause().unshift(unread);
    noteArrival(socket, arrivedMs);
    this.#path.attach(socket);
    socket.resume();
  }

  /** Rejects the request in the same way as if Node's HTTP server had reported the error `code`. */
  #reject(code: string): void {
    if (this.#current || this.#isQueued) return;
    this.#takeIncomplete();
    this.#path.server.emit('clientError', Object.assign(new Error(code), { code }), this.socket);
  }

  #leave(): void {
    this.#path.connections.delete(this);
    this.#takeIncomplete();
    this.#waiting.set(0);
    this.#end(clientWentAway);
  }

  #end(status: number): void {
    if (!this.#current) return;
    const { request, head } = this.#current;
    request.call.close({ endpoint: head.target.path, method: head.method, status });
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
