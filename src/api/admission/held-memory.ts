import type { Socket } from 'node:net';
import { processScheduler } from '../../base/runtime/scheduler.ts';
import { clientOf } from './client-address.ts';

/** A client that does not send the rest of its request, or reads nothing, is cut off after this time. */
export const stuckMs = 30_000;

/** Long requests and responses get the timeout once more for each part of this size: about 70 kB/s are fast enough. */
const bytesPerTimeout = 2 * 1024 * 1024;

const mostChecksPerTimeout = 10;

/** Of the limit, after it was exceeded. Closing thousands of connections at once would block the event loop. */
const shareAfterClosing = 15 / 16;

/** Memory that waits for the client of a socket. */
export class Held {
  readonly #memory: HeldMemory;
  readonly socket: Socket;
  bytes = 0;
  sinceMs = 0;
  /** Whether it may take any time, because its connection has a timeout of its own. */
  isStream = false;

  constructor(memory: HeldMemory, socket: Socket) {
    this.#memory = memory;
    this.socket = socket;
  }

  /** Its time begins again after it was 0. */
  set(bytes: number): void {
    if (bytes > 0 || this.bytes > 0) this.#memory.change(this, this.socket.destroyed ? 0 : bytes);
  }
}

interface ConnectionMemory {
  bytes: number;
  readonly all: Held[];
}

/**
 * Memory for requests that have not arrived completely and for responses that are not read. A client could hold it for as long as
 * it likes, so its connection is closed after a time, or earlier when all of it is too much.
 */
export class HeldMemory {
  readonly #maxBytes: number;
  readonly #timeoutMs: number;
  /** Oldest first. */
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

  /** @returns holds nothing yet */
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
    this.#timer ??= setInterval(() => this.#closeOverdue(), this.#timeoutMs / mostChecksPerTimeout).unref();
    if (this.#bytes > this.#maxBytes) this.#makeRoom();
  }

  /** Oldest first. */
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
      // Thousands can be overdue at the same time.
      processScheduler.run('release', clientOf(socket.remoteAddress), () => socket.destroy());
      held.set(0);
    }
    if (this.#held.size > 0 || !this.#timer) return;
    clearInterval(this.#timer);
    this.#timer = null;
  }

  /**
   * Closes the connections of the client that holds the most, those that have waited longest first. Otherwise a client with
   * thousands of connections that hold little would end the long responses of all others.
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
    // More than what is missing: looking through all of them takes milliseconds.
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
