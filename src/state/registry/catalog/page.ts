import { type Sliced, slice } from '../../../shared/base/slices.ts';
import { lowerBound } from '../../../shared/replicated/collections/sorted-keys.ts';
import type { InstanceHeader } from '../../../shared/replicated/instance-header.ts';
import type { Instance } from '../../../shared/replicated/machine.ts';
import type { InstanceKey } from '../../../shared/replicated/queries/catalog-queries.ts';
import { instanceOf } from './packed-registration.ts';
import type { RowReader } from './rows.ts';

export interface Selection {
  readonly instances: readonly Instance[];
  /** The number of matches on all pages. */
  readonly total: number;
  /** Whether more matches follow this page. */
  readonly hasMore: boolean;
}

/** Gives the page its matches by their numbers, so that it copies only the rows that it keeps. */
interface Matches {
  registrationAt(slot: number): InstanceKey;
  at(slot: number): InstanceHeader;
}

/** Collects one page from matches that arrive sorted by name and id, and counts all matches. */
export class Page {
  /** The cursor: the page begins after this instance. */
  readonly after: InstanceKey | undefined;
  readonly #limit: number;
  readonly #instances: InstanceHeader[] = [];
  #skip: number;
  #total = 0;
  #hasMore = false;

  constructor(limit: number, offset: number, after: InstanceKey | undefined) {
    this.#limit = limit;
    this.#skip = offset;
    this.after = after;
  }

  take(rows: Matches, slot: number): void {
    this.#total++;
    if (this.#hasMore || (this.after && compareKeys(rows.registrationAt(slot), this.after) <= 0)) return;
    if (this.#skip > 0) this.#skip--;
    else if (this.#instances.length < this.#limit) this.#instances.push(rows.at(slot));
    else this.#hasMore = true;
  }

  /**
   * The most further matches that the page needs. It also bounds the services to read if each has at least one match.
   */
  get wanted(): number {
    return this.#skip + this.#limit - this.#instances.length + 1;
  }

  get isFull(): boolean {
    return this.#hasMore;
  }

  /**
   * Skips a service whose `size` instances all match, if they all fall within the offset. Returns whether it was
   * skipped.
   */
  passes(name: string, size: number): boolean {
    if (name === this.after?.name || this.#skip < size) return false;
    this.#skip -= size;
    this.#total += size;
    return true;
  }

  /** Returns the position in a service's sorted slots from which on the rows lie behind the cursor. */
  beginIn(name: string, rows: RowReader, slots: readonly number[]): number {
    return name === this.after?.name
      ? lowerBound(slots, `${this.after.id}\0`, (slot) => rows.registrationAt(slot).id)
      : 0;
  }

  /** Adds all matches of one service, in any order. They are sorted only if the page may include some of them. */
  takeService(name: string, rows: Matches, matches: readonly number[]): void {
    const isPassed = this.#hasMore || (this.after !== undefined && name < this.after.name);
    if (!isPassed && (name === this.after?.name || this.#skip < matches.length)) {
      const byId = (a: number, b: number): number => compare(rows.registrationAt(a).id, rows.registrationAt(b).id);
      for (const slot of [...matches].sort(byId)) this.take(rows, slot);
      return;
    }
    if (!isPassed) this.#skip -= matches.length;
    this.#total += matches.length;
  }

  /** Works like `takeService` for matches from several catalogs. */
  takeInstances(name: string, instances: readonly InstanceHeader[]): void {
    const at = (position: number): InstanceHeader => instances[position] as InstanceHeader;
    this.takeService(name, { at, registrationAt: (position) => at(position).registration }, [...instances.keys()]);
  }

  /** Makes the objects of the page's instances, in slices. */
  *selection(): Sliced<Selection> {
    const instances: Instance[] = [];
    for (const row of this.#instances) {
      instances.push(instanceOf(row));
      if (slice.isOver()) yield;
    }
    return { instances, total: this.#total, hasMore: this.#hasMore };
  }
}

function compareKeys(a: InstanceKey, b: InstanceKey): number {
  return compare(a.name, b.name) || compare(a.id, b.id);
}

function compare(a: string, b: string): number {
  return a < b ? -1 : a > b ? 1 : 0;
}
