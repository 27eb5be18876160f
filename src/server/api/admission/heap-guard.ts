import type { Socket } from 'node:net';
import type { Logger } from 'pino';
import { whenHeapIsNearlyFull } from '../../../shared/base/runtime/process-heap.ts';
import type { HeldMemory } from './held-memory.ts';

/** The assumed memory of a connection and of each open request. It only ranks clients, so it need not be exact. */
const bytesEach = 8 * 1024;

/** Connections that carry heartbeats may use this many times as much memory as others before they are closed. */
const heartbeatsFactor = 8;

/**
 * How long a client's requests are refused after the guard has closed its connections. The client would otherwise fill
 * the heap again before its earlier requests have ended.
 */
const refuseMs = 5_000;

export interface OpenConnection {
  readonly socket: Socket;
  readonly client: string;
  /** The number of open requests, watches and other streams on this connection. */
  readonly requests: number;
  readonly hasHeartbeats: boolean;
}

/** Connections that are closed together. Each client has two groups: its connections with heartbeats, and the rest. */
interface Group {
  readonly client: string;
  readonly hasHeartbeats: boolean;
  readonly sockets: Socket[];
  bytes: number;
}

/**
 * Closes connections of clients when the measured heap is nearly full. This is the last defense for the case that the
 * estimates of the budget are wrong. Otherwise the process would run out of memory, and all connections would be lost.
 */
export class HeapGuard {
  readonly #held: HeldMemory;
  readonly #littleBytes: number;
  readonly #ports = new Set<ReadonlyMap<Socket, OpenConnection>>();
  readonly #refused = new Map<string, NodeJS.Timeout>();
  #stopWatching = () => {};

  /** @param littleBytes a client that uses at most this much memory is not blamed for a full heap */
  constructor(held: HeldMemory, littleBytes: number) {
    this.#held = held;
    this.#littleBytes = littleBytes;
  }

  /** Guards the connections of a port. Returns a function that stops guarding them. */
  watch(port: ReadonlyMap<Socket, OpenConnection>, logger: Logger): () => void {
    if (this.#ports.size === 0) this.#stopWatching = whenHeapIsNearlyFull((isUrgent) => this.relieve(isUrgent, logger));
    this.#ports.add(port);
    return () => {
      if (this.#ports.delete(port) && this.#ports.size === 0) this.#stopWatching();
    };
  }

  /** Whether this client recently lost its connections because it used too much memory. */
  refuses(client: string): boolean {
    return this.#refused.has(client);
  }

  /**
   * Closes the group of connections that uses the most memory, unless even that group is small.
   * @param isUrgent closes all groups instead, except small groups that carry heartbeats
   */
  relieve(isUrgent: boolean, logger: Logger): void {
    const groups = this.#groups().sort((a, b) => b.bytes - a.bytes);
    const large = groups.filter((each) => each.bytes > this.#littleBytes * (each.hasHeartbeats ? heartbeatsFactor : 1));
    const closed = isUrgent ? groups.filter((each) => !each.hasHeartbeats || large.includes(each)) : large.slice(0, 1);
    if (closed.length === 0) return;
    const sockets = closed.flatMap((group) => group.sockets);
    logger.error(
      { closed: sockets.length, client: isUrgent ? 'all' : closed[0]?.client },
      'closed connections: the heap is nearly full. Give this member more memory (--max-old-space-size)',
    );
    for (const socket of sockets) socket.destroy();
    for (const { client } of isUrgent ? large : closed) {
      clearTimeout(this.#refused.get(client));
      this.#refused.set(client, setTimeout(() => this.#refused.delete(client), refuseMs).unref());
    }
  }

  #groups(): Group[] {
    const held = this.#held.bySocket();
    const groups = new Map<string, Group>();
    for (const { socket, client, requests, hasHeartbeats } of [...this.#ports].flatMap((port) => [...port.values()])) {
      const key = `${hasHeartbeats} ${client}`;
      const group = groups.get(key) ?? { client, hasHeartbeats, sockets: [], bytes: 0 };
      groups.set(key, group);
      // Sockets that are already closing count too. Their memory is not free yet, and another client must not be blamed
      // for it.
      group.sockets.push(socket);
      group.bytes += bytesEach * (1 + requests) + (held.get(socket)?.bytes ?? 0);
    }
    return [...groups.values()];
  }
}
