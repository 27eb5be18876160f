import { lowerBound } from '../../base/sorted-keys.ts';

/** An array that grows gets room for 16 more elements, and a copy does not. Most lists have one or two. */
const mostCopied = 8;

/**
 * Who has one value of an index: how many always, and who they are while they are few. A list of nearly everybody is of no
 * use to a search.
 *
 * Whoever is held has the value, whatever happens. So nobody is missing when as many are held as have it.
 */
export class Postings<T extends string | number> {
  readonly #limit: number;
  readonly #incomplete: Set<object>;
  #size = 0;
  /**
   * In order; `null` while there are too many. Hundreds of these can grow in one registration. An array of thousands is copied in
   * microseconds, a set in a millisecond.
   */
  #held: T[] | null = [];

  /**
   * @param limit So many are few. They are forgotten above twice as many only, lest a number that goes up and down about
   *   the limit costs a search for them each time.
   * @param incomplete holds the postings that became few again, until they know each of their members
   */
  constructor(limit: number, incomplete: Set<object>) {
    this.#limit = limit;
    this.#incomplete = incomplete;
  }

  get size(): number {
    return this.#size;
  }

  /** Everybody who has the value, in order; `null` where that is not known. */
  get members(): readonly T[] | null {
    return this.#held?.length === this.#size ? this.#held : null;
  }

  /** Takes one who was not there. */
  add(member: T): void {
    this.#size++;
    if (this.#held === null) return;
    this.#hold(this.#held, member);
    if (this.#size <= 2 * this.#limit) return;
    this.#held = null;
    this.#incomplete.delete(this);
  }

  /** Takes out one who was there. */
  remove(member: T): void {
    this.#size--;
    if (this.#held === null) {
      if (this.#size > this.#limit) return;
      this.#held = [];
      this.#incomplete.add(this);
    } else {
      const position = lowerBound(this.#held, member);
      if (this.#held[position] === member) this.#held.splice(position, 1);
    }
    this.#endIfComplete();
  }

  /** Is told of one who is there, and may not be held. */
  restore(member: T): void {
    if (this.#held === null || this.#held.length === this.#size) return;
    if (this.#held[lowerBound(this.#held, member)] !== member) this.#hold(this.#held, member);
    this.#endIfComplete();
  }

  #hold(held: T[], member: T): void {
    if (held.length < mostCopied) this.#held = held.toSpliced(lowerBound(held, member), 0, member);
    // Most are new, so they have the greatest lease id.
    else if ((held.at(-1) as T) < member) held.push(member);
    else held.splice(lowerBound(held, member), 0, member);
  }

  #endIfComplete(): void {
    if (this.#held?.length === this.#size) this.#incomplete.delete(this);
  }
}
