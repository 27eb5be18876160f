/**
 * This file stores the encodings that caches keep. In Node's buffer pool, an encoding would lie between the buffers of
 * finished requests, and would keep all of them in memory.
 */
import { copyOf } from '../../shared/base/own-memory.ts';

const slabBytes = 8 * 1024;

/** A longer encoding gets its own buffer, so that little of a slab stays unused. */
const maxBytesInSlab = slabBytes / 4;

/**
 * Copies encodings into slabs, which is much cheaper than a buffer for each. One encoding keeps its whole slab in memory.
 * So each cache needs its own slabs, and must forget its entries in the order in which it has added them.
 */
export class Slabs {
  #slab = Buffer.alloc(0);
  #used = 0;

  copy(bytes: Uint8Array): Buffer {
    if (bytes.length > maxBytesInSlab) return copyOf(bytes);
    if (this.#used + bytes.length > this.#slab.length)
      [this.#slab, this.#used] = [Buffer.allocUnsafeSlow(slabBytes), 0];
    this.#slab.set(bytes, this.#used);
    this.#used += bytes.length;
    return this.#slab.subarray(this.#used - bytes.length, this.#used);
  }
}

/**
 * Caches an encoding for as long as its key lives. The limit also counts the entries whose keys are gone, because a
 * neighbour in their slab can keep them in memory. A full cache is emptied, and fills again with what is still read.
 */
export class EncodingCache<K extends object> {
  readonly #maxBytes: number;
  readonly #slabs = new Slabs();
  #known = new WeakMap<K, Buffer>();
  #bytes = 0;

  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes;
  }

  get(key: K): Buffer | undefined {
    return this.#known.get(key);
  }

  /** @returns the copy that the cache keeps */
  keep(key: K, bytes: Uint8Array): Buffer {
    if (this.#bytes + bytes.length > this.#maxBytes) [this.#known, this.#bytes] = [new WeakMap(), 0];
    const copy = this.#slabs.copy(bytes);
    this.#bytes += copy.length;
    this.#known.set(key, copy);
    return copy;
  }
}
