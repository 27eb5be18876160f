/**
 * The cache for `memoize`. A `WeakMap` keeps a value as long as its key lives, and a `RecentMap` while the value is in
 * use.
 */
interface Memory<K, V> {
  get(key: K): V | undefined;
  set(key: K, made: V): unknown;
}

/**
 * Memoizes `make`: it runs when a key is first requested, and its result is cached.
 *
 * @param make must return a value that stays valid for as long as the cache keeps its key
 */
export function memoize<K, V extends NonNullable<unknown>>(memory: Memory<K, V>, make: (key: K) => V): (key: K) => V {
  return (key) => {
    let made = memory.get(key);
    if (made === undefined) {
      made = make(key);
      memory.set(key, made);
    }
    return made;
  };
}
