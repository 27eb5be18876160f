/** Sees the connections and requests of a server before the program's listeners do. */

import type { EventEmitter } from 'node:events';
import type { IncomingMessage, Server, ServerResponse } from 'node:http';
import type { Http2ServerRequest, Http2Session } from 'node:http2';
import type { Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import { memoize } from '../../shared/base/memoize.ts';
import { RecentTexts } from '../../shared/base/recent-map.ts';
import { systemFacilities } from '../calls/facilities.ts';
import { FiniteRoutes } from './finite-routes.ts';
import { refuse, takeMark } from './refusal.ts';
import type { NodeServer } from './servers.ts';

const requestEvents = new Set<unknown>(['request', 'checkContinue', 'checkExpectation', 'upgrade', 'connect']);

/** The first request of a new connection may be on its way for this long. */
const firstRequestMs = 1_000;

/** A stream that has sent nothing for this long counts as a feed if an old stream of its URL is silent too. */
const quietMs = 3_000;

/** A server remembers the streams that their callers have left for at least half of this many URLs. */
const maxLeftUrls = 200;

/** An HTTP/2 session is cut with this error code. Otherwise its callers would see their streams end as usual. */
const http2InternalError = 2;

/** An open request. An upgraded connection has no response. */
interface Exchange {
  readonly request: IncomingMessage;
  readonly response: ServerResponse | undefined;
  /** The path and the query as they arrived. A router may change those of the request. */
  readonly url: string;
  readonly arrivedMs: number;
  /** When the response to a GET last wrote something, or else when the request arrived. */
  sentMs: number;
}

/** A stream that has lasted longer than the grace is taken for a live feed, which would not end within it. */
export interface FeedAge {
  readonly graceMs: number;
  /** The beginning of the stop, minus the grace. */
  readonly oldestMs: number;
}

/** Several services can share a server, and so its traffic. */
export const trafficOf = memoize(new WeakMap<NodeServer, Traffic>(), (server) => new Traffic(server as Server));

export class Traffic {
  /** When the latest request arrived, or the latest connection if the server does not speak HTTP. */
  lastArrivalMs = Number.NEGATIVE_INFINITY;
  /** While this is false, responses tell callers to close their connections, so that no request is on its way at the stop. */
  keepsAlive = true;
  readonly #server: Server;
  readonly #isHttp2: boolean;
  readonly #isHttp: boolean;
  readonly #marks: string[] = [];
  /** The open connections, each with the time at which it was accepted. */
  readonly #connections = new Map<Socket, number>();
  readonly #sessions = new Set<Http2Session>();
  /** The key is the connection, or the stream in HTTP/2. */
  readonly #exchanges = new Map<Duplex, Exchange>();
  readonly #finiteRoutes = new FiniteRoutes();
  /** For each URL, the longest time after which a caller has left its GET stream of events. */
  readonly #leftAfterMs = new RecentTexts<number>(maxLeftUrls);

  constructor(server: Server) {
    this.#server = server;
    this.#isHttp2 = 'updateSettings' in server;
    this.#isHttp = this.#isHttp2 || 'closeIdleConnections' in server;
    // A listener could not keep a request from the other listeners. Tracing libraries replace the prototype's `emit`.
    const own = Object.hasOwn(server, 'emit') ? server.emit : undefined;
    server.emit = (event: string, ...facts: unknown[]): boolean =>
      !this.#admits(event, facts) ||
      Reflect.apply(own ?? Object.getPrototypeOf(server).emit, server, [event, ...facts]);
  }

  /** Whether requests for other services are refused. The core API of HTTP/2 has no event for a request. */
  get checksMarks(): boolean {
    return this.#isHttp2 ? this.#server.listenerCount('request') > 0 : this.#isHttp;
  }

  /** Accepts the requests with this mark, until the returned function is called. */
  accept(mark: string): () => void {
    if (this.#marks.length === 0) this.keepsAlive = true;
    this.#marks.push(mark);
    return () => void this.#marks.splice(this.#marks.indexOf(mark), 1);
  }

  #admits(event: string, [subject, reply]: unknown[]): boolean {
    if (this.#isHttp && requestEvents.has(event))
      return this.#admitsRequest(subject as IncomingMessage, reply as ServerResponse | Socket);
    const nowMs = systemFacilities.monotonicMs();
    if (event === 'connection' || event === 'secureConnection') {
      // Other kinds of servers pass their own objects to this event.
      if (subject instanceof process.getBuiltinModule('node:net').Socket) this.#track(subject, nowMs);
      if (!this.#isHttp) this.lastArrivalMs = nowMs;
    } else if (this.#isHttp2 && event === 'session') {
      const session = subject as Http2Session;
      this.#sessions.add(session.once('close', () => this.#sessions.delete(session)));
    } else if (event === 'stream' && !this.checksMarks) this.lastArrivalMs = nowMs;
    return true;
  }

  #track(socket: Socket, acceptedMs: number): void {
    this.#connections.set(socket, acceptedMs);
    socket.once('close', () => {
      this.#connections.delete(socket);
      // A pipelined response that waits in the queue does not learn that its connection has closed.
      this.#exchanges.delete(socket);
    });
  }

  #admitsRequest(request: IncomingMessage, reply: ServerResponse | Socket): boolean {
    const response = 'writeHead' in reply ? reply : undefined;
    const mark = takeMark(request);
    if (mark !== undefined && !this.#marks.includes(mark)) {
      refuse(request, reply, mark);
      return false;
    }
    this.lastArrivalMs = systemFacilities.monotonicMs();
    const isHttp1 = request.httpVersionMajor === 1;
    if (!this.keepsAlive && isHttp1 && response?.headersSent === false) response.setHeader('connection', 'close');
    const channel = isHttp1 ? request.socket : (request as unknown as Http2ServerRequest).stream;
    const arrivedMs = this.lastArrivalMs;
    const exchange: Exchange = { request, response, url: request.url ?? '', arrivedMs, sentMs: arrivedMs };
    if (response && request.method === 'GET') noteWrites(response, exchange);
    this.#exchanges.set(channel, exchange);
    (response ?? channel).once('close', () => {
      if (this.#exchanges.get(channel) === exchange) this.#exchanges.delete(channel);
      this.#noteEnd(exchange);
    });
    return true;
  }

  #noteEnd(exchange: Exchange): void {
    const { request, response, url, arrivedMs, sentMs } = exchange;
    // This spares ordinary responses the search of their headers.
    if (!response || request.method !== 'GET' || (response.writableEnded && sentMs === arrivedMs)) return;
    if (!hasEvents(request, response)) return;
    const lastedMs = systemFacilities.monotonicMs() - arrivedMs;
    if (isFinished(request, response)) this.#finiteRoutes.add(url);
    else this.#leftAfterMs.set(url, Math.max(lastedMs, this.#leftAfterMs.peek(url) ?? 0));
  }

  /** Whether requests are open, and all of them are streams that do not end by themselves. */
  get hasOnlyEndlessStreams(): boolean {
    return this.#exchanges.size > 0 && [...this.#exchanges.values()].every(isEndless);
  }

  hasFinishingStreams(age: FeedAge): boolean {
    return this.#findFinishingStreams(age).size > 0;
  }

  /** Returns the path of a stream for which the stop waits, although its route has never finished one. */
  findPossibleFeed(age: FeedAge): string | undefined {
    return [...this.#findFinishingStreams(age)].find(({ url }) => !this.#finiteRoutes.has(url))?.url.split('?')[0];
  }

  /** A GET stream of events may well have an end, as the response of a language model does, and may pause for a whole grace. */
  #findFinishingStreams({ graceMs, oldestMs }: FeedAge): ReadonlySet<Exchange> {
    const streams = [...this.#exchanges.values()].filter((each) => each.response && isEndless(each));
    const sending = streams.filter(({ sentMs }) => sentMs >= oldestMs);
    // A busy feed always has young subscribers too, so an old stream that still sends decides for its whole URL.
    const old = streams.filter(({ arrivedMs, url }) => arrivedMs < oldestMs && !this.#finiteRoutes.has(url));
    const feeds = new Set(old.filter(({ sentMs }) => sentMs >= oldestMs).map(({ url }) => url));
    // The only subscriber of a quiet feed is often young, because a proxy has ended its earlier stream.
    const resumed = streams.filter(
      ({ url }) => (this.#leftAfterMs.peek(url) ?? 0) > graceMs && !this.#finiteRoutes.has(url),
    );
    const quietFeeds = new Set([...old, ...resumed].map(({ url }) => url));
    const quietSinceMs = systemFacilities.monotonicMs() - quietMs;
    const isFeed = ({ url, sentMs, request }: Exchange): boolean =>
      (sentMs < quietSinceMs ? quietFeeds : feeds).has(url) || isMcpFeed(request);
    return new Set(sending.filter((each) => !isFeed(each)));
  }

  /** Resolves when the requests that are open now have ended, except for endless streams. */
  async openRequestsEnded(): Promise<void> {
    const open = [...this.#exchanges].filter(([, exchange]) => !isEndless(exchange));
    const closed = (each: EventEmitter | undefined) => new Promise((resolve) => each?.once('close', resolve));
    await Promise.all(open.map(([channel, { response }]) => Promise.race([closed(response), closed(channel)])));
  }

  /** Cuts off the upgraded connections, and the streams of events for which `hasFinishingStreams` does not wait. */
  cutOffEndlessStreams(age: FeedAge): void {
    const finishing = this.#findFinishingStreams(age);
    for (const [channel, exchange] of this.#exchanges)
      if (isEndless(exchange) && !finishing.has(exchange)) cutOff(channel, exchange);
  }

  closeIdleConnections(): void {
    if (!this.#isHttp) return;
    this.#server.closeIdleConnections?.();
    for (const session of this.#sessions) session.close();
    // Node.js does not count a connection as idle before its first request.
    const acceptedBeforeMs = systemFacilities.monotonicMs() - firstRequestMs;
    for (const [socket, acceptedMs] of this.#connections)
      if (socket.bytesRead === 0 && acceptedMs < acceptedBeforeMs) socket.destroy();
  }

  cutOffAll(): void {
    for (const [channel, exchange] of this.#exchanges) cutOff(channel, exchange);
    for (const session of this.#sessions) if (!session.destroyed) session.goaway(http2InternalError);
    this.#server.closeAllConnections?.();
    for (const open of [...this.#sessions, ...this.#connections.keys()]) open.destroy();
  }
}

function noteWrites(response: ServerResponse, exchange: Exchange): void {
  // Frameworks replace the prototype of a response after this.
  const own = Object.hasOwn(response, 'write') ? response.write : undefined;
  response.write = (...facts: unknown[]): boolean => {
    exchange.sentMs = systemFacilities.monotonicMs();
    return Reflect.apply(own ?? Object.getPrototypeOf(response).write, response, facts);
  };
}

/** The GET stream of an MCP client has only notifications, unless it resumes the response to an earlier request. */
function isMcpFeed({ headers }: IncomingMessage): boolean {
  return ('mcp-session-id' in headers || 'mcp-protocol-version' in headers) && !('last-event-id' in headers);
}

/** Returns whether a closed response has reached its end before its caller left. */
function isFinished(request: IncomingMessage, response: ServerResponse): boolean {
  // HTTP/2 ends the response of a stream that its caller has cancelled.
  const isCancelled = request.httpVersionMajor > 1 && (request as unknown as Http2ServerRequest).stream.aborted;
  return response.writableEnded && !isCancelled;
}

/** Ends an exchange so that its caller gets an error, and never takes the partial response for a complete one. */
function cutOff(channel: Duplex, { request, response }: Exchange): void {
  // Without an error, HTTP/2 would close the stream with the code NO_ERROR.
  if (request.httpVersionMajor > 1) return void channel.destroy(new Error('The service has stopped.'));
  // The end of the connection is the end of a response without chunks, as a proxy gets it over HTTP/1.0.
  if (response?.headersSent && !response.chunkedEncoding && !response.writableFinished) {
    const tcp = (channel as { _parent?: Socket | null })._parent ?? (channel as Socket);
    if (!tcp.destroyed && tcp.remotePort) tcp.resetAndDestroy();
  }
  channel.destroy();
}

/** An upgraded connection, such as a WebSocket, or a GET stream of events. The stream of a POST is the result of a call. */
function isEndless({ request, response }: Exchange): boolean {
  if (!response) return true;
  return request.method === 'GET' && !response.writableEnded && hasEvents(request, response);
}

function hasEvents(request: IncomingMessage, response: ServerResponse): boolean {
  // `getHeader` does not know the headers that were passed to `writeHead`.
  const sent = /^content-type: *(.*)/im.exec((response as { _header?: string })._header ?? '')?.[1];
  const type = sent ?? response.getHeader('content-type') ?? request.headers.accept;
  return /^text\/event-stream *(;|$)/i.test(String(type));
}
