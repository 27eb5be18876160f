/** The same reason is reported at most once in this time, so that nobody can fill the log. */
const reportEveryMs = 60_000;

const maxReasons = 1_000;

export class RepeatedReasons {
  readonly #reportedAtMs = new Map<string, number>();

  /** Whether a reason is to be reported now. */
  isDue(reason: string, nowMs = performance.now()): boolean {
    if (nowMs - (this.#reportedAtMs.get(reason) ?? Number.NEGATIVE_INFINITY) < reportEveryMs) return false;
    if (this.#reportedAtMs.size >= maxReasons) this.#reportedAtMs.clear();
    this.#reportedAtMs.set(reason, nowMs);
    return true;
  }
}
