import type { Facilities } from '../calls/facilities.ts';
import { LockLostError } from './lock-errors.ts';

/** A holder gives up after this share of the ttl. The rest is for stopping its work, and for clocks that differ in speed. */
export const holdingShare = 0.8;

/** A holder renews after this share of the ttl. */
export const renewalShare = 1 / 3;

/** A renewal gets at least this time, so that a short ttl also works with a distant registry. */
const minRenewalMs = 1_000;

const maxRetryMs = 250;

/** A member that hangs gets half of this time, so the renewal reaches another member well before the holder gives up. */
export function renewalTimeoutMs(ttlMs: number, clientTimeoutMs: number): number {
  return Math.min(clientTimeoutMs, Math.max(minRenewalMs, ttlMs * renewalShare));
}

/** Returns the pause after a renewal that failed. */
export function retryMs(ttlMs: number, { random }: Facilities): number {
  return Math.min(maxRetryMs, ttlMs / 20) * (1 + random());
}

/**
 * The time for which a program may act as the holder of a lock or as a leader. It counts from when the last acknowledged
 * renewal was sent. The registry counts from when that renewal arrived, so the tenure ends before the lease can.
 */
export class Tenure {
  readonly ttlMs: number;
  readonly #subject: string;
  readonly #facilities: Facilities;
  readonly #ending = new AbortController();
  #renewedAtMs: number;
  #cancelTimer = () => {};

  /** @param subject what is held, such as `The lock "report"` */
  constructor(subject: string, ttlMs: number, sentAtMs: number, facilities: Facilities) {
    this.#subject = subject;
    this.ttlMs = ttlMs;
    this.#renewedAtMs = sentAtMs;
    this.#facilities = facilities;
    this.#check();
  }

  get signal(): AbortSignal {
    return this.#ending.signal;
  }

  /** This reads the clock, because the timer has not run yet directly after a pause of the process. */
  get isHeld(): boolean {
    if (this.#leftMs <= 0)
      this.lose(`no renewal was acknowledged for ${Math.round(this.ttlMs * holdingShare) / 1_000} s`);
    return !this.signal.aborted;
  }

  /** The milliseconds since the last acknowledged renewal was sent. */
  get ageMs(): number {
    return this.#facilities.monotonicMs() - this.#renewedAtMs;
  }

  get #leftMs(): number {
    return this.ttlMs * holdingShare - this.ageMs;
  }

  /** A tenure that has ended stays ended, because the program has been told to stop. */
  renewed(sentAtMs: number): void {
    if (this.isHeld) this.#renewedAtMs = Math.max(this.#renewedAtMs, sentAtMs);
  }

  lose(why: string): void {
    if (!this.signal.aborted) this.end(new LockLostError(`${this.#subject} was lost: ${why}.`));
  }

  /** @param reason the reason of the signal; an `AbortError` by default */
  end(reason?: unknown): void {
    this.#cancelTimer();
    this.#ending.abort(reason);
  }

  #check(): void {
    if (this.isHeld) this.#cancelTimer = this.#facilities.after(this.#leftMs, () => this.#check());
  }
}
