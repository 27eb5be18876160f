const lookEveryMs = 5_000;

/** A fact about a disk. Looks in the background, because a disk that hangs must not delay the reader. */
export class BackgroundValue<T> {
  readonly #find: () => Promise<T>;
  #value: T | null = null;
  #looks = false;
  #lookedAtMs = Number.NEGATIVE_INFINITY;

  constructor(find: () => Promise<T>) {
    this.#find = find;
  }

  /** As found by the last look; `null` if unknown. */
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
