/** These tables turn states into integers, so that millions of them are cheap to compare and to keep. */

/** Gives each distinct key a number, from 0 on, and keeps one item for it. */
export class Numbering<Item> {
  readonly #numbers = new Map<string, number>();
  readonly #items: Item[] = [];

  numberOf(item: Item, key: string = JSON.stringify(item)): number {
    const known = this.#numbers.get(key);
    if (known !== undefined) return known;
    this.#numbers.set(key, this.#items.length);
    return this.#items.push(item) - 1;
  }

  at(number: number | undefined): Item {
    const item = this.#items[number ?? -1];
    if (item === undefined) throw new Error(`No item has the number ${number}.`);
    return item;
  }
}

/** Numbers immutable queues of integers. The empty queue has the number 0. */
export class Queues {
  readonly #queues = new Numbering<{ items: readonly number[]; longer: number[]; rest: number | null }>();

  constructor() {
    this.#numberOf([]);
  }

  first(number: number | undefined): number | undefined {
    return this.#queues.at(number).items[0];
  }

  withoutFirst(number: number | undefined): number {
    const queue = this.#queues.at(number);
    queue.rest ??= this.#numberOf(queue.items.slice(1));
    return queue.rest;
  }

  with(number: number | undefined, item: number): number {
    const { items, longer } = this.#queues.at(number);
    longer[item] ??= this.#numberOf([...items, item]);
    return longer[item];
  }

  #numberOf(items: readonly number[]): number {
    return this.#queues.numberOf({ items, longer: [], rest: null }, items.join());
  }
}

/** A hash set of rows of integers, which numbers the rows in the order of their arrival. */
export class RowSet {
  size = 0;
  readonly #width: number;
  readonly #rows: Int32Array;
  /** Each slot has the number of a row plus 1, or 0 if it is free. */
  readonly #slots: Int32Array;

  constructor(width: number, capacity: number) {
    this.#width = width;
    this.#rows = new Int32Array(width * capacity);
    this.#slots = new Int32Array(2 ** Math.ceil(Math.log2(capacity * 1.5)));
  }

  /** Returns false if the set already has the row. */
  add(row: Int32Array): boolean {
    let hash = 0;
    for (let at = 0; at < this.#width; at++) {
      hash = Math.imul(hash ^ (row[at] ?? 0), 0x9e3779b1);
      hash ^= hash >>> 15;
    }
    const mask = this.#slots.length - 1;
    let slot = hash & mask;
    for (let taken = this.#slots[slot]; taken; taken = this.#slots[slot]) {
      if (this.#equals(taken - 1, row)) return false;
      slot = (slot + 1) & mask;
    }
    this.#rows.set(row, this.size * this.#width);
    this.#slots[slot] = ++this.size;
    return true;
  }

  copyTo(row: Int32Array, number: number): void {
    for (let at = 0; at < this.#width; at++) row[at] = this.#rows[number * this.#width + at] ?? 0;
  }

  #equals(number: number, row: Int32Array): boolean {
    for (let at = 0; at < this.#width; at++) if (this.#rows[number * this.#width + at] !== row[at]) return false;
    return true;
  }
}
