/**
 * The state remembers up to 2,048 deletions. When that list is full, its older half is merged into one index that
 * counts for all prefixes. A blocking query of an idle prefix can therefore return early with unchanged data, at most
 * once for every 1,024 deletions.
 */

import type { KeysQuery } from '../../../shared/replicated/keys/keys.ts';

/** The deletion of a key, or of all keys with a prefix. */
export interface KeyDeletion extends KeysQuery {
  readonly index: number;
}

export const maxDeletions = 2_048;

/** Returns whether some key can match both queries. */
export function overlap(one: KeysQuery, other: KeysQuery): boolean {
  if (one.isPrefix && other.key.startsWith(one.key)) return true;
  return other.isPrefix ? one.key.startsWith(other.key) : one.key === other.key;
}

/**
 * Remembers recent deletions, so that the index of a prefix does not go back when its newest key is deleted. Old
 * deletions are merged into one deletion of the empty prefix, which can only raise the index of a query.
 */
export class Deletions {
  /** The indexes ascend. */
  #deletions: KeyDeletion[] = [];

  all(): KeyDeletion[] {
    return [...this.#deletions];
  }

  add(deletion: KeyDeletion): void {
    this.#deletions.push(deletion);
    if (this.#deletions.length <= maxDeletions) return;
    // Each merge makes the readers of idle prefixes read once more, so half of the list is merged at once.
    const merged = this.#deletions.splice(0, maxDeletions / 2);
    this.#deletions.unshift({ key: '', isPrefix: true, index: merged.at(-1)?.index ?? 0 });
  }

  /** Returns the index of the last deletion that can have changed the result of the query, or 0 if there is none. */
  lastIndexOf(query: KeysQuery): number {
    return this.#deletions.findLast((deletion) => overlap(deletion, query))?.index ?? 0;
  }
}
