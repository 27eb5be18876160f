import type { Clock } from '../../../shared/base/clock.ts';
import { noLimitMs, outdatedLeaderError } from '../../../shared/model/leader-limit.ts';

/** A stream that asks for an outdated leader stays open for this long, so that its client gets its other names. */
const otherNamesMs = 2_000;

/**
 * Ends a stream when the member's state becomes too old for a leader that the client wants, so that the client asks another
 * member. No event marks that moment, so each such name is read again when its limit would be reached.
 */
export class LeaderTimers {
  readonly #clock: Clock;
  readonly #readAgain: (name: string) => void;
  readonly #fail: (error: unknown) => void;
  /** Cancels the timer of each name for which the client has been sent a leader with a limit. */
  readonly #cancels = new Map<string, () => void>();
  #cancelEnd: (() => void) | undefined;

  constructor(clock: Clock, readAgain: (name: string) => void, fail: (error: unknown) => void) {
    this.#clock = clock;
    this.#readAgain = readAgain;
    this.#fail = fail;
  }

  /** Takes note of a read, and returns whether its result may be sent. */
  admits(name: string, limitMs: number | undefined, stalenessMs: number): boolean {
    const wasSent = this.forget(name);
    if (limitMs === undefined || limitMs === noLimitMs) return true;
    if (stalenessMs < limitMs) {
      const cancel = this.#clock.after(limitMs - stalenessMs, () => this.#readAgain(name));
      this.#cancels.set(name, cancel);
      return true;
    }
    if (wasSent) this.#fail(outdatedLeaderError());
    else this.#cancelEnd ??= this.#clock.after(otherNamesMs, () => this.#fail(outdatedLeaderError()));
    return false;
  }

  /** Returns whether the name had a timer. */
  forget(name: string): boolean {
    this.#cancels.get(name)?.();
    return this.#cancels.delete(name);
  }

  close(): void {
    for (const name of this.#cancels.keys()) this.forget(name);
    this.#cancelEnd?.();
  }
}
