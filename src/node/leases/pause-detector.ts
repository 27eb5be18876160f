import type { Clock } from '../../base/clock.ts';
import { RegistryError } from '../../model/errors.ts';

/**
 * A process that did nothing for this long was paused. A busy event loop is late by some hundred milliseconds, and clients
 * give up after 5 s or more by default.
 */
const pauseMs = 2_000;

/**
 * Turns of the event loop in which everything is read that waited in the sockets. Node accepts one connection in each turn,
 * and up to 512 wait for each port. Their bytes may be read some turns later. A busy process needs more time for these turns.
 */
const backlogTurns = 1_000;

/**
 * Rejects writes that may have waited while this process was paused (SIGSTOP, a frozen container or machine).
 *
 * They wait in the buffers of the operating system, so nothing shows their age. Their clients may have given up, and may
 * have written something newer through another member.
 */
export class PauseDetector {
  readonly #clock: Clock;
  /** `null` before the first tick: no request is older than the process. */
  #tickMs: number | null = null;
  #pauses = 0;
  /** A write that arrived until then may be old. Infinite while the sockets are read after a pause. */
  #oldUntilMs = Number.NEGATIVE_INFINITY;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** To be called regularly. @returns the time since the last call */
  tick(): number {
    const nowMs = this.#clock.monotonicMs();
    const elapsedMs = nowMs - (this.#tickMs ?? nowMs);
    this.#tickMs = nowMs;
    if (elapsedMs >= pauseMs) this.#awaitBacklog(++this.#pauses, backlogTurns);
    return elapsedMs;
  }

  #awaitBacklog(pause: number, turns: number): void {
    // A newer pause has its own count.
    if (pause !== this.#pauses) return;
    this.#oldUntilMs = turns === 0 ? this.#clock.monotonicMs() : Number.POSITIVE_INFINITY;
    if (turns > 0) this.#clock.after(0, () => this.#awaitBacklog(pause, turns - 1));
  }

  /**
   * @param arrivedMs when the write was read from its socket. It may have waited for its turn since.
   * @throws RegistryError `service_unavailable` when it may be from before the end of a pause
   */
  rejectOldWrite(arrivedMs = this.#clock.monotonicMs()): void {
    // After a pause, requests are read before timers run.
    const isTickOverdue = this.#clock.monotonicMs() - (this.#tickMs ?? Number.POSITIVE_INFINITY) >= pauseMs;
    if (!isTickOverdue && arrivedMs > this.#oldUntilMs) return;
    throw new RegistryError(
      'service_unavailable',
      'This process was paused, so this request may be old. It was not carried out. Send it again.',
      { retryAfterSeconds: 1 },
    );
  }
}
