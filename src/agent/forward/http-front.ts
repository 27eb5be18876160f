import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { createServer, type IncomingMessage, type Server, type ServerOptions, type ServerResponse } from 'node:http';
import { Server as SecureServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { type Duplex, duplexPair, pipeline } from 'node:stream';
import { agentNamePrefix, remoteCallerMark } from '../../shared/listeners/agent-protocol.ts';
import { HostCheck } from '../../shared/listeners/host-check.ts';
import { type IncomingRequest, isLocalRequest } from '../../shared/listeners/local-request.ts';
import { closeConnectionAfter, trustIntermediates } from '../../shared/listeners/node-internals.ts';
import { servePlainClients } from '../../shared/listeners/plain-clients.ts';
import {
  headTooLongMessage,
  isHeadTooLong,
  maxHeadBytes,
  maxPlainHeadBytes,
} from '../../shared/listeners/request-head.ts';
import { RegistryError } from '../../shared/replicated/errors.ts';
import type { AgentLog } from '../agent-log.ts';
import type { AgentTls } from '../config/agent-config.ts';
import { checkCaller, headersToPassOn, tokenIn } from './callers.ts';
import type { HostRequest } from './forwarder.ts';
import { type AgentLimits, largeBytes } from './limits.ts';
import type { Reply } from './member-connection.ts';
import { kindOf, type RequestKind } from './request-kinds.ts';
import { connectionsOfHost } from './this-host.ts';

export interface HttpFrontOptions {
  serve(request: HostRequest): Promise<Reply>;
  /** The host names, in lower case, that callers may use besides `localhost` and IP addresses. */
  readonly allowedHosts: readonly string[];
  /** Whether a caller with this address is served. By default, every caller is. */
  readonly admits?: (address: string) => boolean;
  readonly limits: AgentLimits;
  readonly log: AgentLog;
}

/** This is longer than clients keep an idle connection, as at a member. */
const keepAliveMs = 65_000;

/** When the agent stops, requests that do not block get this long to finish. */
const closeGraceMs = 1_000;

/** A body of this size is accepted even while the agent holds too many bytes, because it can be a heartbeat. */
const shortBodyBytes = 4 * 1024;

const neverAborted = new AbortController().signal;

/** The statuses of the agent's own errors, in Manifest's API and in Consul's. */
const statuses: Partial<Record<RegistryError['code'], readonly [own: number, consul: number]>> = {
  invalid_parameter: [400, 400],
  validation_error: [400, 400],
  forbidden: [403, 403],
  payload_too_large: [413, 413],
  rate_limit_exceeded: [429, 429],
  service_unavailable: [503, 500],
  outcome_unknown: [504, 500],
};

/** The agent's HTTP and HTTPS ports. It checks callers and limits, and leaves the requests that pass to `serve`. */
export class HttpFront {
  readonly #options: HttpFrontOptions;
  readonly #servers: Server[] = [];
  /** The agent's name in `Via`, by which it recognizes a request that has come back to it. */
  readonly #name = `${agentNamePrefix}${randomUUID().slice(0, 8)}`;
  readonly #localScope = { includes: connectionsOfHost(), allowsAgents: true };
  readonly #open = { requests: new Set<ServerResponse>(), blockingQueries: new Set<ServerResponse>() };
  /** This includes connections in their handshake, which a server does not close itself. */
  readonly #secureSockets = new Set<Duplex>();
  /** How many callers are reading each large body. */
  readonly #readers = new Map<Buffer, number>();
  #callersCa: string | undefined;
  #heldBytes = 0;
  #writes = 0;
  #writeBytes = 0;

  constructor(options: HttpFrontOptions) {
    this.#options = options;
  }

  /** @returns the port */
  async listen(host: string, port: number, ipv6Only = false, tls?: AgentTls | null): Promise<number> {
    const { allowedHosts, limits, log, admits } = this.#options;
    const hosts = new HostCheck(allowedHosts);
    const times = { requestTimeout: limits.receiveMs, headersTimeout: limits.receiveMs, keepAliveTimeout: keepAliveMs };
    const settings = { ...times, maxHeaderSize: maxHeadBytes };
    const server: Server = tls ? this.#secureServer(settings, tls) : createServer(settings);
    server.on('request', (request, response) => void this.#serve(hosts, request, response));
    server.on('connection', (socket) => {
      if (admits && !admits(socket.remoteAddress ?? '')) socket.destroy();
    });
    servePlainClients(server, tls ? 'secureConnection' : 'connection');
    server.maxConnections = limits.connections;
    hosts.watch(server);
    this.#servers.push(server);
    await once(server.listen({ port, host, ipv6Only }), 'listening');
    server.on('error', (err) => log.warn({ err }, 'cannot accept a connection'));
    return (server.address() as AddressInfo).port;
  }

  #secureServer(settings: ServerOptions, tls: AgentTls): SecureServer {
    this.#callersCa = tls.ca;
    const handshake = { requestCert: tls.ca !== undefined, handshakeTimeout: this.#options.limits.receiveMs };
    const server = new SecureServer({ ...settings, ...tls, ...handshake });
    if (tls.ca) trustIntermediates(server);
    return server.on('connection', (socket: Duplex) => {
      this.#secureSockets.add(socket.once('close', () => this.#secureSockets.delete(socket)));
    });
  }

  /** Open connections stay, unless their callers were admitted under other CAs or without a certificate. */
  replaceTls(tls: AgentTls): void {
    for (const server of this.#servers) {
      if (!(server instanceof SecureServer)) continue;
      server.setSecureContext(tls);
      if (tls.ca) trustIntermediates(server);
      // Node.js reads this property for each connection, and has no method that sets it.
      Object.assign(server, { requestCert: tls.ca !== undefined });
    }
    if (tls.ca && tls.ca !== this.#callersCa) for (const socket of this.#secureSockets) socket.destroy();
    this.#callersCa = tls.ca;
  }

  /** Opens a connection inside the process, which needs neither a port nor a certificate. */
  connect(): Duplex {
    const [near, far] = duplexPair();
    near.once('close', () => far.destroy());
    far.once('close', () => near.destroy());
    Object.assign(far, { remoteAddress: '127.0.0.1' });
    const hosts = new HostCheck([]);
    const server = createServer({ maxHeaderSize: maxHeadBytes });
    server.on('request', (request, response) => void this.#serve(hosts, request, response)).emit('connection', far);
    return near;
  }

  async #serve(hosts: HostCheck, request: IncomingMessage, response: ServerResponse): Promise<void> {
    if (isHeadTooLong(request)) return refuseLongHead(response);
    const { method = 'GET', url: target = '', socket } = request;
    const kind = kindOf(method, target);
    const open = this.#open[kind.lane === 'blocking' ? 'blockingQueries' : 'requests'];
    const gone = new AbortController();
    let held = 0;
    let isOver = false;
    let release = () => {};
    const hold = (bytes: number) => {
      if (isOver) return;
      held += bytes;
      this.#heldBytes += bytes;
    };
    const end = () => {
      hold(-held);
      if (!isOver) release();
      isOver = true;
      open.delete(response);
      socket.off('close', end);
      if (!response.writableFinished) gone.abort(new Error('the caller has gone'));
    };
    // A pipelined response that still waits in the queue gets no event when its connection closes.
    socket.setMaxListeners(0).once('close', end);
    response.once('close', end);
    try {
      const isFromOwnPage = checkCaller(hosts, request, kind);
      const isLocal = isLocalRequest(asIncoming(request), this.#localScope);
      const via = this.#viaOf(request, isLocal);
      this.#requireRoom(kind);
      open.add(response);
      // A long filter is kept as it was sent, decoded, and in the key of the remembered response.
      if (target.length > maxPlainHeadBytes) hold(3 * target.length);
      const body = await this.#bodyOf(request, hold);
      const { 'content-length': _, ...passed } = headersToPassOn(request.headers);
      const [headers, token] = [{ ...passed, via }, tokenIn(request.headers, kind)];
      // A write goes on without its caller, because a program can send its deregistration and exit.
      const signal = kind.isRead || kind.lane === 'blocking' ? gone.signal : neverAborted;
      const reply = await this.#holding({ method, target, kind, headers, body, token, isLocal, isFromOwnPage, signal });
      if (!isOver && !reply.rest && reply.body.length > largeBytes) release = this.#holdLarge(reply.body);
      else hold(reply.body.length);
      send(response, reply, isOver);
    } catch (error) {
      if (!request.complete) response.setHeader('connection', 'close');
      if (response.headersSent) response.destroy();
      else if (!isOver) send(response, this.#replyTo(error, kind), false);
    }
  }

  /** The callers of one remembered answer share its body, so it counts once. @returns a function that releases it */
  #holdLarge(body: Buffer): () => void {
    const readers = this.#readers.get(body) ?? 0;
    if (readers === 0) {
      if (this.#isHeavy) throw this.#tooHeavy();
      this.#heldBytes += body.length;
    }
    this.#readers.set(body, readers + 1);
    return () => {
      const others = (this.#readers.get(body) ?? 1) - 1;
      if (others > 0) return void this.#readers.set(body, others);
      this.#readers.delete(body);
      this.#heldBytes -= body.length;
    };
  }

  /** A write keeps its place and its bytes until it has ended, so that callers gain nothing by disconnecting. */
  async #holding(request: HostRequest): Promise<Reply> {
    const [{ isRead }, { body }] = [request.kind, request];
    this.#writes += Number(!isRead);
    this.#writeBytes += body.length;
    try {
      return await this.#options.serve(request);
    } finally {
      this.#writes -= Number(!isRead);
      this.#writeBytes -= body.length;
    }
  }

  #viaOf({ url, headers }: IncomingMessage, isLocal: boolean): string {
    if (!url?.startsWith('/')) {
      throw new RegistryError(
        'invalid_parameter',
        'The host agent is no general proxy. Send a path, and no whole URL.',
      );
    }
    if (headers.via?.includes(this.#name)) {
      const message =
        'The request has come back to this agent. Set MANIFEST_URL of the agent to the members themselves.';
      throw new RegistryError('invalid_parameter', message);
    }
    return [headers.via ?? [], `1.1 ${this.#name}${isLocal ? '' : ` ${remoteCallerMark}`}`].flat().join(', ');
  }

  #requireRoom({ lane }: RequestKind): void {
    const { limits } = this.#options;
    const { requests, blockingQueries } = this.#open;
    // Renewals have a reserve, so that a flood from one program does not end the sessions and leases of the others.
    const share = lane === 'renewal' ? 1.25 : 1;
    if (lane === 'blocking') {
      if (blockingQueries.size >= limits.blockingQueries) throw full(`${limits.blockingQueries} blocking queries`);
    } else if (Math.max(requests.size, this.#writes) >= limits.requests * share)
      throw full(`${limits.requests} requests`);
    if (lane !== 'renewal' && this.#isHeavy) throw this.#tooHeavy();
  }

  get #isHeavy(): boolean {
    return Math.max(this.#heldBytes, this.#writeBytes) > this.#options.limits.heldBytes;
  }

  #tooHeavy(): RegistryError {
    return full(`${this.#options.limits.heldBytes} bytes of requests and unread responses`);
  }

  #bodyOf(request: IncomingMessage, hold: (bytes: number) => void): Promise<Buffer> {
    const { bodyBytes } = this.#options.limits;
    const tooLarge = () =>
      new RegistryError('payload_too_large', `The body has more than ${bodyBytes} bytes. Send less in one request.`);
    return new Promise((resolve, reject) => {
      if (Number(request.headers['content-length']) > bodyBytes) return reject(tooLarge());
      // The chunks are copied, because a chunk of one byte would take hundreds of bytes as an object.
      let body = Buffer.alloc(0);
      let bytes = 0;
      const add = (chunk: Buffer) => {
        const needed = bytes + chunk.length;
        if (needed > bodyBytes || (needed > shortBodyBytes && this.#isHeavy)) {
          request.off('data', add);
          return reject(needed > bodyBytes ? tooLarge() : this.#tooHeavy());
        }
        if (needed > body.length) {
          const size = Math.min(bodyBytes, Math.max(needed, 2 * body.length));
          hold(size - body.length);
          body = Buffer.concat([body], size);
        }
        bytes += chunk.copy(body, bytes);
      };
      request.on('data', add).once('end', () => resolve(body.subarray(0, bytes)));
      request.on('error', () => reject(new RegistryError('invalid_parameter', 'The request is incomplete.')));
    });
  }

  #replyTo(thrown: unknown, { isConsul }: RequestKind): Reply {
    const isExpected = thrown instanceof RegistryError;
    if (!isExpected) this.#options.log.error({ err: thrown }, 'a request failed with an unexpected error');
    const { code, message, field, retryable } = isExpected
      ? thrown
      : new RegistryError('internal_error', 'Unexpected error in the host agent. See its log.');
    const status = statuses[code]?.[Number(isConsul)] ?? 500;
    const json = JSON.stringify({ error: code, message, field, request_id: randomUUID(), retryable });
    const headers = {
      'content-type': isConsul ? 'text/plain; charset=utf-8' : 'application/json; charset=utf-8',
      'x-content-type-options': 'nosniff',
      ...((status === 429 || status === 503) && { 'retry-after': '1' }),
    };
    return { status, headers, body: Buffer.from(isConsul ? message : json) };
  }

  async close(): Promise<void> {
    const closed = this.#servers.map((server) => new Promise((done) => server.close(done)));
    for (const response of this.#open.blockingQueries) response.destroy();
    for (const response of this.#open.requests) closeConnectionAfter(response);
    const timer = setTimeout(() => {
      for (const server of this.#servers) server.closeAllConnections();
      for (const socket of this.#secureSockets) socket.destroy();
    }, closeGraceMs);
    await Promise.all(closed);
    clearTimeout(timer);
  }
}

function asIncoming({ socket, headers }: IncomingMessage): IncomingRequest {
  return { socket, header: (name) => headers[name]?.toString(), headerNames: () => Object.keys(headers) };
}

function refuseLongHead(response: ServerResponse): void {
  response.writeHead(431, { 'content-type': 'text/plain; charset=utf-8', connection: 'close' }).end(headTooLongMessage);
}

function full(what: string): RegistryError {
  const message = `The host agent has ${what} in progress, which is its limit. Retry in a moment, and look for a program on this host that floods the agent.`;
  return new RegistryError('rate_limit_exceeded', message);
}

function send(response: ServerResponse, { status, headers, body, rest }: Reply, isGone: boolean): void {
  if (isGone) return void rest?.destroy();
  response.statusCode = status;
  for (const [name, value] of Object.entries(headersToPassOn(headers))) response.setHeader(name, value ?? '');
  if (!rest) return void response.end(body);
  response.flushHeaders();
  if (body.length > 0) response.write(body);
  // If the member fails, the caller's connection breaks. The client of a watch then resumes after its last event.
  pipeline(rest, response, () => {});
}
