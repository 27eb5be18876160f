import type { RegistryError } from '../../../shared/replicated/errors.ts';

/** One check takes half a millisecond for 10,000 calls. */
const checkEveryMs = 250;

/**
 * Tracks streams and long polls, and ends each when its token becomes invalid or the server stops. One shared `AbortSignal`
 * would be too slow for thousands of listeners.
 */
export class WaitingCalls {
  readonly #all = new Set<AbortController>();
  /** The calls whose token can become invalid, each with a function that returns the reason once it has. */
  readonly #checked = new Map<AbortController, () => RegistryError | null>();
  #timer: NodeJS.Timeout | null = null;

  add(end: AbortController, endOfToken: (() => RegistryError | null) | null): void {
    this.#all.add(end);
    if (!endOfToken) return;
    this.#checked.set(end, endOfToken);
    this.#timer ??= setTimeout(() => this.#check(), checkEveryMs).unref();
  }

  delete(end: AbortController): void {
    this.#all.delete(end);
    this.#checked.delete(end);
  }

  endAll(): void {
    for (const end of this.#all) end.abort();
  }

  #check(): void {
    for (const [end, endOfToken] of this.#checked) {
      const reason = endOfToken();
      if (!reason) continue;
      this.delete(end);
      end.abort(reason);
    }
    if (this.#checked.size > 0) this.#timer?.refresh();
    else this.#timer = null;
  }
}
