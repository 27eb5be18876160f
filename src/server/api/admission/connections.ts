import type { Server, Socket } from 'node:net';
import type { Logger } from 'pino';
import { processScheduler } from '../../../shared/base/runtime/scheduler.ts';
import { AcceptQueue } from './accept-queue.ts';
import { clientOf } from './client-address.ts';
import type { HeapGuard, OpenConnection } from './heap-guard.ts';
import { paceEnds } from './socket-queues.ts';

const logEveryMs = 60_000;

/** A client with at most this share of the connection limit never loses a busy connection to a new one. */
const manyOfLimit = 0.05;

interface Connection extends OpenConnection {
  socket: Socket;
  readonly ofClient: ClientConnections;
  requests: number;
  hasHeartbeats: boolean;
}

interface ClientConnections {
  readonly client: string;
  /** The connections without a request, in the order in which they became idle. */
  readonly idle: Set<Connection>;
  readonly busy: Set<Connection>;
}

/**
 * Limits the connections of one port. At the limit, the client with the most connections loses its longest-idle
 * connection, so that one client cannot keep others out.
 */
export class Connections {
  readonly #limit: number;
  readonly #port: string;
  readonly #logger: Logger;
  readonly #guard: HeapGuard;
  readonly #bySocket = new Map<Socket, Connection>();
  readonly #byClient = new Map<string, ClientConnections>();
  readonly #queue = new AcceptQueue(processScheduler.backlog);
  #closed = 0;
  #loggedMs = Number.NEGATIVE_INFINITY;

  constructor(limit: number, port: string, logger: Logger, guard: HeapGuard) {
    this.#guard = guard;
    this.#limit = limit;
    this.#port = port;
    this.#logger = logger;
  }

  watch(server: Server): void {
    server.on('connection', (socket) => this.#accept(socket));
    server.once('listening', () => server.once('close', this.#guard.watch(this.#bySocket, this.#logger)));
  }

  #accept(socket: Socket): void {
    const client = clientOf(socket.remoteAddress);
    this.#queue.accepted(client);
    // A TCP socket without a remote address was reset already. Its request could still be read, but neither the history
    // nor a quota would know the client. Unix sockets never have an address, and are recognized by their missing port.
    if (socket.remoteAddress === undefined && socket.localPort !== undefined) {
      processScheduler.backlog.dropped();
      socket.destroy();
      return;
    }
    paceEnds(socket, client);
    const ofClient = this.#byClient.get(client) ?? { client, idle: new Set(), busy: new Set() };
    const connection: Connection = { socket, client, ofClient, requests: 0, hasHeartbeats: false };
    if (this.#bySocket.size >= this.#limit) {
      const closed = this.#replaceableFor(ofClient) ?? connection;
      if (closed === connection || closed.hasHeartbeats) processScheduler.backlog.dropped();
      this.#log(closed.client);
      this.#forget(closed);
      closed.socket.destroy();
      if (closed === connection) return;
    }
    this.#byClient.set(client, ofClient);
    this.#bySocket.set(socket, connection);
    ofClient.idle.add(connection);
    socket.once('close', () => this.#forget(connection));
  }

  /** Replaces the plain socket of a connection by the TLS socket that wraps it, on which the requests now arrive. */
  replace(socket: Socket, secured: Socket): void {
    const connection = this.#bySocket.get(socket);
    if (!connection) return;
    this.#bySocket.delete(socket);
    this.#bySocket.set(secured, connection);
    connection.socket = secured;
    paceEnds(secured, connection.client);
  }

  /** Returns the client with the most connections. */
  #greediest(): ClientConnections | undefined {
    let greediest: ClientConnections | undefined;
    for (const each of this.#byClient.values()) if (!greediest || countOf(each) > countOf(greediest)) greediest = each;
    return greediest;
  }

  /**
   * Chooses the connection to close for a new one. A busy connection is chosen only if its client has many connections,
   * and more than twice as many as the new client. If busy connections were never closed, a host with a few addresses
   * could keep all others out.
   */
  #replaceableFor(newcomer: ClientConnections): Connection | undefined {
    const greediest = this.#greediest();
    if (!greediest) return undefined;
    const [idle] = greediest.idle;
    if (idle || countOf(greediest) <= Math.max(this.#limit * manyOfLimit, 2 * countOf(newcomer))) return idle;
    const [busy] = greediest.busy;
    return busy;
  }

  /** Marks a connection as busy with one more request. Returns a function to call when the request has ended. */
  begin(socket: Socket): () => void {
    const connection = this.#bySocket.get(socket);
    if (!connection) return () => {};
    const { idle, busy } = connection.ofClient;
    if (connection.requests++ === 0) {
      idle.delete(connection);
      busy.add(connection);
    }
    return () => {
      if (--connection.requests > 0 || !busy.delete(connection)) return;
      idle.add(connection);
    };
  }

  /** Notes that a client with the right to write sends heartbeats on this connection. */
  hasHeartbeats(socket: Socket): void {
    const connection = this.#bySocket.get(socket);
    if (!connection || connection.hasHeartbeats) return;
    connection.hasHeartbeats = true;
    this.#queue.carriedHeartbeat(connection.client);
  }

  #forget(connection: Connection): void {
    const { ofClient, socket } = connection;
    if (!this.#bySocket.delete(socket)) return;
    ofClient.idle.delete(connection);
    ofClient.busy.delete(connection);
    if (countOf(ofClient) === 0) this.#byClient.delete(ofClient.client);
  }

  #log(client: string): void {
    this.#closed++;
    if (performance.now() - this.#loggedMs < logEveryMs) return;
    this.#loggedMs = performance.now();
    this.#logger.warn(
      { port: this.#port, limit: this.#limit, client, closed: this.#closed },
      'closed a connection: too many are open. The limit depends on how many files this process may open (ulimit -n), and on its heap (--max-old-space-size)',
    );
    this.#closed = 0;
  }
}

function countOf({ idle, busy }: ClientConnections): number {
  return idle.size + busy.size;
}
