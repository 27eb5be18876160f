/*
 * A trigram index: each run of three characters has a list of the texts that contain it, so a search reads only the list of
 * its rarest trigram. MiniSearch's radix tree finds the lists of a search text that is shorter than a trigram. The
 * class `MiniSearch` itself matches whole words or their beginnings, and cannot pause while it scores a long list.
 */

import SearchableMap from 'minisearch/SearchableMap';
import { longStep, type Sliced, slice } from '../../shared/base/slices.ts';

const gramLength = 3;

/** The index keeps no longer text, because one step of sliced work reads a whole text. */
const maxTextLength = 8_000;

/** One call files at most this many characters, so that the first search in a large registry does not wait for all. */
const charactersPerSearch = 2_000_000;

/** A text is common if this share of the items can contain it. */
const commonShare = 1 / 4;

/** The estimated heap for a character of a text, for an element of a list, and for a list with its node of the tree. */
const bytesPer = { character: 2, element: 12, list: 450 } as const;

/**
 * Above this length, a search text counts as expensive. A substring search can take time in proportion to the product
 * of both lengths, which is a millisecond for 10 KB.
 */
const longText = 32;

/** Returns how many steps of sliced work one comparison with a search text takes. */
export const stepsToCompare = (text: string): number => (text.length > longText ? longStep : 1);

interface Entry<Item> {
  readonly item: Item;
  /** It is `undefined` if the index has no room for the text. It is empty after a removal, so that no search matches it. */
  text: string | undefined;
}

/** Finds the items whose text contains a search text, in any case. */
export class SubstringIndex<Item> {
  readonly #maxBytes: number;
  readonly #entries = new Map<Item, Entry<Item>>();
  /** The entries that are in no list. Each search examines them all. */
  #unfiled = new Set<Entry<Item>>();
  readonly #lists = new Map<string, Entry<Item>[]>();
  /** The tree has the same lists. It takes several times as long as the map to find a whole trigram. */
  readonly #tree = new SearchableMap<Entry<Item>[]>();
  /** The number of removed entries that are still in the lists. */
  #removed = 0;
  #textBytes = 0;
  #listBytes = 0;

  /** @param maxBytes the memory limit; beyond it, searches examine the further items one by one */
  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes;
  }

  /** Adds an item, or changes its text. @param parts the pieces of the text */
  set(item: Item, parts: readonly string[]): void {
    const length = parts.reduce((sum, part) => sum + part.length, 0);
    const text = length <= maxTextLength ? parts.join('').toLowerCase() : undefined;
    if (text !== undefined && text === this.#entries.get(item)?.text) return;
    this.delete(item);
    const entry = { item, text: this.#hasRoom ? text : undefined };
    this.#textBytes += bytesPer.character * (entry.text?.length ?? 0);
    this.#entries.set(item, entry);
    this.#unfiled.add(entry);
  }

  delete(item: Item): void {
    const entry = this.#entries.get(item);
    if (!entry) return;
    this.#entries.delete(item);
    this.#textBytes -= bytesPer.character * (entry.text?.length ?? 0);
    entry.text = '';
    // Making the lists again after many removals is cheaper than searching the lists for each removed entry.
    if (this.#unfiled.delete(entry) || ++this.#removed <= this.#entries.size - this.#unfiled.size) return;
    this.#unfiled = new Set(this.#entries.values());
    this.#lists.clear();
    this.#tree.clear();
    [this.#removed, this.#listBytes] = [0, 0];
  }

  get #hasRoom(): boolean {
    return this.#textBytes + this.#listBytes < this.#maxBytes;
  }

  /** Returns whether so many items can contain the text that a scan in the caller's own order finds the first ones sooner. */
  *findingIsCommon(given: string): Sliced<boolean> {
    yield* this.#filing();
    return sizeOf(this.#findLists(given.toLowerCase())) + this.#unfiled.size > commonShare * this.#entries.size;
  }

  /** Returns false only if the index knows that the item lacks the text. */
  mayContain(item: Item, given: string): boolean {
    return this.#entries.get(item)?.text?.includes(given.toLowerCase()) ?? true;
  }

  /** Returns, in no order, the items that contain the text, and the items whose text the index has not kept. */
  *finding(given: string): Sliced<Item[]> {
    yield* this.#filing();
    const [text, steps] = [given.toLowerCase(), stepsToCompare(given)];
    const found: Item[] = [];
    // A later change replaces the entry of an item, so the search takes the texts as they are now.
    const candidates = this.#findCandidates(text);
    const texts = candidates.map((entry) => entry.text);
    for (let at = 0; at < candidates.length; at++) {
      if (texts[at]?.includes(text) ?? true) found.push((candidates[at] as Entry<Item>).item);
      if (slice.isOver(steps)) yield;
    }
    return found;
  }

  #findCandidates(text: string): Entry<Item>[] {
    const lists = this.#findLists(text);
    if (sizeOf(lists) >= this.#entries.size) return [...this.#entries.values()];
    return [...(lists.length > 1 ? new Set(lists.flat()) : (lists[0] ?? [])), ...this.#unfiled];
  }

  /** Each filed entry that contains the text is in one of the returned lists. */
  #findLists(text: string): Entry<Item>[][] {
    if (text.length < gramLength) return [...this.#tree.atPrefix(text).values()];
    const lists = Array.from(
      { length: text.length - gramLength + 1 },
      (_, at) => this.#lists.get(gramAt(text, at)) ?? [],
    );
    return [lists.reduce((shortest, list) => (list.length < shortest.length ? list : shortest))];
  }

  *#filing(): Sliced<void> {
    let left = charactersPerSearch;
    for (const entry of this.#unfiled) {
      if (slice.isOver(entry.text === undefined ? 1 : longStep)) yield;
      if (left <= 0 || !this.#hasRoom) return;
      if (entry.text === undefined || !this.#unfiled.delete(entry)) continue;
      this.#file(entry, entry.text);
      left -= entry.text.length;
    }
  }

  #file(entry: Entry<Item>, text: string): void {
    for (let at = 0; at < text.length; at++) {
      const gram = gramAt(text, at);
      const list = this.#lists.get(gram) ?? this.#addList(gram);
      if (list.at(-1) === entry) continue;
      list.push(entry);
      this.#listBytes += bytesPer.element;
    }
  }

  #addList(gram: string): Entry<Item>[] {
    const list: Entry<Item>[] = [];
    this.#lists.set(gram, list);
    this.#tree.set(gram, list);
    this.#listBytes += bytesPer.list;
    return list;
  }
}

const sizeOf = (lists: readonly unknown[][]): number => lists.reduce((sum, { length }) => sum + length, 0);

/** The last two grams of a text are shorter, so that a short search text finds the end of that text too. */
const gramAt = (text: string, at: number): string => text.slice(at, at + gramLength);
