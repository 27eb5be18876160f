import { FairQueue } from './fair-queue.ts';

/** Does one piece of work after another. Clients take turns. */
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
