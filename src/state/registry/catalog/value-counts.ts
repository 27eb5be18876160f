import { leastOf } from '../../../shared/replicated/collections/least.ts';

const none: readonly string[] = [];

/** How many instances of a service have each value, such as a version or a tag. */
export class ValueCounts {
  /** The count of each value. The map is created with the first value, because many services have no tags or owners. */
  #counts: Map<string, number> | null = null;
  /**
   * The cached sorted values. The array is reused until the set of values changes, so callers can compare it by
   * identity.
   */
  #values: readonly string[] = none;
  #isOutdated = false;

  /**
   * Adds `change` to the count of each value.
   * @returns the values that appeared or disappeared with this change
   */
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

  /** Adds to the count of a value that has appeared already. */
  raise(value: string, count: number): void {
    this.#counts?.set(value, this.countOf(value) + count);
  }

  /** Whether the values differ from those that were returned last. */
  get isOutdated(): boolean {
    return this.#isOutdated;
  }

  get isEmpty(): boolean {
    return !this.#counts?.size;
  }

  countOf(value: string): number {
    return this.#counts?.get(value) ?? 0;
  }

  /** Yields the distinct values in no particular order. */
  all(): Iterable<string> {
    return this.#counts?.keys() ?? none;
  }

  /**
   * Returns the sorted values. The array stays the same object until the set of values changes.
   * @param inOrder sorts the values and may omit some. It receives them with the most recently added last.
   */
  values(inOrder: (values: readonly string[]) => readonly string[]): readonly string[] {
    return this.#isOutdated ? this.#keep(inOrder([...this.all()])) : this.#values;
  }

  /** Works like `values`, but returns the first `most` values by code units. A service can have too many to sort them all. */
  some(most: number): readonly string[] {
    if (!this.#isOutdated) return this.#values;
    return this.#keep(leastOf(this.all(), most, (one, other) => (one < other ? -1 : 1)));
  }

  #keep(values: readonly string[]): readonly string[] {
    this.#values = values;
    this.#isOutdated = false;
    return values;
  }
}
