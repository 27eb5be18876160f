import type { LogStart } from '../raft/types.ts';

/** Tracks where the stored log begins and ends, and the term of each entry. */
export class LogPositions {
  /** The first index of each term, in order. The first element is the position just before the log. */
  #terms: LogStart[];
  #lastIndex: number;

  constructor(start: LogStart) {
    this.#terms = [start];
    this.#lastIndex = start.index;
  }

  get start(): LogStart {
    return this.#terms[0] ?? { index: 0, term: 0 };
  }

  get last(): LogStart {
    return this.at(this.#lastIndex);
  }

  /** Returns `null` if the index is outside the log. */
  termAt(index: number): number | null {
    if (index > this.#lastIndex) return null;
    return this.#terms.findLast((first) => first.index <= index)?.term ?? null;
  }

  /** @throws RangeError if the index is outside the log */
  at(index: number): LogStart {
    const term = this.termAt(index);
    if (term === null) throw new RangeError(`The log has no entry ${index}.`);
    return { index, term };
  }

  contains({ index, term }: LogStart): boolean {
    return this.termAt(index) === term;
  }

  /** Replaces everything after `before`. The log starts again there if it does not contain that position. */
  replaceAfter(before: LogStart, entries: readonly { readonly index: number; readonly term: number }[]): void {
    this.#terms = this.contains(before) ? this.#terms.filter(({ index }) => index <= before.index) : [before];
    let { term } = before;
    for (const entry of entries) {
      if (entry.term !== term) this.#terms.push({ index: entry.index, term: entry.term });
      term = entry.term;
    }
    this.#lastIndex = before.index + entries.length;
  }

  /** Forgets the entries up to `throughIndex`. */
  compact(throughIndex: number): void {
    this.#terms = [this.at(throughIndex), ...this.#terms.filter(({ index }) => index > throughIndex)];
  }
}
