import { setImmediate } from 'node:timers';
import type { Backlog } from '../../base/runtime/backlog.ts';

/** Of Node's ports. The kernel drops further connections, and does not say so. */
const queueLength = 511;

/** A connection that has waited in a full queue, or behind those of its own client, is accepted within so many rounds. */
const rounds = 8;

/**
 * Holds a ticket for the connections that wait in the kernel. Node accepts one in each turn of the event loop.
 *
 * Clients do not take turns here, and one can keep the queue from ever being empty. So the ticket is given back when a client
 * has had its share, unless the heartbeats of others wait behind it.
 */
export class AcceptQueue {
  readonly #backlog: Backlog;
  #leave: (() => void) | null = null;
  /** Connections since the ticket was taken. */
  readonly #byClient = new Map<string, number>();
  #ofTicket = 0;
  /** Since the queue was last seen empty: all connections, and those within the share of their client. */
  #accepted = 0;
  #withinShare = 0;
  /** The last client that exceeded its share. */
  #greedy: string | null = null;
  /** Until so many are accepted, heartbeats of other clients may wait. */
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

  /** The first heartbeat has arrived on a connection. */
  carriedHeartbeat(client: string): void {
    if (this.#accepted > 0 && client !== this.#greedy) this.#othersUntil = this.#accepted + queueLength;
  }

  /** The queue is empty when a whole turn has accepted nothing. */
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
