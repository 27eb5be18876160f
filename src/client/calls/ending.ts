import { type Facilities, systemFacilities } from './facilities.ts';

/**
 * A signal that is aborted when one of its sources is aborted, or when its time is up. `release` disconnects it from
 * both.
 *
 * It replaces `AbortSignal.any`, which holds its sources weakly. Node.js loses the abort of a source that
 * is collected (nodejs/node, issue 65995), so a call would never time out.
 */
export class Ending {
  readonly #controller = new AbortController();
  readonly #sources: readonly AbortSignal[];
  readonly #cancelTimer: () => void = () => {};
  #timedOut = false;

  /** @param timeoutMs from now; without it there is no time limit */
  constructor(
    sources: readonly (AbortSignal | undefined)[],
    timeoutMs?: number,
    facilities: Facilities = systemFacilities,
  ) {
    this.#sources = sources.filter((source) => source !== undefined);
    for (const source of this.#sources) source.addEventListener('abort', this.#follow);
    if (timeoutMs !== undefined) this.#cancelTimer = facilities.after(timeoutMs, this.#expire);
    if (this.#sources.some(({ aborted }) => aborted)) this.#follow();
  }

  get signal(): AbortSignal {
    return this.#controller.signal;
  }

  /** Whether the time limit ended it. */
  get timedOut(): boolean {
    return this.#timedOut;
  }

  /**
   * Removes the listeners and the timer. Call it when the work that this signal limits has ended, with or without
   * success.
   */
  release(): void {
    this.#cancelTimer();
    for (const source of this.#sources) source.removeEventListener('abort', this.#follow);
  }

  /** Aborts the signal now. This is cheaper than a further source. */
  abort(reason: unknown): void {
    this.release();
    this.#controller.abort(reason);
  }

  readonly #follow = (): void => this.abort(this.#sources.find(({ aborted }) => aborted)?.reason);

  readonly #expire = (): void => {
    this.#timedOut = true;
    this.abort(new DOMException('The time is up.', 'TimeoutError'));
  };
}

/** Calls `listener` once the signal is aborted, or now if it is already. @returns a function that removes the listener */
export function onAbort(signal: AbortSignal | undefined, listener: () => void): () => void {
  if (!signal) return () => {};
  signal.addEventListener('abort', listener);
  if (signal.aborted) listener();
  return () => signal.removeEventListener('abort', listener);
}
