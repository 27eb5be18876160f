import { detached } from './text/own-copy.ts';

/**
 * A cache that approximates LRU. It keeps the entries that were set or read last: at least half of `maxWeight`, and
 * never more than all of it, apart from a single heavier entry. Eviction is cheap, because the cache has two
 * generations, and drops the older generation as a whole.
 */
export class RecentMap<K, V extends NonNullable<unknown>> {
  readonly #half: number;
  readonly #weightOf: (key: K, value: V) => number;
  #newer = new Map<K, V>();
  #newerWeight = 0;
  #older = new Map<K, V>();

  /** @param weightOf returns the weight of an entry, which is 1 by default */
  constructor(maxWeight: number, weightOf: (key: K, value: V) => number = () => 1) {
    this.#half = Math.ceil(maxWeight / 2);
    this.#weightOf = weightOf;
  }

  get(key: K): V | undefined {
    const value = this.#newer.get(key);
    if (value !== undefined) return value;
    const older = this.#older.get(key);
    if (older !== undefined) this.set(key, older);
    return older;
  }

  /** Works like `get`, but does not count as a use, and so never stores `key`. */
  peek(key: K): V | undefined {
    return this.#newer.get(key) ?? this.#older.get(key);
  }

  set(key: K, value: V): void {
    const weight = this.#weightOf(key, value);
    if (this.#newerWeight + weight > this.#half) {
      this.#older = this.#newer;
      this.#newer = new Map();
      this.#newerWeight = 0;
    }
    this.#newerWeight += weight;
    this.#newer.set(key, value);
  }
}

/** A `RecentMap` whose keys come from requests. It keeps copies of them, because a part of a text keeps the whole text in memory. */
export class RecentTexts<V extends NonNullable<unknown>> extends RecentMap<string, V> {
  override set(key: string, value: V): void {
    super.set(detached(key), value);
  }
}
