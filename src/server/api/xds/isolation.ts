/** What a client's rejection means for the assignments that it was sent. */
export interface Rejection {
  /** The names that shared a response with others. The client may have dropped them unread. */
  readonly dropped: readonly string[];
  /** The name of the rejected assignment, if no other assignment can be the cause. */
  readonly cause: string | undefined;
}

interface Sent {
  readonly nonce: number;
  readonly wasAlone: boolean;
}

/**
 * Keeps a rejected assignment from harming the others. Envoy drops the rest of a response at the first assignment that it
 * rejects, and does not say which one that was. So each name of a rejected response gets a response of its own, until
 * the client accepts that name. A name that was rejected alone is not sent again before it changes, so there is no loop.
 */
export class Isolation {
  /** The last response with each name, until the client has answered that response. The oldest response comes first. */
  readonly #unanswered = new Map<string, Sent>();
  readonly #isolated = new Set<string>();

  /** The names that each need a response of their own. */
  get names(): ReadonlySet<string> {
    return this.#isolated;
  }

  noteResponse(nonce: number, names: readonly string[]): void {
    const sent = { nonce, wasAlone: names.length === 1 };
    for (const name of names) {
      this.#unanswered.delete(name);
      this.#unanswered.set(name, sent);
    }
  }

  accept(nonce: number): void {
    for (const [name] of this.#takeUpTo(nonce)) this.#isolated.delete(name);
  }

  reject(nonce: number): Rejection {
    const answered = this.#takeUpTo(nonce);
    for (const [name] of answered) this.#isolated.add(name);
    const dropped = answered.flatMap(([name, { wasAlone }]) => (wasAlone ? [] : name));
    return { dropped, cause: answered.length === 1 && dropped.length === 0 ? answered[0]?.[0] : undefined };
  }

  forget(name: string): void {
    this.#unanswered.delete(name);
    this.#isolated.delete(name);
  }

  /** Envoy can answer several responses with one request, which has the last nonce and the error of any of them. */
  #takeUpTo(nonce: number): (readonly [string, Sent])[] {
    const answered: (readonly [string, Sent])[] = [];
    for (const [name, sent] of this.#unanswered) {
      const isAnswered = sent.nonce <= nonce;
      if (!isAnswered) break;
      answered.push([name, sent]);
      this.#unanswered.delete(name);
    }
    return answered;
  }
}
