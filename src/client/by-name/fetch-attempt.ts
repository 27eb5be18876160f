import { Ending } from '../calls/ending.ts';
import { AttemptClock } from './attempt-clock.ts';
import { isBrowser, outcomeOfError } from './fetch-requests.ts';
import { ObservingDispatcher } from './observing-dispatcher.ts';
import type { Outcome } from './outcomes.ts';

export type Send = (url: string, init: RequestInit) => Promise<Response>;

/** The caller's signal must also abort the reading of a body, so it stays connected for as long as that body exists. */
const openBodies = new FinalizationRegistry((ending: Ending) => ending.release());

/** One request to one address. Its time limit ends when the headers have arrived, so that it cuts off no stream of events. */
export class FetchAttempt {
  readonly #url: string;
  readonly #init: RequestInit;
  #clock: AttemptClock | undefined;
  #dispatcher: ObservingDispatcher | undefined;
  #hasExpired = false;

  constructor(url: string, init: RequestInit) {
    this.#url = url;
    this.#init = init;
  }

  send(send: Send, limitMs: number): Promise<Response> {
    // Without a time limit and without TLS, the code of an error shows whether the request was sent.
    const isPlain = limitMs === Number.POSITIVE_INFINITY && !this.#init.signal && this.#url.startsWith('http:');
    return isPlain ? send(this.#url, this.#init) : this.#sendObserved(send, limitMs);
  }

  /**
   * Returns the outcome of an attempt that has thrown.
   * @param isFirst whether the attempt had all the time that the caller's signal allows
   */
  outcomeOf(error: unknown, isFirst: boolean): Outcome {
    const isUnsent = this.#dispatcher?.withdraw() ?? false;
    const { signal } = this.#init;
    if (signal?.aborted) {
      if (signal.reason?.name !== 'TimeoutError' || this.#clock?.hasStalled || (isUnsent && !isFirst))
        return 'cancelled';
    } else if (!this.#hasExpired) return outcomeOfError(error, this.#url, this.#init, isUnsent);
    return isUnsent ? 'connection' : 'timeout';
  }

  async #sendObserved(send: Send, limitMs: number): Promise<Response> {
    const init: RequestInit & { dispatcher?: unknown } = { ...this.#init };
    const timeout = Number.isFinite(limitMs) ? new AbortController() : undefined;
    const ending = timeout && init.signal && new Ending([init.signal, timeout.signal]);
    if (timeout) init.signal = (ending ?? timeout).signal;
    if (init.signal)
      this.#clock = new AttemptClock(limitMs, () => {
        this.#hasExpired = true;
        const message = `${new URL(this.#url).host} did not respond within ${limitMs} ms.`;
        timeout?.abort(new DOMException(message, 'TimeoutError'));
      });
    if (!isBrowser) {
      this.#dispatcher = new ObservingDispatcher(init.dispatcher, this.#clock);
      Object.assign(init, { dispatcher: this.#dispatcher });
    }
    let response: Response | undefined;
    try {
      response = await send(this.#url, init);
      return response;
    } finally {
      this.#clock?.stop();
      if (ending && response?.body) openBodies.register(response.body, ending);
      else ending?.release();
    }
  }
}
