/** A list of numbers that finds its first or last number above a bound in logarithmic time. */
export class MaxTree {
  /** The first level has the numbers. Each further level has the maxima of the pairs in the level before it. */
  readonly #levels: number[][] = [[]];

  get max(): number {
    return this.#at(this.#levels.length - 1, 0);
  }

  /** @param index is at most the length of the list */
  set(index: number, value: number): void {
    for (let [level, at, max] = [0, index, value]; ; level++, at >>= 1) {
      const numbers = this.#levels[level] ?? [];
      this.#levels[level] = numbers;
      numbers[at] = max;
      if (numbers.length === 1) return;
      max = Math.max(max, this.#at(level, at ^ 1));
    }
  }

  /** Returns the index of the first or the last number that is at least `bound`, or -1. The bound must be finite. */
  find(bound: number, end: 'first' | 'last'): number {
    if (this.max < bound) return -1;
    let at = 0;
    for (let level = this.#levels.length - 2; level >= 0; level--) {
      const preferred = 2 * at + Number(end === 'last');
      at = this.#at(level, preferred) >= bound ? preferred : preferred ^ 1;
    }
    return at;
  }

  #at(level: number, index: number): number {
    return this.#levels[level]?.[index] ?? Number.NEGATIVE_INFINITY;
  }
}
