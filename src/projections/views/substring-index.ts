/*
 * A trigram index: each run of three characters has a list of the texts that contain it, so a search reads only the list of
 * its rarest trigram. MiniSearch's radix tree holds the lists, and finds those of a shorter search text by its prefix. The
 * class `MiniSearch` itself matches whole words or their beginnings, and cannot pause while it scores a long list.
 */

import SearchableMap from 'minisearch/SearchableMap';
import { longStep, type Sliced, slice } from '../../shared/base/slices.ts';

const gramLength = 3;

/** The index keeps no longer text, because one step of sliced work reads a whole text. */
const maxTextLength = 8_000;

/** One search files at most this many characters, so that the first search in a large registry does not wait for all. */
const charactersPerSearch = 250_000;

/** The estimated heap for a character of a text, for an element of a list, and for a list with its node of the tree. */
const bytesPer = { character: 2, element: 12, list: 400 } as const;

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
  #lists = new SearchableMap<Entry<Item>[]>();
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
    [this.#lists, this.#removed, this.#listBytes] = [new SearchableMap(), 0, 0];
  }

  get #hasRoom(): boolean {
    return this.#textBytes + this.#listBytes < this.#maxBytes;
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
    const lists = text.length < gramLength ? [...this.#lists.atPrefix(text).values()] : [this.#findShortestList(text)];
    if (lists.reduce((sum, { length }) => sum + length, 0) >= this.#entries.size) return [...this.#entries.values()];
    return [...(lists.length > 1 ? new Set(lists.flat()) : (lists[0] ?? [])), ...this.#unfiled];
  }

  #findShortestList(text: string): Entry<Item>[] {
    const lists = Array.from(
      { length: text.length - gramLength + 1 },
      (_, at) => this.#lists.get(gramAt(text, at)) ?? [],
    );
    return lists.reduce((shortest, list) => (list.length < shortest.length ? list : shortest));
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
    const grams = new Set<string>();
    for (let at = 0; at < text.length; at++) grams.add(gramAt(text, at));
    for (const gram of grams) {
      const length = this.#lists.fetch(gram, () => []).push(entry);
      this.#listBytes += length === 1 ? bytesPer.list : bytesPer.element;
    }
  }
}

/** The last two grams of a text are shorter, so that a short search text finds the end of that text too. */
const gramAt = (text: string, at: number): string => text.slice(at, at + gramLength);
