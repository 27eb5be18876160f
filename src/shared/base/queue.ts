/**
 * A list that grows at its end and shrinks at its start. Removing items from the start of a long array would move all
 * other items each time.
 */
export class Queue<T extends object> {
  #items: (T | null)[] = [];
  /** The number of slots at the start of `#items` whose items were removed. They are cut off in bulk. */
  #removed = 0;

  get length(): number {
    return this.#items.length - this.#removed;
  }

  at(position: number): T | undefined {
    return this.#items[this.#removed + position] ?? undefined;
  }

  slice(start = 0, end = this.length): T[] {
    return this.#items.slice(this.#removed + start, this.#removed + end) as T[];
  }

  push(item: T): void {
    this.#items.push(item);
  }

  /** Removes the first `count` items, which must exist. */
  remove(count: number): void {
    this.#items.fill(null, this.#removed, this.#removed + count);
    this.#removed += count;
    if (this.#removed < this.length) return;
    this.#items = this.slice();
    this.#removed = 0;
  }
}
