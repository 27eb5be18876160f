const lookEveryMs = 5_000;

/**
 * Caches a fact about a disk, such as its free space. The value is refreshed in the background, so that a disk that
 * hangs does not delay the reader.
 */
export class BackgroundValue<T> {
  readonly #find: () => Promise<T>;
  #value: T | null = null;
  #looks = false;
  #lookedAtMs = Number.NEGATIVE_INFINITY;

  constructor(find: () => Promise<T>) {
    this.#find = find;
  }

  /** Returns the last known value, or `null` if it is unknown, and starts a refresh if one is due. */
  get value(): T | null {
    void this.#look();
    return this.#value;
  }

  async #look(): Promise<void> {
    if (this.#looks || performance.now() - this.#lookedAtMs < lookEveryMs) return;
    this.#looks = true;
    this.#lookedAtMs = performance.now();
    this.#value = await this.#find().catch(() => null);
    this.#looks = false;
  }
}
