const shardCount = 256;

/**
 * A map that may have millions of keys. It is split, because V8 copies a whole map when it grows: with a million keys that
 * blocks the event loop for 300 ms.
 */
export class ShardedMap<V> {
  readonly #shards = new Map<number, Map<string, V>>();
  #size = 0;

  get size(): number {
    return this.#size;
  }

  get(key: string): V | undefined {
    return this.#shards.get(shardOf(key))?.get(key);
  }

  /** Adds a key, which must not be in the map yet. */
  add(key: string, value: V): void {
    const shard = this.#shards.get(shardOf(key));
    if (shard) shard.set(key, value);
    else this.#shards.set(shardOf(key), new Map([[key, value]]));
    this.#size++;
  }

  /** Removes a key, which must be in the map. */
  delete(key: string): void {
    this.#shards.get(shardOf(key))?.delete(key);
    this.#size--;
  }

  *entries(): Iterable<[string, V]> {
    for (const shard of this.#shards.values()) yield* shard;
  }
}

/** Hashes only the length and the last 8 characters, because similar keys differ most at their end. */
function shardOf(key: string): number {
  let hash = key.length;
  for (let position = Math.max(0, key.length - 8); position < key.length; position++) {
    hash = Math.imul(hash, 31) + key.charCodeAt(position);
  }
  return (hash >>> 0) % shardCount;
}
