import { lowerBound } from '../../../shared/replicated/collections/sorted-keys.ts';

/**
 * Shorter lists are copied on insert, because a growing array reserves 16 spare slots, and most lists have one or two
 * members.
 */
const maxCopied = 8;

/** What the lists of an index share. There can be a million lists, so each holds only one reference to it. */
export interface PostingsIndex {
  /**
   * The size up to which members are listed. A list is dropped only above twice this size, so that a size that
   * fluctuates around the limit does not cause a rebuild each time.
   */
  readonly limit: number;
  /** Holds a list from when it shrinks to `limit` until it knows all its members again. */
  readonly incomplete: Set<object>;
}

/**
 * A posting list: the members that have one value of an index. It always knows their number, but lists them only while
 * they are few, because a list of nearly all instances does not speed up a search.
 *
 * Invariant: every listed member has the value. So the list is complete when its length equals `size`.
 */
export class Postings<T extends string | number> {
  readonly #index: PostingsIndex;
  #size = 0;
  /**
   * The sorted members; `null` while there are too many. It is an array because one registration can grow hundreds of
   * lists, and an array of thousands is copied in microseconds, while a set takes a millisecond.
   */
  #held: T[] | null = [];
  /** The members that `addAll` has brought are sorted at the first use, because many lists are never used. */
  #isSorted = true;

  constructor(index: PostingsIndex) {
    this.#index = index;
  }

  get size(): number {
    return this.#size;
  }

  /** All members that have the value, sorted; `null` if the list is dropped or incomplete. */
  get members(): readonly T[] | null {
    if (!this.#isSorted) this.#sort();
    return this.#held?.length === this.#size ? this.#held : null;
  }

  /** Adds a member, which must not have had the value before. */
  add(member: T): void {
    this.#size++;
    if (this.#held === null) return;
    if (this.#isSorted) this.#hold(this.#held, member);
    else this.#held.push(member);
    if (this.#size <= 2 * this.#index.limit) return;
    this.#held = null;
    this.#index.incomplete.delete(this);
  }

  /** Works like `add` for each member. Use it only before the first removal, while the list cannot be incomplete. */
  addAll(members: readonly T[]): void {
    this.#size += members.length;
    if (this.#size > 2 * this.#index.limit) this.#held = null;
    if (this.#held === null || members.length === 0) return;
    this.#held.push(...members);
    this.#isSorted = false;
  }

  #sort(): void {
    this.#held?.sort((one, other) => (one < other ? -1 : 1));
    this.#isSorted = true;
  }

  /** Removes a member, which must have had the value. */
  remove(member: T): void {
    if (!this.#isSorted) this.#sort();
    this.#size--;
    if (this.#held === null) {
      if (this.#size > this.#index.limit) return;
      this.#held = [];
      this.#index.incomplete.add(this);
    } else {
      const position = lowerBound(this.#held, member);
      if (this.#held[position] === member) this.#held.splice(position, 1);
    }
    this.#endIfComplete();
  }

  /** Lists a member that is already counted, if an incomplete list lacks it. */
  restore(member: T): void {
    if (this.#held === null || this.#held.length === this.#size) return;
    if (this.#held[lowerBound(this.#held, member)] !== member) this.#hold(this.#held, member);
    this.#endIfComplete();
  }

  #hold(held: T[], member: T): void {
    if (held.length < maxCopied) this.#held = held.toSpliced(lowerBound(held, member), 0, member);
    // Most added members are new instances, which have the highest lease id.
    else if ((held.at(-1) as T) < member) held.push(member);
    else held.splice(lowerBound(held, member), 0, member);
  }

  #endIfComplete(): void {
    if (this.#held?.length === this.#size) this.#index.incomplete.delete(this);
  }
}
