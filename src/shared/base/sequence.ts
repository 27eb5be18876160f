/** Runs asynchronous tasks one after the other, in the order of the calls. A failure does not stop the later tasks. */
export class Sequence {
  #last: Promise<unknown> = Promise.resolve();

  /** Resolves when all tasks that were added so far have ended. It never rejects. */
  get ended(): Promise<unknown> {
    return this.#last;
  }

  run<Result>(task: () => Promise<Result>): Promise<Result> {
    const result = this.#last.then(task);
    this.#last = result.catch(() => {});
    return result;
  }
}
