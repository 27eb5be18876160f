import { setImmediate } from 'node:timers';
import { processBacklog } from '../node/backlog.ts';

/** Of Node's ports. The kernel drops further connections, and does not say so. */
const queueLength = 511;

/** A round of the backlog waits for no more: one client can keep the queue from ever being empty. */
const connectionsPerTicket = 64;

/** Holds a ticket for the connections that wait in the kernel. Node accepts one in each turn of the event loop. */
export class AcceptQueue {
  /** Since the queue was last seen empty. */
  #accepted = 0;
  #leave = () => {};

  accepted(): void {
    if (this.#accepted === 0) setImmediate(() => this.#untilEmpty(0));
    if (this.#accepted++ % connectionsPerTicket === 0) {
      this.#leave();
      this.#leave = processBacklog.enter(null);
    }
    if (this.#accepted >= queueLength) processBacklog.dropped();
  }

  /** The queue is empty when a whole turn has accepted nothing. */
  #untilEmpty(acceptedBefore: number): void {
    const accepted = this.#accepted;
    if (accepted > acceptedBefore) {
      setImmediate(() => this.#untilEmpty(accepted));
      return;
    }
    this.#accepted = 0;
    this.#leave();
    this.#leave = () => {};
  }
}
