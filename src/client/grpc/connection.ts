import type { Client } from '@grpc/grpc-js';
import { AbortableSockets } from './abortable-connections.ts';

/**
 * After this many cancelled calls, the client opens a new connection. A member closes a connection with all of its
 * calls if more than 200 calls a second are cancelled after the first 5,000. The limit here is lower, because the 4,096
 * calls that can be open may still be cancelled on the old connection.
 */
const maxCancelled = 500;
const cancelledPerSecond = 200;

/** An open connection gets this long to close in order, before its socket is destroyed. */
const closingMs = 200;

/** A connection to a member, with the number of its open and cancelled calls. */
export class Connection {
  readonly client: Client;
  readonly #sockets = new AbortableSockets();
  #openCalls = 0;
  /** The number of cancelled calls that exceed `cancelledPerSecond`. */
  #cancelled = 0;
  #cancelledAtMs = 0;
  #whenIdle: (() => void) | null = null;

  constructor(connect: (sockets: AbortableSockets) => Client) {
    this.client = connect(this.#sockets);
  }

  /** Calls that have been sent may still end. */
  close(): void {
    this.client.close();
    this.whenIdle(() => setTimeout(() => this.#sockets.destroy(), closingMs).unref());
  }

  /**
   * All clients of a gateway share a connection. A client that cancels many calls must not end the calls of the others.
   */
  get hasTooManyCancelled(): boolean {
    return this.#cancelled > maxCancelled;
  }

  /** Counts the call until it ends. @returns cancels it */
  follow(call: { cancel(): void; once(event: 'status', listener: () => void): unknown }): () => void {
    let isOpen = true;
    this.#openCalls++;
    call.once('status', () => {
      isOpen = false;
      if (--this.#openCalls === 0) this.#whenIdle?.();
    });
    return () => {
      call.cancel();
      if (isOpen) this.#countCancelled();
      isOpen = false;
    };
  }

  /**
   * Calls `close` when the last call has ended. Closing earlier would end the calls at the next keepalive, because Node
   * sends no PING after GOAWAY.
   */
  whenIdle(close: () => void): void {
    if (this.#openCalls === 0) close();
    else this.#whenIdle = close;
  }

  #countCancelled(): void {
    const nowMs = performance.now();
    const allowed = ((nowMs - this.#cancelledAtMs) / 1_000) * cancelledPerSecond;
    this.#cancelled = Math.max(0, this.#cancelled - allowed) + 1;
    this.#cancelledAtMs = nowMs;
  }
}
