import type { Logger } from 'pino';

const lookEveryMs = 1_000;

/**
 * Advice is logged when it has lasted for this long. A shorter problem, such as an election or a start, needs no
 * operator.
 */
const lastingMs = 5_000;

/**
 * Advice whose text keeps changing, for example with the error of each connection attempt, is logged after this time
 * anyway.
 */
const overdueMs = 60_000;

/** Logs the advice for the operator when it appears, when it changes, and when it no longer applies. */
export class AdviceLog {
  readonly #advice: () => string | null;
  readonly #logger: Logger;
  #lookAtMs = Number.NEGATIVE_INFINITY;
  #latest: string | null = null;
  #changedAtMs = 0;
  /** The advice that was logged last; `null` while nothing is wrong. */
  #logged: string | null = null;
  /** The last time at which the logged advice was still the current advice. */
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
