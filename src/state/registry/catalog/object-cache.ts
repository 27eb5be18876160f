/**
 * Objects are only a cache of the rows, so no result may depend on what this file keeps.
 *
 * A registration that is parsed once stays just long enough for the request that has asked for it. So a search through
 * all services, or a thousand watches that begin, do not fill the heap. A registration that must be parsed again soon
 * afterwards is kept for as long as somebody reads it in each period.
 */

import { processBudget } from '../../../shared/base/runtime/memory-budget.ts';
import type { Instance } from '../../../shared/replicated/machine.ts';
import type { Registration } from '../../../shared/replicated/records.ts';

/** Unread objects are dropped within twice this time. */
const periodMs = 30_000;

/** The cache stores its data in the cached item, because a map with a key for each row would cost more than the rows. */
export interface Cacheable {
  readonly memoryBytes: number;
  objects: Objects | undefined;
  /** The number of the last period in which somebody has asked for the objects. */
  readIn: number;
  parse(): Registration;
}

export interface Objects {
  readonly registration: Registration;
  /** The version of the instance that was read last. Its records and their encodings are cached by its identity. */
  instance: Instance | undefined;
}

export const neverRead = -2;

export class ObjectCache {
  readonly #maxKeptBytes: number;
  readonly #maxRecentBytes: number;
  #period = 0;
  #ageMs = 0;
  #kept: Cacheable[] = [];
  #keptBytes = 0;
  /** The other items have two generations, of which the older one is dropped as a whole. */
  #newer: Cacheable[] = [];
  #newerBytes = 0;
  #older: Cacheable[] = [];

  /** @param maxBytes the limit on the estimated memory of the objects */
  constructor(maxBytes: number) {
    this.#maxRecentBytes = Math.min(4 * 1024 ** 2, maxBytes / 4);
    this.#maxKeptBytes = maxBytes - this.#maxRecentBytes;
  }

  objectsOf(item: Cacheable): Objects {
    const isReadAgain = item.readIn >= this.#period - 1;
    item.readIn = this.#period;
    if (item.objects) return item.objects;
    const objects = { registration: item.parse(), instance: undefined };
    if (isReadAgain && this.#keptBytes + item.memoryBytes <= this.#maxKeptBytes) {
      item.objects = objects;
      this.#kept.push(item);
      this.#keptBytes += item.memoryBytes;
    } else this.keepBriefly(item, objects);
    return objects;
  }

  /** Works like `objectsOf` for an event, which is no sign that somebody will read the instance again. */
  inPassing(item: Cacheable): Objects {
    const objects = item.objects ?? { registration: item.parse(), instance: undefined };
    if (!item.objects) this.keepBriefly(item, objects);
    return objects;
  }

  /** Takes the objects of an item that has none in the cache. */
  keepBriefly(item: Cacheable, objects: Objects): void {
    if (this.#newerBytes > this.#maxRecentBytes / 2) {
      for (const each of this.#older) each.objects = undefined;
      [this.#older, this.#newer, this.#newerBytes] = [this.#newer, [], 0];
    }
    item.objects = objects;
    this.#newer.push(item);
    this.#newerBytes += item.memoryBytes;
  }

  /** Frees the objects of an item early. It counts towards the limit until it would have been dropped anyway. */
  drop(item: Cacheable): void {
    item.objects = undefined;
    item.readIn = neverRead;
  }

  /** Lets time pass. At the end of a period, it drops the kept objects that nobody has read in that period. */
  tick(elapsedMs: number): void {
    this.#ageMs += elapsedMs;
    if (this.#ageMs < periodMs) return;
    this.#ageMs = 0;
    this.#kept = this.#kept.filter((item) => {
      if (item.readIn === this.#period) return true;
      item.objects = undefined;
      this.#keptBytes -= item.memoryBytes;
      return false;
    });
    this.#period++;
  }
}

/** The local catalog, the copies of other regions and the history share one cache. */
export const objectCache = new ObjectCache(processBudget.objects);
