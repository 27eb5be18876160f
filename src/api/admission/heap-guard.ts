import type { Socket } from 'node:net';
import type { Logger } from 'pino';
import { whenHeapIsNearlyFull } from '../../base/runtime/process-heap.ts';
import type { HeldMemory } from './held-memory.ts';

/** Of a connection, and of each open request. It only decides who is first, so it need not be right. */
const bytesEach = 8 * 1024;

/** Connections with heartbeats may hold this many times as much as others. */
const heartbeatsFactor = 8;

/** A client would otherwise fill the heap again before its earlier requests have ended. */
const refuseMs = 5_000;

export interface OpenConnection {
  readonly socket: Socket;
  readonly client: string;
  /** Requests, watches and other streams that are open. */
  readonly requests: number;
  readonly hasHeartbeats: boolean;
}

/** The connections of one client with heartbeats, or its other connections. */
interface Group {
  readonly client: string;
  readonly hasHeartbeats: boolean;
  readonly sockets: Socket[];
  bytes: number;
}

/**
 * The limit that holds when estimates are wrong or missing: the measured heap. When it is nearly full, clients lose their
 * connections. Otherwise the process would end, which closes all of them.
 */
export class HeapGuard {
  readonly #held: HeldMemory;
  readonly #littleBytes: number;
  readonly #ports = new Set<ReadonlyMap<Socket, OpenConnection>>();
  readonly #refused = new Map<string, NodeJS.Timeout>();
  #stopWatching = () => {};

  /** @param littleBytes a client with less is not the one that fills the heap */
  constructor(held: HeldMemory, littleBytes: number) {
    this.#held = held;
    this.#littleBytes = littleBytes;
  }

  /** @returns ends this */
  watch(port: ReadonlyMap<Socket, OpenConnection>, logger: Logger): () => void {
    if (this.#ports.size === 0) this.#stopWatching = whenHeapIsNearlyFull((isUrgent) => this.relieve(isUrgent, logger));
    this.#ports.add(port);
    return () => {
      if (this.#ports.delete(port) && this.#ports.size === 0) this.#stopWatching();
    };
  }

  /** Whether this client has just lost connections because it held much. */
  refuses(client: string): boolean {
    return this.#refused.has(client);
  }

  /** Closes the group that holds the most, unless it is little. @param isUrgent closes all but small groups with heartbeats */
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
      // Also those that are still closing: their memory is not free yet, and the next client must not pay for it.
      group.sockets.push(socket);
      group.bytes += bytesEach * (1 + requests) + (held.get(socket)?.bytes ?? 0);
    }
    return [...groups.values()];
  }
}
