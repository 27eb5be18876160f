import type { Socket } from 'node:net';
import { processBudget } from '../../base/runtime/memory-budget.ts';
import { receiveTurns } from '../receive-turns.ts';
import { clientOf } from './client-address.ts';

/** A client that has not sent a request completely, or not read a response, after this time is cut off. */
const defaultTimeoutMs = 30_000;

/** Long ones get the timeout once more for each part of this size: about 70 kB/s are fast enough. */
const bytesPerTimeout = 2 * 1024 * 1024;

const mostChecksPerTimeout = 10;

/** Of the limit, after it was exceeded. Closing thousands of connections at once would block the event loop. */
const shareAfterClosing = 15 / 16;

/** Memory that one request or response takes while it is being received or sent. */
export class Held {
  readonly #memory: HeldMemory;
  readonly sinceMs = performance.now();
  /** `undefined` when the client is gone. */
  readonly socket: () => Socket | undefined;
  /** Whether it may take any time. */
  readonly isStream: boolean;
  bytes = 0;

  constructor(memory: HeldMemory, socket: () => Socket | undefined, isStream: boolean) {
    this.#memory = memory;
    this.socket = socket;
    this.isStream = isStream;
  }

  grow(bytes: number): void {
    this.#memory.grow(this, bytes);
  }

  /** To be called when it was received or sent, or its client is gone. */
  release(): void {
    this.#memory.release(this);
  }
}

/** Memory whose size changes. Its time begins again after it was 0. */
export class ChangingMemory {
  readonly #memory: HeldMemory;
  readonly #socket: () => Socket | undefined;
  #held: Held | null = null;

  constructor(memory: HeldMemory, socket: () => Socket | undefined) {
    this.#memory = memory;
    this.#socket = socket;
  }

  set(bytes: number): void {
    if (bytes > 0) {
      this.#held ??= this.#memory.hold(0, this.#socket);
      this.#held.grow(bytes - this.#held.bytes);
    } else if (this.#held) {
      this.#held.release();
      this.#held = null;
    }
  }
}

/**
 * Memory for requests that have not arrived completely and for responses that are not read, of all APIs. A client could
 * hold it for as long as it likes, so its connection is closed after a time, or earlier when all of it is too much.
 */
export class HeldMemory {
  readonly #maxBytes: number;
  readonly #timeoutMs: number;
  /** Oldest first. */
  readonly #held = new Set<Held>();
  #bytes = 0;
  #timer: NodeJS.Timeout | null = null;

  constructor(maxBytes: number, timeoutMs = defaultTimeoutMs) {
    this.#maxBytes = maxBytes;
    this.#timeoutMs = timeoutMs;
  }

  get bytes(): number {
    return this.#bytes;
  }

  /** @param isStream whether it may take any time, because its connection has a timeout of its own */
  hold(bytes: number, socket: () => Socket | undefined, isStream = false): Held {
    const held = new Held(this, socket, isStream);
    this.#held.add(held);
    this.#timer ??= setInterval(() => this.#closeOverdue(), this.#timeoutMs / mostChecksPerTimeout).unref();
    this.grow(held, bytes);
    return held;
  }

  grow(held: Held, bytes: number): void {
    if (!this.#held.has(held)) return;
    held.bytes += bytes;
    this.#bytes += bytes;
    if (this.#bytes > this.#maxBytes) this.#makeRoom();
  }

  release(held: Held): void {
    if (this.#held.delete(held)) this.#bytes -= held.bytes;
  }

  bySocket(): ReadonlyMap<Socket | undefined, ConnectionMemory> {
    const nowMs = performance.now();
    const connections = new Map<Socket | undefined, ConnectionMemory>();
    for (const held of this.#held) {
      const socket = held.socket();
      const connection = connections.get(socket) ?? { bytes: 0, weight: 0, all: [] };
      if (connection.all.length === 0) connections.set(socket, connection);
      connection.bytes += held.bytes;
      connection.weight += held.bytes * (nowMs - held.sinceMs);
      connection.all.push(held);
    }
    return connections;
  }

  #closeOverdue(): void {
    const nowMs = performance.now();
    for (const held of this.#held) {
      const ageMs = nowMs - held.sinceMs;
      if (ageMs < this.#timeoutMs) break;
      if (held.isStream || ageMs < this.#timeoutMs * (1 + held.bytes / bytesPerTimeout)) continue;
      const socket = held.socket();
      // Thousands can be overdue at the same time.
      receiveTurns.run(clientOf(socket?.remoteAddress ?? ''), () => socket?.destroy());
      this.release(held);
    }
    if (this.#held.size > 0 || !this.#timer) return;
    clearInterval(this.#timer);
    this.#timer = null;
  }

  /**
   * Closes connections of the client that holds the most, first those that have held the most for the longest time. Otherwise a
   * client with thousands of connections that hold little would end the long responses of all others.
   */
  #makeRoom(): void {
    const clients = memoryOfClients(this.bySocket());
    // More than what is missing: looking through all of them takes milliseconds.
    while (this.#bytes > this.#maxBytes * shareAfterClosing) {
      const greediest = clients.reduce((most, each) => (each.bytes > most.bytes ? each : most));
      const heaviest = greediest.connections.pop();
      if (!heaviest) return;
      greediest.bytes -= heaviest.bytes;
      heaviest.all[0]?.socket()?.destroy();
      for (const held of heaviest.all) this.release(held);
    }
  }
}

interface ConnectionMemory {
  bytes: number;
  /** Bytes times the milliseconds for which they were held. */
  weight: number;
  readonly all: Held[];
}

interface ClientMemory {
  bytes: number;
  /** Heaviest last. */
  readonly connections: ConnectionMemory[];
}

function memoryOfClients(connections: ReadonlyMap<Socket | undefined, ConnectionMemory>): readonly ClientMemory[] {
  const clients = new Map<string, ClientMemory>();
  for (const [socket, connection] of connections) {
    const name = clientOf(socket?.remoteAddress ?? '');
    const client = clients.get(name) ?? { bytes: 0, connections: [] };
    if (client.connections.length === 0) clients.set(name, client);
    client.bytes += connection.bytes;
    client.connections.push(connection);
  }
  for (const client of clients.values()) client.connections.sort((a, b) => a.weight - b.weight);
  return [...clients.values()];
}

/** Of all APIs of this process. */
export const heldMemory = new HeldMemory(processBudget.clients);
