import { maxScanned, type Rank, type Slot, SlotLists } from './slot-lists.ts';

export interface Occupant {
  readonly id: string;
  readonly site?: string | undefined;
  readonly host?: string | undefined;
}

/** A set keeps the sums of these numbers over its items, so that reading them takes constant time. */
export interface Measures<Item> {
  bytesOf(item: Item): number;
  digestOf(item: Item): number;
}

export interface PlacesOptions<Item> {
  readonly measures?: Measures<Item>;
  /** With this function, the newest item is the one with the highest rank, whenever it was added. */
  readonly recencyOf?: Rank<Item>;
  /** `newestOnHost` needs this. */
  readonly indexesHosts?: boolean;
}

/** The key `undefined` has all slots. The other keys are sites, and the results of `keyOfHost`. */
type Lists<Item> = SlotLists<string | undefined, Item>;

/** No site begins with a space. */
const keyOfHost = (host: string): string => ` ${host}`;

const noOptions = {};

/**
 * An ordered set that finds an item by its id, its site or its rank, without reading all items. Thousands of instances of one
 * service can fail together, even at one site. Most sets are empty, and then have no map.
 */
export class Places<Item extends { readonly of: Occupant }> {
  #byId: Map<string, Slot<Item>> | undefined;
  /** The first search builds this index. */
  #lists: Lists<Item> | undefined;
  #slots = 0;
  #emptySlots = 0;
  /** The slots that `set` has filled since `takeChanged`. Without this list, all slots count as changed. */
  #changed: Slot<Item>[] | undefined;
  /** The sums of the items' measures. */
  bytes = 0;
  digest = 0;
  readonly #options: PlacesOptions<Item>;

  constructor(options: PlacesOptions<Item> = noOptions) {
    this.#options = options;
  }

  get size(): number {
    return this.#byId?.size ?? 0;
  }

  /** Returns a new list in the order in which the items were added. */
  all(): Item[] {
    const items: Item[] = [];
    if (this.#byId) for (const { item } of this.#byId.values()) items.push(item as Item);
    return items;
  }

  /** Returns at least the items that were set since the last call. */
  takeChanged(wantsAll: boolean): Item[] {
    const changed = wantsAll ? undefined : this.#changed;
    this.#changed = this.size > maxScanned ? [] : undefined;
    return changed ? [...new Set(changed)].flatMap(({ item }) => item ?? []) : this.all();
  }

  get(id: string): Item | undefined {
    return this.#byId?.get(id)?.item;
  }

  /** Returns the item of the same process, which has the same id, or else the same site. */
  own({ id, site }: Occupant): Item | undefined {
    return this.get(id) ?? (site === undefined ? undefined : this.newest(site));
  }

  newest(site?: string): Item | undefined {
    const { recencyOf } = this.#options;
    return recencyOf ? this.#indexed()?.highest(site, recencyOf) : this.#indexed()?.last(site);
  }

  /** Returns the last item at a site whose rank is at least `bound`. */
  newestAt(site: string | undefined, rank: Rank<Item>, bound?: number): Item | undefined {
    return site === undefined ? undefined : this.#indexed()?.find(site, 'last', rank, bound);
  }

  newestOnHost(host: string, rank: Rank<Item>, bound: number): Item | undefined {
    return this.newestAt(keyOfHost(host), rank, bound);
  }

  /** Returns the first item whose rank is at least `bound`. */
  oldest(rank: Rank<Item>, bound: number): Item | undefined {
    return this.#indexed()?.find(undefined, 'first', rank, bound);
  }

  /** Returns whether the site of an occupant has an item with another id, whose rank is at least `bound`. */
  hasOtherThan({ id, site }: Occupant, rank: Rank<Item>, bound?: number): boolean {
    const last = this.newestAt(site, rank, bound);
    return last !== undefined && (last.of.id !== id || this.#lists?.find(site, 'first', rank, bound) !== last);
  }

  /** An item keeps the position of an earlier one with its id and its site. Any other item becomes the newest. */
  set(item: Item): void {
    const { id, site, host } = item.of;
    const known = this.#byId?.get(id);
    const before = known?.item;
    this.#measure(item, 1);
    if (known && before && before.of.site === site && (!this.#options.indexesHosts || before.of.host === host)) {
      this.#measure(before, -1);
      known.item = item;
      this.#reindex(known, item);
      this.#noteChanged(known);
      return;
    }
    this.delete(id);
    const slot = { item, number: this.#slots++ };
    this.#byId ??= new Map();
    this.#byId.set(id, slot);
    if (this.#lists) this.#index(slot, this.#lists);
    this.#noteChanged(slot);
  }

  delete(id: string): void {
    const slot = this.#byId?.get(id);
    const item = slot?.item;
    if (!slot || !item) return;
    this.#measure(item, -1);
    slot.item = undefined;
    this.#reindex(slot, item);
    this.#byId?.delete(id);
    if (this.size === 0) this.#byId = this.#changed = undefined;
    if (++this.#emptySlots <= this.size) return;
    this.#lists = undefined;
    this.#emptySlots = 0;
  }

  #noteChanged(slot: Slot<Item>): void {
    if (this.#changed && this.#changed.push(slot) > this.size / 2) this.#changed = undefined;
  }

  #measure(item: Item, sign: 1 | -1): void {
    const { measures } = this.#options;
    if (!measures) return;
    this.bytes += sign * measures.bytesOf(item);
    this.digest = (this.digest + sign * measures.digestOf(item)) | 0;
  }

  #indexed(): Lists<Item> | undefined {
    if (this.#lists || !this.#byId) return this.#lists;
    this.#lists = new SlotLists();
    for (const slot of this.#byId.values()) this.#index(slot, this.#lists);
    return this.#lists;
  }

  #index(slot: Slot<Item>, lists: Lists<Item>): void {
    for (const key of this.#keysOf(slot.item as Item)) lists.add(key, slot);
  }

  #reindex(slot: Slot<Item>, item: Item): void {
    if (this.#lists) for (const key of this.#keysOf(item)) this.#lists.changed(key, slot);
  }

  #keysOf({ of: { site, host } }: Item): (string | undefined)[] {
    const keys = site === undefined ? [undefined] : [undefined, site];
    return this.#options.indexesHosts && host !== undefined ? [...keys, keyOfHost(host)] : keys;
  }
}
