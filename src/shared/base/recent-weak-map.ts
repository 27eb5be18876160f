/**
 * A cache for the keys that were set last: about half of `maxWeight` at least, and all of it at most. Like a `WeakMap`, it keeps no
 * key alive. Unlike a `WeakMap`, it also forgets old keys that something else keeps alive.
 */
export class RecentWeakMap<K extends object, V> {
  readonly #half: number;
  readonly #weightOf: (key: K, value: V) => number;
  #newer = new WeakMap<K, V>();
  #newerWeight = 0;
  #older = new WeakMap<K, V>();

  /** @param weightOf returns the weight of an entry, which is 1 by default */
  constructor(maxWeight: number, weightOf: (key: K, value: V) => number = () => 1) {
    this.#half = Math.ceil(maxWeight / 2);
    this.#weightOf = weightOf;
  }

  get(key: K): V | undefined {
    return this.#newer.get(key) ?? this.#older.get(key);
  }

  set(key: K, value: V): void {
    const weight = this.#weightOf(key, value);
    if (this.#newerWeight + weight > this.#half) {
      [this.#older, this.#newer, this.#newerWeight] = [this.#newer, new WeakMap(), 0];
    }
    this.#newerWeight += weight;
    this.#newer.set(key, value);
  }
}

/** Returns the weight of an entry in a cache that counts usual entries as 1, and must not fill up with large ones. */
export function weightOfBytes(bytes: number): number {
  return 1 + Math.floor(bytes / 4_096);
}
