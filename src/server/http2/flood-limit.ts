import { ConnectionError, errorCode } from './errors.ts';

/** A token bucket for frames that cost the server more than their sender, or that no client needs often. */
export class FloodLimit {
  readonly #what: string;
  readonly #burst: number;
  readonly #perSecond: number;
  readonly #nowMs: () => number;
  #left: number;
  #sinceMs: number;

  constructor(what: string, burst: number, perSecond: number, nowMs: () => number) {
    this.#what = what;
    this.#burst = burst;
    this.#perSecond = perSecond;
    this.#nowMs = nowMs;
    this.#left = burst;
    this.#sinceMs = nowMs();
  }

  /** @throws ConnectionError if the client has exceeded the limit */
  take(cost = 1): void {
    this.#left -= cost;
    if (this.#left >= 0) return;
    const nowMs = this.#nowMs();
    this.#left = Math.min(this.#burst, this.#left + ((nowMs - this.#sinceMs) / 1_000) * this.#perSecond);
    this.#sinceMs = nowMs;
    if (this.#left < 0) throw new ConnectionError(errorCode.enhanceYourCalm, `too many ${this.#what}`);
  }
}
