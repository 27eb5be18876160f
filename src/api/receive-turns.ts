import { afterConnections } from '../base/runtime/arriving-connections.ts';
import { processBacklog } from '../base/runtime/backlog.ts';
import { FairQueue } from '../base/runtime/fair-queue.ts';
import { systemClock } from '../base/runtime/system-environment.ts';

/** Time in one turn of the event loop in which what clients sent is processed. */
const turnMs = 5;

const mostWaiting = 1_000;

/**
 * Limits how long the bytes of clients are processed in one turn of the event loop. A request can be as short as 13 bytes,
 * so thousands can arrive at once on each connection. Consensus must not wait for all of them.
 */
export class ReceiveTurns {
  readonly #waiting = new FairQueue<() => void>();
  #waitingCount = 0;
  /** End of the time in this turn; `null` before the first connection of the turn. */
  #untilMs: number | null = null;

  get isOverloaded(): boolean {
    return this.#waitingCount > mostWaiting;
  }

  hasTime(): boolean {
    if (this.#untilMs !== null) return performance.now() < this.#untilMs;
    this.#untilMs = performance.now() + turnMs;
    systemClock.after(0, () => afterConnections(() => this.#nextTurn()));
    return true;
  }

  /** Does this in the current turn if it has time left, or in a later one. */
  run(client: string, work: () => void): void {
    if (this.hasTime()) work();
    else this.wait(client, work);
  }

  /** To be called when there is no time left in this turn. Clients take turns. @param bytes that wait */
  wait(client: string, proceed: () => void, bytes = 0): void {
    this.#waitingCount++;
    const leave = processBacklog.enter(client, bytes);
    this.#waiting.push(client, () => {
      leave();
      proceed();
    });
  }

  #nextTurn(): void {
    this.#untilMs = null;
    this.#proceed();
  }

  #proceed(): void {
    if (this.#waiting.isEmpty || !this.hasTime()) return;
    this.#waitingCount--;
    this.#waiting.shift()?.();
    // So that the time counts in which streams finish their work.
    process.nextTick(() => this.#proceed());
  }
}

/** Of all connections of this process. */
export const receiveTurns = new ReceiveTurns();
