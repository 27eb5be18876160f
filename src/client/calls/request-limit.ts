import { Ending, onAbort } from './ending.ts';
import type { Facilities } from './facilities.ts';

/** Lets a number of requests run at the same time. The others wait, and start in order. */
export class RequestLimit {
  readonly #facilities: Facilities;
  readonly #waiting = new Set<() => void>();
  #free: number;

  constructor(count: number, facilities: Facilities) {
    this.#free = count;
    this.#facilities = facilities;
  }

  /**
   * Call `leave` after the request, unless this returns false.
   * @returns false if `stop` is aborted or `limitMs` have passed before the request may start
   */
  async enter(limitMs: number, stop: AbortSignal): Promise<boolean> {
    if (this.#free > 0) {
      this.#free--;
      return true;
    }
    const ending = new Ending([stop], limitMs, this.#facilities);
    const mayStart = await new Promise<boolean>((resolve) => {
      const start = () => resolve(true);
      this.#waiting.add(start);
      onAbort(ending.signal, () => {
        if (this.#waiting.delete(start)) resolve(false);
      });
    });
    ending.release();
    return mayStart;
  }

  leave(): void {
    const [start] = this.#waiting;
    if (!start) {
      this.#free++;
      return;
    }
    this.#waiting.delete(start);
    start();
  }
}
