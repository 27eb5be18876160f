/**
 * Indexes the ids of instances, and the metadata that no profile has, such as the node. Most registries never search by
 * these values, so a key gets its index only after a search has asked for it.
 */

import { RecentTexts } from '../../../shared/base/recent-map.ts';
import type { Sliced } from '../../../shared/base/slices.ts';
import { detached } from '../../../shared/base/text/own-copy.ts';
import type { InstanceFilter } from '../../../shared/replicated/queries/catalog-queries.ts';
import type { PackedRegistration } from './packed-registration.ts';
import { profileKeys } from './profiles.ts';
import { maxBacklog } from './row-follower.ts';
import { RowIndex } from './row-index.ts';
import type { FollowedRows } from './rows.ts';

/** Readers choose the keys, and this limit bounds the memory of their indexes. */
const maxIndexedKeys = 8;

/** A row with a longer list is a candidate for every value, so that it takes no more memory than other rows. */
const maxValuesOfRow = 4;
const anyValue = 'any';

const keyOfValue = (value: unknown): string => `=${value}`;

export class OwnValues {
  readonly #rows: FollowedRows;
  #byId: RowIndex | undefined;
  readonly #byKey = new RecentTexts<RowIndex>(maxIndexedKeys);
  /** The last index that a search could not use. */
  #outdated: RowIndex | undefined;

  constructor(rows: FollowedRows) {
    this.#rows = rows;
  }

  get isComplete(): boolean {
    return this.#outdated === undefined;
  }

  *completing(): Sliced<void> {
    const index = this.#outdated;
    if (index) yield* index.preparing();
    if (index === this.#outdated) this.#outdated = undefined;
  }

  /** Returns the slots of all matches and of some other rows, or `null` if no index can serve the filter now. */
  candidatesFor({ instance_id, metadata = {} }: InstanceFilter): number[] | null {
    if (instance_id !== undefined) {
      this.#byId ??= new RowIndex(this.#rows, ({ id }) => [id]);
      return this.#slotsWith(this.#byId, [instance_id]);
    }
    const key = Object.keys(metadata).find((each) => !profileKeys.has(each));
    if (key === undefined) return null;
    let index = this.#byKey.get(key);
    if (!index) {
      index = new RowIndex(this.#rows, valuesOfKey(detached(key)));
      this.#byKey.set(key, index);
    }
    return this.#slotsWith(index, [keyOfValue(metadata[key]), anyValue]);
  }

  #slotsWith(index: RowIndex, keys: readonly string[]): number[] | null {
    if (index.backlog <= maxBacklog) return [...new Set(keys.flatMap((key) => index.slotsWith(key)))];
    this.#outdated = index;
    return null;
  }
}

function valuesOfKey(key: string): (registration: PackedRegistration) => readonly string[] {
  const quoted = JSON.stringify(key);
  return (registration) => {
    if (!(registration.end || registration.middle).includes(quoted)) return [];
    const values = [registration.peek().metadata[key]].flat();
    // As in `hasMetadata`, an object matches no value.
    const plain = values.filter((value) => value === null || typeof value !== 'object');
    return plain.length > maxValuesOfRow ? [anyValue] : plain.map(keyOfValue);
  };
}
