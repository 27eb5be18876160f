import type { Clock } from '../clock.ts';
import { pace, type Sliced } from '../slices.ts';
import { afterConnections } from './arriving-connections.ts';
import { FairQueue } from './fair-queue.ts';

/** For whom work is done. */
export interface Requester {
  /** Clients take turns. Work without a client is the member's own, which counts as one more client. */
  readonly client?: string | undefined;
  /** Called before each further slice. @throws Error when nobody waits for the result any more */
  readonly check?: (() => void) | undefined;
}

interface Waiting {
  readonly requester: Requester;
  readonly resolve: () => void;
  readonly reject: (reason: unknown) => void;
}

/**
 * Does long work in slices, one slice in each turn of the event loop: however much work there is, sockets and timers wait
 * for one slice. Clients take turns, so that the long work of one does not delay the others.
 */
export class Turns {
  readonly #clock: Clock;
  readonly #waiting = new FairQueue<Waiting>();
  #end: Promise<void> | null = null;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Resolves in a turn in which no other slice is done. @throws Error that `requester.check` throws */
  next(requester: Requester = {}): Promise<void> {
    return new Promise((resolve, reject) => {
      const isFirst = this.#waiting.isEmpty;
      this.#waiting.push(requester.client ?? '', { requester, resolve, reject });
      if (isFirst) this.#begin();
    });
  }

  #begin(): void {
    this.#clock.after(0, () => afterConnections(() => this.#resumeNext()));
  }

  #resumeNext(): void {
    for (let next = this.#waiting.shift(); next; next = this.#waiting.shift()) if (wasResumed(next)) break;
    if (!this.#waiting.isEmpty) this.#begin();
  }

  /**
   * Resolves at the end of this turn of the loop, for all who ask in it.
   *
   * Requests that arrive together and go on together cost a third less than if each is answered before the next is read:
   * what a step needs is still in the processor's caches.
   */
  end(): Promise<void> {
    this.#end ??= new Promise((resolve) => {
      this.#clock.after(0, () => {
        this.#end = null;
        resolve();
      });
    });
    return this.#end;
  }

  /** The first slice is done at once: what the work takes from its surroundings is of this moment. */
  async inSlices<T>(work: Sliced<T>, requester?: Requester): Promise<T> {
    let step = pace.slice(work, this.#clock, true);
    for (; !step.done; step = pace.slice(work, this.#clock)) await this.next(requester);
    return step.value;
  }
}

/** @returns false when the work ended instead, which takes no time */
function wasResumed({ requester, resolve, reject }: Waiting): boolean {
  try {
    requester.check?.();
  } catch (error) {
    reject(error);
    return false;
  }
  resolve();
  return true;
}
