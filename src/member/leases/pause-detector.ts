import type { Clock } from '../../shared/base/clock.ts';
import { unavailable } from '../log/call-errors.ts';

/**
 * A gap of this length between two ticks means that the process was paused. A busy event loop is late by only a few
 * hundred milliseconds, and clients give up after 5 s or more by default.
 */
const pauseMs = 2_000;

/**
 * After a pause, this many iterations of the event loop suffice to read everything that waited in the sockets. Node accepts
 * one connection per iteration, up to 512 connections wait at each port, and their bytes may be read a few iterations later. The
 * limit is in iterations because a busy process needs more time for them.
 */
const backlogIterations = 1_000;

/**
 * Rejects writes that may have waited while this process was paused (SIGSTOP, a frozen container or machine).
 *
 * Such writes wait in the buffers of the operating system, so nothing shows their age. Their clients may have given up,
 * and may have written something newer through another member.
 */
export class PauseDetector {
  readonly #clock: Clock;
  /**
   * The time of the last tick. It is `null` before the first tick, because no request can be older than the process.
   */
  #tickMs: number | null = null;
  #pauses = 0;
  /**
   * A write that arrived up to this time may have waited during a pause. It is infinite while the sockets are drained
   * after a pause.
   */
  #oldUntilMs = Number.NEGATIVE_INFINITY;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /**
   * Detects pauses, and must be called regularly.
   * @returns the time since the last call
   */
  tick(): number {
    const nowMs = this.#clock.monotonicMs();
    const elapsedMs = nowMs - (this.#tickMs ?? nowMs);
    this.#tickMs = nowMs;
    if (elapsedMs >= pauseMs) this.#awaitBacklog(++this.#pauses, backlogIterations);
    return elapsedMs;
  }

  #awaitBacklog(pause: number, iterations: number): void {
    // A later pause has started its own countdown, which replaces this one.
    if (pause !== this.#pauses) return;
    this.#oldUntilMs = iterations === 0 ? this.#clock.monotonicMs() : Number.POSITIVE_INFINITY;
    if (iterations > 0) this.#clock.after(0, () => this.#awaitBacklog(pause, iterations - 1));
  }

  /**
   * @param arrivedMs when the write was read from its socket; it may have been queued since then
   * @throws RegistryError `service_unavailable` if the write may have been sent before the end of a pause
   */
  rejectOldWrite(arrivedMs = this.#clock.monotonicMs()): void {
    // After a pause, Node reads requests before it runs timers, so `tick` may not have detected the pause yet.
    const isTickOverdue = this.#clock.monotonicMs() - (this.#tickMs ?? Number.POSITIVE_INFINITY) >= pauseMs;
    if (!isTickOverdue && arrivedMs > this.#oldUntilMs) return;
    throw unavailable('This process was paused, so this request may be old. It was not carried out. Send it again.');
  }
}
