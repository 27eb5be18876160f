/** The fewest removed keys for which `delete` compacts the array. Fewer keys wait for the next read. */
const sweepFrom = 64;

/**
 * A set of strings that can be read in sorted order. Changes are only recorded, and the next read sorts. That sort is
 * nearly linear, because the array is nearly sorted.
 */
export class SortedKeys {
  #keys: string[] = [];
  #inOrder = true;
  /**
   * Keys that were deleted but are still in `#keys`. The set is created on demand, because most sets never lose a key.
   */
  #removed: Set<string> | null = null;

  /** Adds a key, which must not be in the set yet. */
  add(key: string): void {
    if (this.#removed?.delete(key)) return;
    this.#keys.push(key);
    this.#inOrder = false;
  }

  /** Removes a key, which must be in the set. */
  delete(key: string): void {
    this.#removed ??= new Set();
    this.#removed.add(key);
    // Without this sweep, deleted keys would pile up in a set that is never read.
    if (this.#removed.size >= sweepFrom && this.#removed.size * 2 > this.#keys.length) this.#sweep();
  }

  /** Returns the keys, sorted by UTF-16 code units. The array is valid only until the next change. */
  all(): readonly string[] {
    this.#sweep();
    if (!this.#inOrder) this.#keys.sort();
    this.#inOrder = true;
    return this.#keys;
  }

  /** The number of keys in memory, including deleted keys that are not swept out yet. */
  get held(): number {
    return this.#keys.length;
  }

  #sweep(): void {
    const removed = this.#removed;
    if (removed === null) return;
    this.#keys = this.#keys.filter((key) => !removed.has(key));
    this.#removed = null;
  }
}

/** Position of the first key that is not before `bound`. */
export function lowerBound<Key extends string | number>(sorted: ArrayLike<Key>, bound: Key): number;
/** Position of the first item whose key is not before `bound`. */
export function lowerBound<Item, Key extends string | number>(
  sorted: readonly Item[],
  bound: Key,
  keyOf: (item: Item) => Key,
): number;
export function lowerBound(
  sorted: ArrayLike<unknown>,
  bound: string | number,
  keyOf = (item: unknown) => item as string | number,
): number {
  let low = 0;
  let high = sorted.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (keyOf(sorted[middle]) < bound) low = middle + 1;
    else high = middle;
  }
  return low;
}
