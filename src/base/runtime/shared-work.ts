/**
 * Does expensive work for many callers, one run at a time. Whoever calls during a run shares the next one, so no result is
 * older than the call.
 */
export class SharedWork<T> {
  readonly #work: () => Promise<T>;
  readonly #pause: () => Promise<void>;
  #current: Promise<unknown> = Promise.resolve();
  #next: Promise<T> | null = null;

  /** @param pause lets the rest of this turn of the event loop happen: calls of one turn share a run */
  constructor(work: () => Promise<T>, pause: () => Promise<void>) {
    this.#work = work;
    this.#pause = pause;
  }

  result(): Promise<T> {
    this.#next ??= this.#runNext();
    return this.#next;
  }

  async #runNext(): Promise<T> {
    await this.#current;
    await this.#pause();
    this.#next = null;
    const result = this.#work();
    this.#current = result.catch(() => {});
    return result;
  }
}
