/**
 * Runs expensive work for many callers, one run at a time. All callers that arrive during a run share the next run, so
 * no result is older than its call.
 */
export class SharedWork<T> {
  readonly #work: () => Promise<T>;
  readonly #pause: () => Promise<void>;
  #current: Promise<unknown> = Promise.resolve();
  #next: Promise<T> | null = null;

  /** @param pause resolves at the end of this iteration of the event loop, so that all calls of one iteration share a run */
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
