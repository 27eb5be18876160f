import type { Clock } from '../../shared/base/clock.ts';
import type { Watch } from './watch.ts';

export type WaitResult = 'changed' | 'quiet' | 'aborted';

/**
 * Waits for the changes of one watch, again and again. All waits share one timer and one listener on the signal, because
 * creating them for each event would cost as much as encoding the event. Call `close` when the watch ends.
 */
export class WatchWaiter {
  readonly #watch: Watch;
  readonly #clock: Clock;
  readonly #signal: AbortSignal | undefined;
  #resolve: ((result: WaitResult) => void) | null = null;
  #untilMs = 0;
  #cancelTimer: (() => void) | null = null;

  constructor(watch: Watch, clock: Clock, signal: AbortSignal | undefined) {
    this.#watch = watch;
    this.#clock = clock;
    this.#signal = signal;
    signal?.addEventListener('abort', this.#aborted);
  }

  /** @param untilMs the end of the wait on the monotonic clock. It must not be earlier than in the previous call. */
  wait(untilMs: number): Promise<WaitResult> {
    this.#untilMs = untilMs;
    this.#cancelTimer ??= this.#clock.after(untilMs - this.#clock.monotonicMs(), this.#timerFired);
    return new Promise((resolve) => {
      this.#resolve = resolve;
      if (this.#signal?.aborted) this.#aborted();
      else this.#watch.onceChanged(this.#changed);
    });
  }

  close(): void {
    this.#cancelTimer?.();
    this.#signal?.removeEventListener('abort', this.#aborted);
  }

  readonly #changed = (): void => this.#end('changed');
  readonly #aborted = (): void => this.#end('aborted');

  /** The timer may belong to an earlier wait. It is then set again for the rest of the current wait. */
  readonly #timerFired = (): void => {
    const leftMs = this.#untilMs - this.#clock.monotonicMs();
    this.#cancelTimer = this.#resolve && leftMs > 0 ? this.#clock.after(leftMs, this.#timerFired) : null;
    if (!this.#cancelTimer) this.#end('quiet');
  };

  #end(result: WaitResult): void {
    this.#watch.onceChanged(null);
    this.#resolve?.(result);
    this.#resolve = null;
  }
}
