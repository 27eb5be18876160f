import type { RegistryError } from '../../model/errors.ts';

/** One check takes half a millisecond for 10,000 calls. */
const checkEveryMs = 250;

/** Streams and long polls. They end when their token does, or the server. An `AbortSignal` is too slow for thousands of listeners. */
export class WaitingCalls {
  readonly #all = new Set<AbortController>();
  /** Those with a token that can end, and what tells why it has. */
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
