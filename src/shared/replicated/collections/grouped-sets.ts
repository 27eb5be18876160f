const none: ReadonlySet<never> = new Set();

/** An index with a set of items for each key. A key takes memory only while it has an item. */
export class GroupedSets<Item> {
  readonly #sets = new Map<string, Set<Item>>();

  /** Returns the items in the order in which they were added. Read them before the next change. */
  of(key: string): ReadonlySet<Item> {
    return this.#sets.get(key) ?? none;
  }

  add(key: string, item: Item): void {
    this.#sets.set(key, (this.#sets.get(key) ?? new Set<Item>()).add(item));
  }

  delete(key: string, item: Item): void {
    const items = this.#sets.get(key);
    if (items?.delete(item) && items.size === 0) this.#sets.delete(key);
  }
}
