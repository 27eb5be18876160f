import { FairQueue } from './fair-queue.ts';

/** Runs asynchronous tasks one at a time. Waiting clients are served round-robin. */
export class OneAtATime {
  readonly #waiting = new FairQueue<() => void>();
  #isBusy = false;

  async run<T>(client: string | undefined, work: () => Promise<T>): Promise<T> {
    if (this.#isBusy) await new Promise<void>((resolve) => this.#waiting.push(client ?? '', resolve));
    this.#isBusy = true;
    try {
      return await work();
    } finally {
      const next = this.#waiting.shift();
      if (next) next();
      else this.#isBusy = false;
    }
  }
}
