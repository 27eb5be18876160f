import { isSilentFor, vouchedMsOf } from '../../shared/replicated/drains/proof.ts';
import type { LifeSign } from './observers.ts';

/** Measures for how long an observer has surely watched an instance. A time counts only when a sign of life follows it. */
export class ObservedTime {
  totalMs = 0;
  /** The observed time since the observer's latest silence. It is infinite if the observer has never been silent. */
  sinceSilenceMs = Number.POSITIVE_INFINITY;
  isSilent = false;
  #stamp: string;
  #stampedAtMs: number;
  #wasLate = false;

  constructor({ stamp }: LifeSign, nowMs: number) {
    this.#stamp = stamp;
    this.#stampedAtMs = nowMs;
  }

  note({ stamp, intervalMs }: LifeSign, nowMs: number): void {
    const gapMs = nowMs - this.#stampedAtMs;
    const isLate = isSilentFor(gapMs, intervalMs);
    if (stamp === this.#stamp) {
      this.isSilent = isLate;
      return;
    }
    // If the run's reads are always slow, every sign seems late, although the observer works.
    const endsSilence = this.isSilent || (isLate && !this.#wasLate);
    const observedMs = endsSilence ? 0 : vouchedMsOf(gapMs, intervalMs);
    this.totalMs += observedMs;
    this.sinceSilenceMs = endsSilence ? 0 : this.sinceSilenceMs + observedMs;
    this.isSilent = false;
    this.#wasLate = isLate;
    this.#stamp = stamp;
    this.#stampedAtMs = nowMs;
  }
}
