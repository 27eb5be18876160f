import { onAbort } from '../../client/calls/ending.ts';

/** Lets a limited number of requests run at once. The others wait in the order of their arrival. */
export class RequestLane {
  #free: number;
  readonly #waiting = new Set<() => void>();

  constructor(size: number) {
    this.#free = size;
  }

  /** @throws the reason of the signal if it is aborted during the wait */
  async run<T>(signal: AbortSignal, work: () => Promise<T>): Promise<T> {
    signal.throwIfAborted();
    if (this.#free > 0) this.#free--;
    else await this.#waitForPlace(signal);
    try {
      return await work();
    } finally {
      const [next] = this.#waiting;
      if (next) next();
      else this.#free++;
    }
  }

  #waitForPlace(signal: AbortSignal): Promise<void> {
    return new Promise((resolve, reject) => {
      const begin = () => {
        this.#waiting.delete(begin);
        stopListening();
        resolve();
      };
      this.#waiting.add(begin);
      const stopListening = onAbort(signal, () => {
        this.#waiting.delete(begin);
        reject(signal.reason);
      });
    });
  }
}
