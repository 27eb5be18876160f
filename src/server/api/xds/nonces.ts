import type { XdsResourceType } from '../metrics/api-metrics.ts';

/**
 * Numbers the responses of one stream. Each request names the nonce of the last response of its type that the client has
 * read, and that nonce is stale if a newer response is under way.
 *
 * The protocol forbids a response to a request with a stale nonce. Such a request still changes the client's names,
 * because a client that drops a name and asks for it again needs the resource again. Only the responses of that type
 * wait, until the client has answered the newest one.
 */
export class Nonces {
  #last = 0;
  readonly #lastSent = new Map<XdsResourceType, number>();
  readonly #lastAnswered = new Map<XdsResourceType, number>();
  readonly #lastRejected = new Map<XdsResourceType, number>();
  readonly #paused = new Set<XdsResourceType>();

  /** Returns the nonce for a new response. */
  issue(type: XdsResourceType): number {
    this.#lastSent.set(type, ++this.#last);
    return this.#last;
  }

  /** Notes the nonce of a request, and returns whether the previous request of this type had the same nonce. */
  noteAnswer(type: XdsResourceType, nonce: number): boolean {
    const isRepeated = this.#lastAnswered.get(type) === nonce;
    this.#lastAnswered.set(type, nonce);
    if (!this.#isStale(type)) this.#paused.delete(type);
    return isRepeated;
  }

  /** Returns whether the rejection is new. Node's client repeats its error in later requests. */
  noteRejection(type: XdsResourceType, nonce: number): boolean {
    const isNew = !Object.is(this.#lastRejected.get(type), nonce);
    this.#lastRejected.set(type, nonce);
    return isNew;
  }

  /** Call this if the last request needs a response. A mere acknowledgement must not delay the next change. */
  pauseIfStale(type: XdsResourceType): void {
    if (this.#isStale(type)) this.#paused.add(type);
  }

  isPaused(type: XdsResourceType): boolean {
    return this.#paused.has(type);
  }

  /** A request without a nonce, which counts as 0, refers to no response. */
  #isStale(type: XdsResourceType): boolean {
    const answered = this.#lastAnswered.get(type) ?? 0;
    return answered > 0 && answered < (this.#lastSent.get(type) ?? 0);
  }
}
