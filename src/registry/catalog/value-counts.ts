const none: readonly string[] = [];

/** How many instances of a service have each value, such as a version or a tag. */
export class ValueCounts {
  /** `null` until there is a value: many services have no tags or owners. */
  #counts: Map<string, number> | null = null;
  /** Kept until the values differ, so that comparing them is fast. */
  #values: readonly string[] = none;
  #isOutdated = false;

  /** @returns the values that no instance had before, or that none has any more */
  change(values: Iterable<string>, change: 1 | -1): readonly string[] {
    const differing: string[] = [];
    for (const value of values) {
      this.#counts ??= new Map();
      const count = (this.#counts.get(value) ?? 0) + change;
      if (count === 0) this.#counts.delete(value);
      else this.#counts.set(value, count);
      if (count === 0 || (count === 1 && change === 1)) differing.push(value);
    }
    if (differing.length > 0) this.#isOutdated = true;
    return differing;
  }

  /** Whether the values differ from those that were returned last. */
  get isOutdated(): boolean {
    return this.#isOutdated;
  }

  countOf(value: string): number {
    return this.#counts?.get(value) ?? 0;
  }

  /** In no order. */
  all(): Iterable<string> {
    return this.#counts?.keys() ?? none;
  }

  /** The same array until the values differ. @param inOrder sorts them, and may omit some. The latest ones are at its end */
  values(inOrder: (values: readonly string[]) => readonly string[]): readonly string[] {
    return this.#isOutdated ? this.#keep(inOrder([...this.all()])) : this.#values;
  }

  /** As `values`, by code units, and at most `most` of them: there may be more than instances. */
  some(most: number): readonly string[] {
    if (!this.#isOutdated) return this.#values;
    const some: string[] = [];
    for (const value of this.#counts?.keys() ?? []) if (some.push(value) === most) break;
    return this.#keep(some.sort());
  }

  #keep(values: readonly string[]): readonly string[] {
    this.#values = values;
    this.#isOutdated = false;
    return values;
  }
}
