/** Joins the responses that list all nodes from their parts, so that a change costs only the work on its own part. */

import { inOwnMemory } from '../../../shared/base/own-memory.ts';
import { longStep, type Sliced, slice, sorting } from '../../../shared/base/slices.ts';
import { concatenating } from '../encoding.ts';

/** Collects the items of each part, and builds a body from all of them. */
export interface BodyParts<Item> {
  /** The estimated memory of the items. */
  readonly bytes: number;
  set(part: number, items: readonly Item[]): void;
  /** Returns the same buffer as last time if the body is the same. */
  joining(): Sliced<Buffer>;
}

/** The elements that one instance adds to a list. */
export interface ListItem {
  /** The list is sorted by this number, then by the region, and then by the lease id. */
  readonly rank: number;
  /** The local region has the empty name. */
  readonly region: string;
  readonly leaseId: number;
  /** The JSON of the elements, with commas between them. */
  readonly text: string;
  isReplaced?: true;
}

const inOrder = (one: ListItem, other: ListItem): number =>
  one.rank - other.rank ||
  Number(one.region > other.region) - Number(one.region < other.region) ||
  one.leaseId - other.leaseId;

const bytesPerItem = 150;
const itemsPerChunk = 128;

/** Builds a JSON array. */
export class ListParts implements BodyParts<ListItem> {
  bytes = 0;
  readonly #byPart = new Map<number, readonly ListItem[]>();
  /** The items of the last body. */
  #sorted: readonly ListItem[] = [];
  #added: ListItem[] = [];
  #body: Buffer = inOwnMemory(Buffer.from('[]'));
  #hasChanged = false;

  set(part: number, items: readonly ListItem[]): void {
    const known = this.#byPart.get(part) ?? [];
    const isSame = (one: ListItem, other: ListItem): boolean => one.text === other.text && inOrder(one, other) === 0;
    if (known.length === items.length && known.every((item, at) => isSame(item, items[at] as ListItem))) return;
    this.#hasChanged = true;
    for (const item of known) {
      item.isReplaced = true;
      this.bytes -= bytesPerItem + item.text.length;
    }
    for (const item of items) {
      this.#added.push(item);
      this.bytes += bytesPerItem + item.text.length;
    }
    if (items.length > 0) this.#byPart.set(part, items);
    else this.#byPart.delete(part);
  }

  *joining(): Sliced<Buffer> {
    if (!this.#hasChanged) return this.#body;
    // The built-in sort merges two sorted runs in linear time.
    const items = this.#sorted.concat(yield* sorting(this.#added, inOrder));
    this.#sorted = items.filter(({ isReplaced }) => !isReplaced).sort(inOrder);
    [this.#added, this.#hasChanged] = [[], false];
    const chunks = [Buffer.from('[')];
    for (let at = 0; at < this.#sorted.length; at += itemsPerChunk) {
      const texts = this.#sorted.slice(at, at + itemsPerChunk).map(({ text }) => text);
      chunks.push(Buffer.from(`${at === 0 ? '' : ','}${texts.join()}`));
      if (slice.isOver(longStep)) yield;
    }
    const body = inOwnMemory(yield* concatenating([...chunks, Buffer.from(']')]));
    if (!body.equals(this.#body)) this.#body = body;
    return this.#body;
  }
}

const bytesPerShownPart = 50;

/** Knows the peer regions that have an item in a part. */
export class ShownRegions {
  readonly #byPart = new Map<number, string>();
  readonly #partsOf = new Map<string, number>();

  get bytes(): number {
    return bytesPerShownPart * this.#byPart.size;
  }

  /** @param region is `undefined` if the part is local or empty */
  set(part: number, region: string | undefined): void {
    this.#count(this.#byPart.get(part), -1);
    this.#count(region, 1);
    if (region === undefined) this.#byPart.delete(part);
    else this.#byPart.set(part, region);
  }

  all(): readonly string[] {
    return [...this.#partsOf].flatMap(([region, parts]) => (parts > 0 ? region : []));
  }

  #count(region: string | undefined, change: 1 | -1): void {
    if (region !== undefined) this.#partsOf.set(region, (this.#partsOf.get(region) ?? 0) + change);
  }
}

export interface TaggedName {
  readonly ServiceName: string;
  readonly ServiceTags: readonly string[];
}

/** The instances that have one name and the same tags. */
interface NameGroup extends TaggedName {
  readonly key: string;
  instances: number;
}

/** Collects the response of `catalog/services`. */
export class TagsByName {
  readonly #tagsOf = new Map<string, Set<string>>();

  add({ ServiceName, ServiceTags }: TaggedName): void {
    const tags = this.#tagsOf.get(ServiceName) ?? new Set();
    for (const tag of ServiceTags) tags.add(tag);
    this.#tagsOf.set(ServiceName, tags);
  }

  /** As in Consul, the names are sorted. */
  result(): Record<string, string[]> {
    const names = [...this.#tagsOf.keys()].sort();
    return Object.fromEntries(names.map((name) => [name, [...(this.#tagsOf.get(name) ?? [])].sort()]));
  }
}

const bytesPerReference = 16;

/** Builds the body of `catalog/services`. Most changes neither add nor remove a group, and so keep the body. */
export class NameParts implements BodyParts<TaggedName> {
  bytes = 0;
  readonly #byPart = new Map<number, readonly NameGroup[]>();
  readonly #groups = new Map<string, NameGroup>();
  #body: Buffer | undefined;

  set(part: number, items: readonly TaggedName[]): void {
    const known = this.#byPart.get(part) ?? [];
    const groups = items.map((item) => this.#groupOf(item));
    for (const group of groups) group.instances++;
    for (const group of known) {
      if (--group.instances > 0) continue;
      this.#groups.delete(group.key);
      this.#changed(group, -1);
    }
    this.bytes += bytesPerReference * (groups.length - known.length);
    if (groups.length > 0) this.#byPart.set(part, groups);
    else this.#byPart.delete(part);
  }

  *joining(): Sliced<Buffer> {
    if (this.#body) return this.#body;
    const names = new TagsByName();
    for (const group of this.#groups.values()) {
      names.add(group);
      if (slice.isOver()) yield;
    }
    this.#body = inOwnMemory(Buffer.from(JSON.stringify(names.result())));
    return this.#body;
  }

  #groupOf({ ServiceName, ServiceTags }: TaggedName): NameGroup {
    const key = JSON.stringify([ServiceName, ServiceTags]);
    const known = this.#groups.get(key);
    if (known) return known;
    const group = { ServiceName, ServiceTags, key, instances: 0 };
    this.#groups.set(key, group);
    this.#changed(group, 1);
    return group;
  }

  #changed({ key }: NameGroup, sign: 1 | -1): void {
    this.bytes += sign * (bytesPerItem + 4 * key.length);
    this.#body = undefined;
  }
}
