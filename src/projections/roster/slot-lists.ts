import { append } from '../../shared/base/groups.ts';
import { MaxTree } from './max-tree.ts';

/** A slot is emptied instead of being taken out of the lists, which keeps a deletion cheap. */
export interface Slot<Item> {
  item: Item | undefined;
  /** Later slots have greater numbers. */
  readonly number: number;
}

/**
 * Gives an item the number that a search compares with its bound, or `unfit`. Define each rank once, because a long list
 * keeps an index for each function that has searched it.
 */
export type Rank<Item> = (item: Item) => number;

export const unfit = Number.NEGATIVE_INFINITY;

/** A list with at most this many items is scanned, which needs no memory. */
export const maxScanned = 32;

/** Keeps ordered lists of slots, and searches them without reading a long list. */
export class SlotLists<Key, Item> {
  readonly #lists = new Map<Key, Slot<Item>[]>();
  #trees: Map<Key, Map<Rank<Item>, MaxTree>> | undefined;

  add(key: Key, slot: Slot<Item>): void {
    append(this.#lists, key, slot);
    this.changed(key, slot);
  }

  /** Call this after a slot of the list has got another item, or has been emptied. */
  changed(key: Key, slot: Slot<Item>): void {
    const trees = this.#trees?.get(key);
    if (!trees) return;
    const index = indexOf(slot, this.#lists.get(key) ?? []);
    for (const [rank, tree] of trees) tree.set(index, rankOf(slot, rank));
  }

  last(key: Key): Item | undefined {
    const slots = this.#lists.get(key) ?? [];
    while (slots.length > 0 && !slots.at(-1)?.item) slots.pop();
    return slots.at(-1)?.item;
  }

  /** Returns the first or the last item whose rank is at least `bound`. */
  find(key: Key, end: 'first' | 'last', rank: Rank<Item>, bound = -Number.MAX_VALUE): Item | undefined {
    const slots = this.#lists.get(key) ?? [];
    if (slots.length > maxScanned) return slots[this.#treeOf(key, slots, rank).find(bound, end)]?.item;
    const fits = (slot: Slot<Item>): boolean => rankOf(slot, rank) >= bound;
    return (end === 'first' ? slots.find(fits) : slots.findLast(fits))?.item;
  }

  /** Returns the last of the items with the highest rank. */
  highest(key: Key, rank: Rank<Item>): Item | undefined {
    const slots = this.#lists.get(key) ?? [];
    const max =
      slots.length > maxScanned
        ? this.#treeOf(key, slots, rank).max
        : Math.max(...slots.map((slot) => rankOf(slot, rank)));
    return max === unfit ? undefined : this.find(key, 'last', rank, max);
  }

  #treeOf(key: Key, slots: readonly Slot<Item>[], rank: Rank<Item>): MaxTree {
    this.#trees ??= new Map();
    const trees = this.#trees.get(key) ?? new Map<Rank<Item>, MaxTree>();
    const known = trees.get(rank);
    if (known) return known;
    const tree = new MaxTree();
    for (const [index, slot] of slots.entries()) tree.set(index, rankOf(slot, rank));
    this.#trees.set(key, trees.set(rank, tree));
    return tree;
  }
}

function rankOf<Item>({ item }: Slot<Item>, rank: Rank<Item>): number {
  return item ? rank(item) : unfit;
}

function indexOf<Item>({ number }: Slot<Item>, slots: readonly Slot<Item>[]): number {
  let [low, high] = [0, slots.length - 1];
  while (low < high) {
    const middle = (low + high) >> 1;
    if ((slots[middle]?.number ?? 0) < number) low = middle + 1;
    else high = middle;
  }
  return low;
}
