/**
 * A cache for the keys that were set last: at least half of `maxSize`, and never more than `maxSize`. Like a `WeakMap`, it keeps no
 * key alive. Unlike a `WeakMap`, it also forgets old keys that something else keeps alive.
 */
export class RecentWeakMap<K extends object, V> {
  readonly #half: number;
  #newer = new WeakMap<K, V>();
  #newerSize = 0;
  #older = new WeakMap<K, V>();

  constructor(maxSize: number) {
    this.#half = Math.ceil(maxSize / 2);
  }

  get(key: K): V | undefined {
    return this.#newer.get(key) ?? this.#older.get(key);
  }

  set(key: K, value: V): void {
    if (this.#newerSize === this.#half) {
      [this.#older, this.#newer, this.#newerSize] = [this.#newer, new WeakMap(), 0];
    }
    this.#newerSize++;
    this.#newer.set(key, value);
  }
}
