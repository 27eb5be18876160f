import type { Clock } from '../../shared/base/clock.ts';
import { acceptedConnections } from '../../shared/base/runtime/arriving-connections.ts';
import { FairQueue } from '../../shared/base/runtime/fair-queue.ts';
import type { Scheduler } from '../../shared/base/runtime/scheduler.ts';
import type { ServedOptions } from '../../shared/model/service.ts';
import type { HeartbeatTarget } from '../../shared/replicated/records.ts';

/** Node accepts one connection in each iteration of the event loop. While connections wait, one call leaves in this many iterations. */
const iterationsPerCall = 32;

/** While no input waits, this many calls leave in each iteration of the event loop. */
const callsPerIteration = 8;

type Load = Pick<Scheduler, 'hasTime' | 'hasWaiting'>;

/**
 * Lets a gateway that is behind read the waiting heartbeats before it forwards those that it has read.
 *
 * `LeaseGuard` protects only the leases that it knows, and forwarding a heartbeat costs several times as much as reading it.
 * A gateway that forwarded each heartbeat at once would read the last ones only after their leases have expired.
 */
export class PostponedHeartbeats {
  readonly #scheduler: Load;
  readonly #clock: Pick<Clock, 'monotonicMs' | 'after'>;
  /** The calls that have not left yet. Their requests keep their places in the API's budget, which limits the memory. */
  readonly #unsent = new Map<string, Promise<unknown>>();
  readonly #waiting = new FairQueue<() => void>();
  #sinceMs = 0;
  #iterations = 0;
  #accepted = 0;

  constructor(scheduler: Load, clock: Pick<Clock, 'monotonicMs' | 'after'>) {
    this.#scheduler = scheduler;
    this.#clock = clock;
  }

  /**
   * The time since which the gateway has been behind, or `undefined` if it keeps up. The `Backlog` cannot tell, because it ignores
   * the queue of a client whose leases it does not know yet.
   */
  get behindSinceMs(): number | undefined {
    if (!this.#waiting.isEmpty) return this.#sinceMs;
    return this.#scheduler.hasWaiting('receive') || !this.#scheduler.hasTime() ? this.#clock.monotonicMs() : undefined;
  }

  /**
   * Calls `send` in a later iteration of the event loop. A client that repeats its request meanwhile shares that call, so the calls
   * do not pile up. No request gets the result of a call that left before the request arrived.
   * @param request a single heartbeat and a batch of one heartbeat have different results, and share no call
   */
  forward<Result>(
    request: HeartbeatTarget | readonly HeartbeatTarget[],
    { client = '', authToken }: ServedOptions,
    send: () => Promise<Result>,
  ): Promise<Result> {
    if (this.#waiting.isEmpty) {
      this.#sinceMs = this.#clock.monotonicMs();
      this.#clock.after(0, this.#iterate);
    }
    const key = JSON.stringify([client, authToken, request]);
    const result =
      this.#unsent.get(key) ??
      new Promise<void>((resolve) => this.#waiting.push(client, resolve)).then(() => {
        this.#unsent.delete(key);
        return send();
      });
    this.#unsent.set(key, result);
    return result as Promise<Result>;
  }

  readonly #iterate = (): void => {
    for (let calls = this.#callsOfIteration(); calls > 0; calls--) this.#waiting.shift()?.();
    if (!this.#waiting.isEmpty) this.#clock.after(0, this.#iterate);
  };

  /** Calls never stop altogether, because one client can keep input waiting for ever. */
  #callsOfIteration(): number {
    const acceptedBefore = this.#accepted;
    this.#accepted = acceptedConnections();
    if (this.#accepted > acceptedBefore) return ++this.#iterations % iterationsPerCall === 0 ? 1 : 0;
    return this.#scheduler.hasWaiting('receive') ? 1 : callsPerIteration;
  }
}
