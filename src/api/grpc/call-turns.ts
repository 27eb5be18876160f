import { setImmediate } from 'node:timers';
import { processBacklog } from '../../base/runtime/backlog.ts';
import { FairQueue } from '../../base/runtime/fair-queue.ts';

/** Thousands of calls can arrive in one packet. Consensus must not wait until all of them have begun. */
const callsPerTurn = 200;

/** Time for those that had to wait: the message of each may have arrived, and to decode one can take 7 ms. */
const turnMs = 5;

/** Calls can arrive faster than they begin. Further ones begin at once, in the time for receiving, which slows their clients down. */
const mostWaiting = 2_000;

/**
 * Limits how many calls begin in one turn of the event loop. A call that its client resets while it waits here costs
 * almost nothing (HTTP/2 rapid reset, CVE-2023-44487). It takes no place in a turn, so that the queue stays short.
 */
export class CallTurns {
  readonly #waiting = new FairQueue<() => boolean>();
  #waitingCount = 0;
  #begun = 0;

  /**
   * @param start returns whether the call has begun, or was reset before
   * @param client names the client of a call that has to wait; clients take turns
   */
  begin(start: () => boolean, client: () => string): void {
    if (this.#begun === 0) setImmediate(() => this.#nextTurn());
    if (this.#begun < callsPerTurn || this.#waitingCount >= mostWaiting) {
      this.#begun++;
      start();
      return;
    }
    this.#waitingCount++;
    const name = client();
    const leave = processBacklog.enter(name);
    this.#waiting.push(name, () => {
      leave();
      const hasBegun = start();
      if (!hasBegun) processBacklog.dropped();
      return hasBegun;
    });
  }

  #nextTurn(): void {
    this.#begun = 0;
    if (this.#waiting.isEmpty) return;
    setImmediate(() => this.#nextTurn());
    const untilMs = performance.now() + turnMs;
    while (this.#begun < callsPerTurn && performance.now() < untilMs) {
      const start = this.#waiting.shift();
      if (!start) return;
      this.#waitingCount--;
      if (start()) this.#begun++;
    }
  }
}
