/** The manual gives this time to an additional instance before it counts, and to an awaited one before it has failed. */
export const patienceMs = 600_000;

/**
 * Encloses the number of instances that the callers of a service are used to. A greater number becomes usual when it has
 * lasted for ten minutes, or for as long as the service had served before. No day is long enough for the number to fall.
 */
export class UsualNumber {
  least = 0;
  most: number;
  /** The most places that have served side by side, however briefly. */
  peak = 0;
  readonly #first: number;
  #lookMs = 0;
  #servesSinceMs = Infinity;
  /** This maps each number that serves for certain to the latest time at which it is usual. */
  #latestMs: number[] = [];
  /** This maps each number that may seem to serve to the earliest time at which it is usual. */
  #earliestMs: number[] = [];

  /** @param first the number of instances with which the day begins */
  constructor(first: number) {
    this.#first = first;
    this.most = first;
  }

  /** Takes the number of places that serve for certain, and the number of those that may seem to serve. */
  note(nowMs: number, certain: number, possible: number): void {
    const dueOf = (times: readonly number[]) => times.findLastIndex((atMs) => atMs <= nowMs) + 1;
    const resized = (times: readonly number[], length: number, fromMs: number, ageMs: number) =>
      Array.from({ length }, (_, at) => times[at] ?? fromMs + Math.min(patienceMs, ageMs));
    const hasGap = certain === 0;
    this.peak = Math.max(this.peak, certain);
    this.#servesSinceMs = hasGap ? Infinity : Math.min(this.#servesSinceMs, nowMs);
    this.most = Math.max(this.most, dueOf(this.#earliestMs), hasGap ? possible : 0);
    this.#earliestMs = resized(this.#earliestMs, possible, this.#lookMs, this.#lookMs - this.#servesSinceMs);
    this.#latestMs = resized(this.#latestMs, certain, nowMs, nowMs);
    this.most = Math.max(this.most, dueOf(this.#earliestMs));
    this.least = Math.max(this.least, Math.min(certain, this.#first), dueOf(this.#latestMs));
    this.#lookMs = nowMs;
  }
}
