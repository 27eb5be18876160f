import { systemFacilities } from '../calls/facilities.ts';

/** The limit is counted in this many steps. A step that ends late counts no more, so a stall costs one step at most. */
const steps = 8;

/** The length of a step without a limit, when the clock serves only to notice a stall. */
const defaultStepMs = 250;

/** Measures how long an attempt has waited for its instance. It leaves out the time for which the event loop stalls. */
export class AttemptClock {
  readonly #limitMs: number;
  readonly #stepMs: number;
  readonly #onExpired: () => void;
  readonly #beganMs = systemFacilities.monotonicMs();
  #countedMs = 0;
  #waitedMs = 0;
  /** The time of the last progress within the current step. It is infinite while the attempt waits for its caller. */
  #progressAtMs: number | undefined;
  #cancel: () => void;

  constructor(limitMs: number, onExpired: () => void) {
    this.#limitMs = limitMs;
    this.#stepMs = Number.isFinite(limitMs) ? Math.ceil(limitMs / steps) : defaultStepMs;
    this.#onExpired = onExpired;
    this.#cancel = this.#step();
  }

  /** Whether the event loop has stalled for most of the attempt. */
  get hasStalled(): boolean {
    return systemFacilities.monotonicMs() - this.#beganMs > 2 * (this.#countedMs + this.#stepMs);
  }

  /** Begins the limit again. */
  restart(): void {
    this.#progressAtMs = systemFacilities.monotonicMs();
  }

  /** Suspends the limit until `restart`. */
  suspend(): void {
    this.#progressAtMs = Number.POSITIVE_INFINITY;
  }

  stop(): void {
    this.#cancel();
  }

  #step(): () => void {
    const stepMs = Math.min(this.#stepMs, this.#limitMs - this.#waitedMs);
    return systemFacilities.after(stepMs, () => {
      const sinceMs = systemFacilities.monotonicMs() - (this.#progressAtMs ?? 0);
      this.#countedMs += stepMs;
      if (this.#progressAtMs === undefined) this.#waitedMs += stepMs;
      else this.#waitedMs = Math.max(0, Math.min(stepMs, Math.floor(sinceMs)));
      if (sinceMs >= 0) this.#progressAtMs = undefined;
      if (this.#waitedMs >= this.#limitMs) this.#onExpired();
      else this.#cancel = this.#step();
    });
  }
}
