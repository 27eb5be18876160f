import { RecentTexts } from '../../../shared/base/recent-map.ts';
import type { KeyEntry, KeysQuery } from '../../../shared/replicated/keys/keys.ts';

/** A prefix that was not read during this many writes is scanned again. */
const maxRecentWrites = 1_024;

/** The characters of the remembered prefixes, each of which counts as at least 64. */
const maxCharacters = 256 * 1024;

interface Entries {
  select(query: KeysQuery): readonly KeyEntry[];
  find(key: string): KeyEntry | undefined;
}

/**
 * Remembers the index of the last write below each prefix that was read lately, so that the next read looks only at the keys
 * that were written since. It is no part of the replicated state.
 */
export class PrefixIndexes {
  readonly #entries: Entries;
  readonly #known = new RecentTexts<{ index: number; writes: number }>(maxCharacters, ({ length }) => 64 + length);
  /** The keys of the last writes, in a ring. Some of these writes may have been undone. */
  readonly #recent: string[] = [];
  #writes = 0;

  constructor(entries: Entries) {
    this.#entries = entries;
  }

  noteWrite(key: string): void {
    this.#recent[this.#writes++ % maxRecentWrites] = key;
  }

  /** Returns the greatest `modifyIndex` below a prefix, or that of a key which has been deleted since. */
  lastWriteBelow(prefix: string): number {
    const known = this.#known.get(prefix);
    if (!known || this.#writes - known.writes > maxRecentWrites) return this.#scan(prefix);
    for (; known.writes < this.#writes; known.writes++) {
      const key = this.#recent[known.writes % maxRecentWrites] as string;
      if (key.startsWith(prefix)) known.index = Math.max(known.index, this.#entries.find(key)?.modifyIndex ?? 0);
    }
    return known.index;
  }

  #scan(prefix: string): number {
    const entries = this.#entries.select({ key: prefix, isPrefix: true });
    const index = entries.reduce((last, { modifyIndex }) => Math.max(last, modifyIndex), 0);
    this.#known.set(prefix, { index, writes: this.#writes });
    return index;
  }
}
