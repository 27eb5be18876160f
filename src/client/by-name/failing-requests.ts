const maxRequests = 100;

/** Stands for an instance once a request has failed at two of them. */
const everywhere = Symbol('everywhere');

/** Recognises a bad URL. Its errors would raise the rate of all instances, and so hide a broken one. */
export class FailingRequests {
  /** Where each request has got an error since it last worked, with the oldest request first. */
  readonly #failingAt = new Map<string, object | typeof everywhere>();

  /**
   * @param request the method, the path and the query
   * @returns whether the request fails at several instances, so that its error says nothing about one of them
   */
  note(instance: object, request: string, isError: boolean): boolean {
    if (!isError) {
      if (this.#failingAt.size > 0) this.#failingAt.delete(request);
      return false;
    }
    const isCommon = (this.#failingAt.get(request) ?? instance) !== instance;
    this.#failingAt.delete(request);
    this.#failingAt.set(request, isCommon ? everywhere : instance);
    const [oldest = ''] = this.#failingAt.keys();
    if (this.#failingAt.size > maxRequests) this.#failingAt.delete(oldest);
    return isCommon;
  }
}
