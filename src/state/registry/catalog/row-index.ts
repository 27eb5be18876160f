/**
 * Finds rows by keys that are derived from their registrations. The index keeps only the hashes of the keys, because the
 * texts of 100,000 addresses would take three times the memory. So it returns candidates, which the caller must test.
 */

import { memoize } from '../../../shared/base/memoize.ts';
import { RecentMap } from '../../../shared/base/recent-map.ts';
import type { Sliced } from '../../../shared/base/slices.ts';
import { hashOfText, mix } from '../../../shared/replicated/collections/hashes.ts';
import { ChangeMarks } from './change-marks.ts';
import type { PackedRegistration } from './packed-registration.ts';
import { Postings, type PostingsIndex } from './postings.ts';
import { RowFollower } from './row-follower.ts';
import type { FollowedRows } from './rows.ts';

const bucketCount = 2 ** 14;
const unlimited: PostingsIndex = { limit: Number.POSITIVE_INFINITY, incomplete: new Set() };

/** A single hash needs no list. */
type Hashes = number | readonly number[] | undefined;

const hashOf = (key: string): number => mix(hashOfText(key), 0) >>> 2;
const listOf = (hashes: Hashes): readonly number[] => (typeof hashes === 'number' ? [hashes] : (hashes ?? []));
const bucketsOf = (hashes: Hashes): ReadonlySet<number> => new Set(listOf(hashes).map((hash) => hash % bucketCount));

/** The rows with the same keys share one list. */
const sharedList = memoize(new RecentMap<string, readonly number[]>(8_192), (text) => text.split(',').map(Number));

export class RowIndex {
  /** The buckets that have gained or lost a row. A bucket has all rows with any of its keys. */
  readonly changes = new ChangeMarks();
  readonly #follower: RowFollower;
  readonly #buckets = new Map<number, Postings<number>>();
  readonly #hashesBySlot: Hashes[] = [];

  constructor(rows: FollowedRows, keysOf: (registration: PackedRegistration) => readonly string[]) {
    this.#follower = new RowFollower(rows, 'registrations', (slot, row) =>
      this.#store(slot, row ? keysOf(row.registration) : []),
    );
  }

  /** See `RowFollower.backlog`. */
  get backlog(): number {
    return this.#follower.backlog;
  }

  /** Call this before you read the index, because a read does the remaining work without a pause. */
  preparing(): Sliced<void> {
    return this.#follower.preparing();
  }

  /** Returns the slots of all rows with a key, and rarely of a row with another key. */
  slotsWith(key: string): number[] {
    this.#follower.catchUp();
    const hash = hashOf(key);
    return this.slotsIn(hash % bucketCount).filter((slot) => this.#has(slot, hash));
  }

  /** Returns a test for the slots of `slotsWith`. Use it before the next change. */
  testFor(key: string): (slot: number) => boolean {
    this.#follower.catchUp();
    const hash = hashOf(key);
    return (slot) => this.#has(slot, hash);
  }

  /** Returns the buckets that have gained or lost a row after a mark, and those that have one of some rows. */
  bucketsSince(mark: number, slots: readonly number[]): ReadonlySet<number> {
    this.#follower.catchUp();
    const buckets = new Set(this.changes.since(mark));
    for (const slot of slots) for (const hash of listOf(this.#hashesBySlot[slot])) buckets.add(hash % bucketCount);
    return buckets;
  }

  /** The list is valid only until the next change. */
  slotsIn(bucket: number): readonly number[] {
    return this.#buckets.get(bucket)?.members ?? [];
  }

  #has(slot: number, hash: number): boolean {
    const hashes = this.#hashesBySlot[slot];
    return typeof hashes === 'object' ? hashes.includes(hash) : hashes === hash;
  }

  #store(slot: number, keys: readonly string[]): void {
    if (keys.length === 0 && this.#hashesBySlot[slot] === undefined) return;
    for (const bucket of bucketsOf(this.#hashesBySlot[slot])) {
      const postings = this.#buckets.get(bucket) as Postings<number>;
      postings.remove(slot);
      if (postings.size === 0) this.#buckets.delete(bucket);
      this.changes.note(bucket);
    }
    const hashes = [...new Set(keys.map(hashOf))];
    this.#hashesBySlot[slot] = hashes.length > 1 ? sharedList(hashes.join()) : hashes[0];
    for (const bucket of bucketsOf(hashes)) {
      const postings = this.#buckets.get(bucket) ?? new Postings<number>(unlimited);
      postings.add(slot);
      this.#buckets.set(bucket, postings);
      this.changes.note(bucket);
    }
  }
}
