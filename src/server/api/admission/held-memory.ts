import type { Socket } from 'node:net';
import { processScheduler } from '../../../shared/base/runtime/scheduler.ts';
import { clientOf } from './client-address.ts';

/** A client that does not send the rest of its request, or reads nothing, is disconnected after this time. */
export const stuckMs = 30_000;

/**
 * A long request or response gets one more timeout period for each such amount of bytes. So a client needs a speed of
 * about 70 kB/s.
 */
const bytesPerTimeout = 2 * 1024 * 1024;

const maxChecksPerTimeout = 10;

/**
 * When the limit is exceeded, connections are closed until the memory is down to this share of the limit. The share is
 * high, because closing thousands of connections at once would block the event loop.
 */
const shareAfterClosing = 15 / 16;

/** An amount of memory that stays in use until the client of a socket sends or reads more. */
export class Held {
  readonly #memory: HeldMemory;
  readonly socket: Socket;
  bytes = 0;
  sinceMs = 0;
  /** Whether this memory is exempt from the timeout, because its stream has a timeout of its own. */
  isStream = false;

  constructor(memory: HeldMemory, socket: Socket) {
    this.#memory = memory;
    this.socket = socket;
  }

  /** Sets the amount. The timeout starts again whenever the amount rises from 0. */
  set(bytes: number): void {
    if (bytes > 0 || this.bytes > 0) this.#memory.change(this, this.socket.destroyed ? 0 : bytes);
  }
}

interface ConnectionMemory {
  bytes: number;
  readonly all: Held[];
}

/**
 * Limits the memory of incomplete requests and unread responses. A client could keep that memory in use for as long as
 * it likes, so its connection is closed after a timeout, or earlier if the total exceeds the limit.
 */
export class HeldMemory {
  readonly #maxBytes: number;
  readonly #timeoutMs: number;
  /** All amounts above 0, oldest first. */
  readonly #held = new Set<Held>();
  #bytes = 0;
  #timer: NodeJS.Timeout | null = null;

  constructor(maxBytes: number, timeoutMs = stuckMs) {
    this.#maxBytes = maxBytes;
    this.#timeoutMs = timeoutMs;
  }

  get bytes(): number {
    return this.#bytes;
  }

  /** Creates a counter for memory of this socket. The counter starts at 0. */
  of(socket: Socket): Held {
    return new Held(this, socket);
  }

  change(held: Held, bytes: number): void {
    if (held.bytes === 0) held.sinceMs = performance.now();
    this.#bytes += bytes - held.bytes;
    held.bytes = bytes;
    if (bytes === 0) {
      this.#held.delete(held);
      return;
    }
    this.#held.add(held);
    this.#timer ??= setInterval(() => this.#closeOverdue(), this.#timeoutMs / maxChecksPerTimeout).unref();
    if (this.#bytes > this.#maxBytes) this.#makeRoom();
  }

  /** Sums the memory for each socket. The socket that has waited longest comes first. */
  bySocket(): ReadonlyMap<Socket, ConnectionMemory> {
    const connections = new Map<Socket, ConnectionMemory>();
    for (const held of this.#held) {
      const connection = connections.get(held.socket) ?? { bytes: 0, all: [] };
      connections.set(held.socket, connection);
      connection.bytes += held.bytes;
      connection.all.push(held);
    }
    return connections;
  }

  #closeOverdue(): void {
    const nowMs = performance.now();
    for (const held of this.#held) {
      const { socket, sinceMs, isStream, bytes } = held;
      if (nowMs - sinceMs < this.#timeoutMs) break;
      if (isStream || nowMs - sinceMs < this.#timeoutMs * (1 + bytes / bytesPerTimeout)) continue;
      // The scheduler spreads the closing over several iterations, because thousands of sockets can be overdue at once.
      processScheduler.run('release', clientOf(socket.remoteAddress), () => socket.destroy());
      held.set(0);
    }
    if (this.#held.size > 0 || !this.#timer) return;
    clearInterval(this.#timer);
    this.#timer = null;
  }

  /**
   * Closes connections of the client that uses the most memory, oldest first. The choice is by client, because
   * otherwise a client with thousands of small connections would cause the long responses of all others to be closed.
   */
  #makeRoom(): void {
    const byClient = new Map<string, { bytes: number; readonly connections: [Socket, ConnectionMemory][] }>();
    for (const [socket, connection] of [...this.bySocket()].reverse()) {
      const name = clientOf(socket.remoteAddress);
      const client = byClient.get(name) ?? { bytes: 0, connections: [] };
      byClient.set(name, client);
      client.bytes += connection.bytes;
      client.connections.push([socket, connection]);
    }
    const clients = [...byClient.values()];
    // The loop frees more than the excess, so that the scan above, which takes milliseconds, is not repeated at once.
    while (this.#bytes > this.#maxBytes * shareAfterClosing) {
      const greediest = clients.reduce((most, each) => (each.bytes > most.bytes ? each : most));
      const [socket, connection] = greediest.connections.pop() ?? [];
      if (!socket || !connection) return;
      greediest.bytes -= connection.bytes;
      socket.destroy();
      for (const held of connection.all) held.set(0);
    }
  }
}
