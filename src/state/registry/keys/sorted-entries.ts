import { folderOf, type KeyEntry, type KeysQuery } from '../../../shared/replicated/keys/keys.ts';
import { PrefixIndexes } from './prefix-indexes.ts';

/** The estimated memory of an entry without its key and its value. Most of it belongs to the buffer of the value. */
const bytesPerEntry = 400;

/** A locked entry also has the id of its session, and a place in the index by session. */
const bytesPerLock = 120;

export function memoryOfEntry({ key, value, session }: Pick<KeyEntry, 'key' | 'value' | 'session'>): number {
  return bytesPerEntry + 2 * key.length + value.length + (session === undefined ? 0 : bytesPerLock);
}

/** Orders keys by their UTF-8 bytes. JavaScript's own order differs: it puts surrogate pairs before U+E000 to U+FFFF. */
export function compareKeys(one: string, other: string): number {
  const shared = Math.min(one.length, other.length);
  for (let at = 0; at < shared; at++) {
    if (one.charCodeAt(at) !== other.charCodeAt(at)) return rankOf(one.charCodeAt(at)) - rankOf(other.charCodeAt(at));
  }
  return one.length - other.length;
}

const rankOf = (unit: number): number => (unit >= 0xd800 && unit < 0xe000 ? unit + 0x10000 : unit);

/**
 * The entries in the order of their keys. One array is enough, because the quota keeps it so short that moving or
 * copying all of its references takes less than a slice of the event loop. The entries themselves are immutable.
 */
export class SortedEntries {
  #entries: KeyEntry[] = [];
  readonly #keysBySession = new Map<string, Set<string>>();
  #bytes = 0;
  #prefixIndexes: PrefixIndexes | undefined;

  get size(): number {
    return this.#entries.length;
  }

  get bytes(): number {
    return this.#bytes;
  }

  find(key: string): KeyEntry | undefined {
    const entry = this.#entries[this.#startOf(key)];
    return entry?.key === key ? entry : undefined;
  }

  /** Returns the keys that a session holds. Their order differs between members. */
  heldBy(session: string): Iterable<string> {
    return this.#keysBySession.get(session) ?? [];
  }

  /** Returns a list that later writes do not change. */
  select(query: KeysQuery): KeyEntry[] {
    const [start, end] = this.#rangeOf(query);
    if (!query.folders) return this.#entries.slice(start, end);
    const { separator, omittedPrefix } = query.folders;
    const found: KeyEntry[] = [];
    for (let at = start; at < end;) {
      const entry = this.#entries[at] as KeyEntry;
      const isOmitted = omittedPrefix !== undefined && entry.key.startsWith(omittedPrefix);
      const skipped = isOmitted ? omittedPrefix : folderOf(entry.key, query.key, separator);
      if (!isOmitted) found.push(entry);
      at = skipped === undefined ? at + 1 : this.#firstWithout(at, (key) => key.startsWith(skipped));
    }
    return found;
  }

  /** Returns the index of the last write below a prefix. It can be that of a key which has been deleted since. */
  lastWriteBelow(prefix: string): number {
    this.#prefixIndexes ??= new PrefixIndexes(this);
    return this.#prefixIndexes.lastWriteBelow(prefix);
  }

  count(query: KeysQuery): number {
    const [start, end] = this.#rangeOf(query);
    return end - start;
  }

  /** Adds an entry whose key comes after all others. */
  append(entry: KeyEntry): void {
    const last = this.#entries.at(-1);
    if (last && compareKeys(last.key, entry.key) >= 0)
      throw new Error('The snapshot is damaged: a key is a duplicate or is out of order.');
    this.#entries.push(entry);
    this.#enter(entry);
  }

  /**
   * Replaces the entries that the query selects. The new entries must be sorted, and must match the query.
   * @returns the replaced entries, with which a second call undoes the first
   */
  replace(query: KeysQuery, entries: readonly KeyEntry[]): readonly KeyEntry[] {
    const [start, end] = this.#rangeOf(query);
    const replaced = this.#entries.slice(start, end);
    // A long list cannot be spread into arguments.
    if (entries.length <= 1) this.#entries.splice(start, end - start, ...entries);
    else this.#entries = this.#entries.slice(0, start).concat(entries, this.#entries.slice(end));
    for (const entry of replaced) this.#leave(entry);
    for (const entry of entries) this.#enter(entry);
    return replaced;
  }

  /** Removes the entries of keys that exist and are sorted. The later entries move once, and not once for each key. */
  removeAll(keys: readonly string[]): void {
    let kept = this.#startOf(keys[0] ?? '');
    let read = kept;
    for (const key of keys) {
      for (; (this.#entries[read] as KeyEntry).key !== key; read++)
        this.#entries[kept++] = this.#entries[read] as KeyEntry;
      this.#leave(this.#entries[read++] as KeyEntry);
    }
    this.#entries.splice(kept, read - kept);
  }

  #enter(entry: KeyEntry): void {
    const { key, session } = entry;
    this.#bytes += memoryOfEntry(entry);
    this.#prefixIndexes?.noteWrite(key);
    if (session !== undefined)
      this.#keysBySession.set(session, (this.#keysBySession.get(session) ?? new Set<string>()).add(key));
  }

  #leave(entry: KeyEntry): void {
    const { key, session } = entry;
    this.#bytes -= memoryOfEntry(entry);
    if (session === undefined) return;
    const keys = this.#keysBySession.get(session);
    if (keys?.delete(key) && keys.size === 0) this.#keysBySession.delete(session);
  }

  #rangeOf({ key, isPrefix }: KeysQuery): [start: number, end: number] {
    const start = this.#startOf(key);
    if (isPrefix) return [start, this.#firstWithout(start, (each) => each.startsWith(key))];
    return [start, this.#entries[start]?.key === key ? start + 1 : start];
  }

  #startOf(key: string): number {
    return this.#firstWithout(0, (each) => compareKeys(each, key) < 0);
  }

  /** Finds the first position from `start` on whose key fails the test. All keys that pass must come first. */
  #firstWithout(start: number, passes: (key: string) => boolean): number {
    let low = start;
    let high = this.#entries.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (passes((this.#entries[middle] as KeyEntry).key)) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}
