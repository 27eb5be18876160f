import { hasGlobalDispatcher } from '../calls/dispatchers.ts';
import { Ending } from '../calls/ending.ts';
import { systemFacilities } from '../calls/facilities.ts';
import { AttemptClock } from './attempt-clock.ts';
import { isBrowser, outcomeOfError } from './fetch-requests.ts';
import { ObservingDispatcher } from './observing-dispatcher.ts';
import type { Outcome } from './outcomes.ts';

export type Send = (url: string, init: RequestInit) => Promise<Response>;

/** The caller's signal must also abort the reading of a body, so it stays connected for as long as that body exists. */
const openBodies = new FinalizationRegistry((ending: Ending) => ending.release());

/** An attempt that waits for its response asks this often whether it must move on. */
const askEveryMs = 1_000;

/** One request to one address. Its time limit ends when the headers have arrived, so that it cuts off no stream of events. */
export class FetchAttempt {
  readonly #url: string;
  readonly #init: RequestInit;
  readonly #mustMoveOn: (() => boolean) | undefined;
  #timeout: AbortController | undefined;
  #clock: AttemptClock | undefined;
  #dispatcher: ObservingDispatcher | undefined;
  #cancelAsking: (() => void) | undefined;

  /** @param mustMoveOn if this function returns true, the attempt ends as if its time limit had passed */
  constructor(url: string, init: RequestInit, mustMoveOn?: () => boolean) {
    this.#url = url;
    this.#init = init;
    this.#mustMoveOn = mustMoveOn;
  }

  async send(send: Send, limitMs: number): Promise<Response> {
    const init: RequestInit & { dispatcher?: unknown } = { ...this.#init };
    const isTimed = Number.isFinite(limitMs) || !!init.signal;
    const timeout = Number.isFinite(limitMs) || this.#mustMoveOn ? new AbortController() : undefined;
    const ending = timeout && init.signal && new Ending([init.signal, timeout.signal]);
    if (timeout) init.signal = (ending ?? timeout).signal;
    this.#timeout = timeout;
    if (isTimed) this.#clock = new AttemptClock(limitMs, () => this.#expire(`did not respond within ${limitMs} ms`));
    if (this.#mustMoveOn) this.#askLater(this.#mustMoveOn);
    // Without a time limit and without TLS, the code of an error shows whether the request was sent.
    if (!isBrowser && (isTimed || !this.#url.startsWith('http:')) && (init.dispatcher || hasGlobalDispatcher())) {
      this.#dispatcher = new ObservingDispatcher(init.dispatcher, this.#clock);
      Object.assign(init, { dispatcher: this.#dispatcher });
    }
    let response: Response | undefined;
    try {
      response = await send(this.#url, init);
      return response;
    } finally {
      this.#clock?.stop();
      this.#cancelAsking?.();
      if (ending && response?.body) openBodies.register(response.body, ending);
      else ending?.release();
    }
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
    } else if (!this.#timeout?.signal.aborted) return outcomeOfError(error, this.#url, this.#init, isUnsent);
    return isUnsent ? 'connection' : 'timeout';
  }

  #askLater(mustMoveOn: () => boolean): void {
    this.#cancelAsking = systemFacilities.after(askEveryMs, () => {
      if (mustMoveOn()) this.#expire('does not respond, and the registry has found it unhealthy');
      else this.#askLater(mustMoveOn);
    });
  }

  #expire(reason: string): void {
    this.#timeout?.abort(new DOMException(`${new URL(this.#url).host} ${reason}.`, 'TimeoutError'));
  }
}
