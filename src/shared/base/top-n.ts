/** Counts all items that it is given, and keeps the first `most` of them in sort order. */
export class TopN<T> {
  /** The kept items, in sort order. */
  readonly items: T[] = [];
  #total = 0;
  readonly #most: number;
  readonly #isBefore: (one: T, other: T) => boolean;

  /** @param most the number of items to keep */
  constructor(most: number, isBefore: (one: T, other: T) => boolean) {
    this.#most = most;
    this.#isBefore = isBefore;
  }

  get total(): number {
    return this.#total;
  }

  take(item: T): void {
    this.#total++;
    let position = this.items.length;
    for (; position > 0; position--) {
      const before = this.items[position - 1];
      if (before === undefined || !this.#isBefore(item, before)) break;
    }
    if (position === this.#most) return;
    this.items.splice(position, 0, item);
    if (this.items.length > this.#most) this.items.pop();
  }
}

/** Returns the first `most` names, sorted by UTF-16 code units. */
export function leadingNames(names: Iterable<string>, most: number): readonly string[] {
  const first = new TopN<string>(most, (one, other) => one < other);
  for (const name of names) first.take(name);
  return first.items;
}
