import type { Socket } from 'node:net';
import { Readable } from 'node:stream';
import { processBacklog } from '../../base/runtime/backlog.ts';
import { RegistryError } from '../../model/errors.ts';
import { adminGuard, type WriteGuard, writeGuard } from '../access.ts';
import { memoryOfBody } from '../admission/body-memory.ts';
import type { Account, AdmissionGate, RequestKind } from '../admission/budget.ts';
import { clientOf } from '../admission/client-address.ts';
import type { Connections } from '../admission/connections.ts';
import { type Held, type HeldMemory, heldMemory } from '../admission/held-memory.ts';
import type { ApiOptions } from '../api-options.ts';
import type { HostCheck } from '../host-check.ts';
import type { ResponseRoom } from '../long-responses.ts';
import { requestIdHeader } from '../request-id.ts';
import { turnToBegin } from '../request-turns.ts';
import { Compression } from './compression.ts';
import { parseJsonBody } from './json-body.ts';
import type { RestReply, RestRequest, Route } from './route.ts';

/** Nginx's status for a client that disconnected before the response. */
const clientWentAway = 499;

/** What a request holds until it is over. */
export class Exchange {
  readonly socket: Socket;
  /** When its headers were read. */
  readonly arrivedMs: number;
  kind: RequestKind | null = null;
  account: Account | null = null;
  /** Continues if the client disconnects. */
  work: Promise<unknown> | null = null;
  /** While it arrives. */
  body: Held | null = null;
  /** For building the response. */
  room: ResponseRoom | null = null;
  /** Until the client has read it. */
  #response: Held | null = null;
  readonly #memory: HeldMemory;
  readonly #leaveConnection: () => void;

  constructor(socket: Socket, arrivedMs: number, memory: HeldMemory, connections: Connections) {
    this.socket = socket;
    this.arrivedMs = arrivedMs;
    this.#memory = memory;
    this.#leaveConnection = connections.begin(socket);
  }

  /** Waits for its turn: bodies can arrive faster than they are parsed. */
  async parse(body: Buffer): Promise<unknown> {
    const { socket } = this;
    const waiting = this.#memory.hold(body.length, () => socket);
    await turnToBegin(this.kind, clientOf(socket.remoteAddress ?? ''), body.length);
    waiting.release();
    if (socket.destroyed && this.kind === 'heartbeat') processBacklog.dropped();
    if (socket.destroyed) throw new RegistryError('service_unavailable', 'The connection is closed.');
    const parsed = parseJsonBody(body);
    this.account?.keep(memoryOfBody(parsed));
    return parsed;
  }

  /** Counts the memory of a response until the client has read it. */
  holdResponse(body: unknown): void {
    const { socket, room } = this;
    // From now on, it depends on the client how long it takes memory. That must not delay the responses to others.
    room?.release();
    const isStream = body instanceof Readable;
    const length = typeof body === 'string' || Buffer.isBuffer(body) ? body.length : 0;
    const bytes = isStream ? (room?.bytes ?? 0) : length;
    // Otherwise the response was closed before, and nothing would release it.
    if (!socket.destroyed) this.#response = this.#memory.hold(bytes, () => socket, isStream);
  }

  /** Its place becomes free when the work for it is done. */
  release(isSent: boolean): void {
    const { account, work } = this;
    this.#leaveConnection();
    this.body?.release();
    this.#response?.release();
    if (!isSent) account?.abandon();
    const end = () => {
      // A response is built also if its client is gone. Without its room, any number would be built at once.
      this.room?.release();
      account?.close();
    };
    if (work) work.then(end, end);
    else end();
  }
}

/** The steps around the route of every REST request, whether Fastify or the fast path serves it. */
export class Exchanges {
  readonly compression = new Compression();
  readonly #options: ApiOptions;
  readonly #gate: AdmissionGate;
  readonly #connections: Connections;
  readonly #hosts: HostCheck;
  readonly #checkWrite: WriteGuard;

  constructor(options: ApiOptions, gate: AdmissionGate, connections: Connections, hosts: HostCheck) {
    this.#options = options;
    this.#gate = gate;
    this.#connections = connections;
    this.#hosts = hosts;
    this.#checkWrite = writeGuard(options.authToken, options.heartbeatRejected);
  }

  /** Gives the response the id of the request, the revision and the leader. Reads replace these by those of their result. */
  begin(socket: Socket, requestId: string, reply: RestReply, arrivedMs: number): Exchange {
    const position = this.#options.registry.position?.();
    reply.header(requestIdHeader, requestId).header('x-manifest-index', position?.revision ?? 0);
    if (position?.leader) reply.header('x-manifest-leader', position.leader);
    return new Exchange(socket, arrivedMs, this.#options.heldMemory ?? heldMemory, this.#connections);
  }

  /** Checks the token, and takes a place among the requests in progress. @throws RegistryError */
  admit({ operation, admission }: Route, request: RestRequest, headBytes: number): void {
    const { exchange, headers, ip } = request;
    const client = clientOf(ip);
    if (operation.admin) {
      const { clusterSecrets = null, listensOnOneAddress } = this.#options.operations ?? {};
      const ownAddress = listensOnOneAddress ? exchange.socket.localAddress : undefined;
      if (clusterSecrets === null) this.#hosts.refuseForeign(headers);
      adminGuard(clusterSecrets, this.#checkWrite)(headers.authorization, ip, ownAddress);
    } else if (operation.method !== 'GET') {
      this.#checkWrite(headers.authorization, admission === 'heartbeat' ? client : undefined);
    }
    exchange.kind = typeof admission === 'function' ? admission(request) : admission;
    exchange.account = this.#gate.enter(exchange.kind, client, headBytes);
  }

  /** Counts and logs the request. @param sent the status; `null` if the client disconnected before it had the response */
  end({ exchange, method, id }: RestRequest, endpoint: string, sent: number | null): void {
    const { metrics, logger, passTokenOn } = this.#options;
    exchange.release(sent !== null);
    const durationMs = performance.now() - exchange.arrivedMs;
    const status = sent ?? clientWentAway;
    // A gateway learns only from the member's response whether the client may write.
    if (exchange.kind === 'heartbeat' && (!passTokenOn || status < 400))
      this.#connections.hasHeartbeats(exchange.socket);
    metrics?.httpServed(endpoint, method, status, durationMs / 1_000);
    if (!logger.isLevelEnabled('debug')) return;
    logger.debug({ requestId: id, method, endpoint, status, durationMs: Math.round(durationMs) }, 'answered');
  }
}
