export interface Occupant {
  readonly id: string;
  readonly site?: string | undefined;
}

/** A set keeps the sums of these numbers over its items, so that reading them takes constant time. */
export interface Measures<Item> {
  bytesOf(item: Item): number;
  digestOf(item: Item): number;
}

/** A slot is emptied instead of being taken out of the lists, which keeps a deletion cheap. */
interface Slot<Item> {
  item: Item | undefined;
}

/**
 * An ordered set that finds the item with an id, the newest item at a site, and the newest of all, each in constant time.
 * Thousands of instances of one service can fail together. Most sets are empty, and then have no map.
 */
export class Places<Item extends { readonly of: Occupant }> {
  #byId: Map<string, Slot<Item>> | undefined;
  /** The slots in their order, by site. The key `undefined` has all slots. The first search builds this index. */
  #lists: Map<string | undefined, Slot<Item>[]> | undefined;
  #emptySlots = 0;
  /** The sums of the items' measures. */
  bytes = 0;
  digest = 0;
  readonly #measures: Measures<Item> | undefined;

  constructor(measures?: Measures<Item>) {
    this.#measures = measures;
  }

  get size(): number {
    return this.#byId?.size ?? 0;
  }

  /** Returns a new list with the oldest item first. */
  all(): Item[] {
    const items: Item[] = [];
    if (this.#byId) for (const { item } of this.#byId.values()) items.push(item as Item);
    return items;
  }

  get(id: string): Item | undefined {
    return this.#byId?.get(id)?.item;
  }

  /** Returns the item of the same process, which has the same id, or else the same site. */
  own({ id, site }: Occupant): Item | undefined {
    return this.get(id) ?? (site === undefined ? undefined : this.newest(site));
  }

  /** Returns the newest item at a site that fits. It reads the later items of that site. */
  newestAt(site: string | undefined, fits: (item: Item) => boolean): Item | undefined {
    if (site === undefined || !this.newest(site)) return undefined;
    return this.#lists?.get(site)?.findLast(({ item }) => item && fits(item))?.item;
  }

  /** Returns the oldest item that fits. It reads all items before it. */
  oldest(fits: (item: Item) => boolean): Item | undefined {
    for (const { item } of this.#byId?.values() ?? []) if (fits(item as Item)) return item;
    return undefined;
  }

  newest(site?: string): Item | undefined {
    if (!this.#byId) return undefined;
    if (!this.#lists) {
      this.#lists = new Map();
      for (const slot of this.#byId.values()) this.#index(slot);
    }
    const slots = this.#lists.get(site) ?? [];
    while (slots.length > 0 && !slots.at(-1)?.item) slots.pop();
    return slots.at(-1)?.item;
  }

  /** An item keeps the position of an earlier one with its id and its site. Any other item becomes the newest. */
  set(item: Item): void {
    const known = this.#byId?.get(item.of.id);
    this.#measure(item, 1);
    if (known?.item && known.item.of.site === item.of.site) {
      this.#measure(known.item, -1);
      known.item = item;
      return;
    }
    this.delete(item.of.id);
    const slot = { item };
    this.#byId ??= new Map();
    this.#byId.set(item.of.id, slot);
    if (this.#lists) this.#index(slot);
  }

  delete(id: string): void {
    const slot = this.#byId?.get(id);
    if (!slot?.item) return;
    this.#measure(slot.item, -1);
    slot.item = undefined;
    this.#byId?.delete(id);
    if (this.size === 0) this.#byId = undefined;
    if (++this.#emptySlots <= this.size) return;
    this.#lists = undefined;
    this.#emptySlots = 0;
  }

  #measure(item: Item, sign: 1 | -1): void {
    if (!this.#measures) return;
    this.bytes += sign * this.#measures.bytesOf(item);
    this.digest = (this.digest + sign * this.#measures.digestOf(item)) | 0;
  }

  #index(slot: Slot<Item>): void {
    const site = slot.item?.of.site;
    for (const key of site === undefined ? [undefined] : [undefined, site]) {
      const slots = this.#lists?.get(key);
      if (slots) slots.push(slot);
      else this.#lists?.set(key, [slot]);
    }
  }
}
