import type { Logger } from 'pino';

const lookEveryMs = 1_000;

/** A change that lasts for less, such as an election or a start, needs no operator. */
const lastingMs = 5_000;

/** Advice that changes all the time, such as with the error of each connection attempt, is logged after this time. */
const overdueMs = 60_000;

/** Logs the advice for the operator once, whenever it changes, and when it no longer applies. */
export class AdviceLog {
  readonly #advice: () => string | null;
  readonly #logger: Logger;
  #lookAtMs = Number.NEGATIVE_INFINITY;
  #latest: string | null = null;
  #changedAtMs = 0;
  /** `null` while nothing is wrong. */
  #logged: string | null = null;
  /** When the logged advice applied last. */
  #correctAtMs: number | null = null;

  constructor(advice: () => string | null, logger: Logger) {
    this.#advice = advice;
    this.#logger = logger;
  }

  /** Whether the last advice that was logged still applies. */
  get isWarning(): boolean {
    return this.#logged !== null;
  }

  tick(nowMs: number): void {
    if (nowMs < this.#lookAtMs) return;
    this.#lookAtMs = nowMs + lookEveryMs;
    const advice = this.#advice();
    if (advice !== this.#latest) this.#changedAtMs = nowMs;
    this.#latest = advice;
    if (advice === this.#logged) this.#correctAtMs = nowMs;
    this.#correctAtMs ??= nowMs;
    const isDue = nowMs - this.#changedAtMs >= lastingMs || nowMs - this.#correctAtMs >= overdueMs;
    if (advice === this.#logged || !isDue) return;
    if (advice === null) this.#logger.info({ resolved: this.#logged }, 'the problem is resolved');
    else this.#logger.warn(advice);
    this.#logged = advice;
    this.#correctAtMs = nowMs;
  }
}
