import { setImmediate } from 'node:timers';
import type { Backlog } from '../../../shared/base/runtime/backlog.ts';

/** The length of the kernel's accept queue for Node's servers. The kernel silently drops further connections. */
const queueLength = 511;

/**
 * A connection that waits in a full accept queue, or behind other connections of its own client, is accepted within
 * this many rounds of the `Backlog`.
 */
const rounds = 8;

/**
 * Keeps a `Backlog` ticket while connections wait in the kernel's accept queue, so that leases age slowly while
 * heartbeats may be stuck there. Node accepts one connection in each iteration of the event loop.
 *
 * The kernel's queue is not fair, and one client can keep it from ever being empty. So the ticket is returned when a
 * client has used its share of connections, unless heartbeats of other clients wait behind that client.
 */
export class AcceptQueue {
  readonly #backlog: Backlog;
  #leave: (() => void) | null = null;
  /** How many connections of each client were accepted since the ticket was taken. */
  readonly #byClient = new Map<string, number>();
  #ofTicket = 0;
  /**
   * These two count the connections since the queue was last empty: all of them, and those within their client's share.
   */
  #accepted = 0;
  #withinShare = 0;
  /** The last client that exceeded its share. */
  #greedy: string | null = null;
  /** Heartbeats of other clients may still be in the queue until `#accepted` reaches this number. */
  #othersUntil = 0;

  constructor(backlog: Backlog) {
    this.#backlog = backlog;
  }

  accepted(client: string): void {
    if (this.#accepted++ === 0) setImmediate(() => this.#untilEmpty(0));
    const count = (this.#byClient.get(client) ?? 0) + 1;
    this.#byClient.set(client, count);
    const isExcess = count > 1 + this.#backlog.leasesOf(client) / rounds;
    if (isExcess) this.#greedy = client;
    else if (++this.#withinShare >= queueLength) this.#backlog.dropped();
    if (++this.#ofTicket > queueLength / rounds || (isExcess && this.#accepted > this.#othersUntil)) this.#giveBack();
    this.#leave ??= this.#backlog.enter(null);
  }

  /** Notes that the first heartbeat has arrived on a connection of this client. */
  carriedHeartbeat(client: string): void {
    if (this.#accepted > 0 && client !== this.#greedy) this.#othersUntil = this.#accepted + queueLength;
  }

  /**
   * Checks once per iteration of the event loop whether the queue is empty, which it is when a whole iteration accepted nothing.
   */
  #untilEmpty(acceptedBefore: number): void {
    const accepted = this.#accepted;
    if (accepted > acceptedBefore) {
      setImmediate(() => this.#untilEmpty(accepted));
      return;
    }
    this.#giveBack();
    this.#accepted = 0;
    this.#withinShare = 0;
    this.#othersUntil = 0;
  }

  #giveBack(): void {
    this.#leave?.();
    this.#leave = null;
    this.#byClient.clear();
    this.#ofTicket = 0;
  }
}
