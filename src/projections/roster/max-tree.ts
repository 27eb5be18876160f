/** A list of numbers that finds its first or last number above a bound in logarithmic time. */
export class MaxTree {
  /** The first layer has the numbers. Each further layer has the maxima of the pairs in the layer before it. */
  readonly #layers: number[][] = [[]];

  get max(): number {
    return this.#at(this.#layers.length - 1, 0);
  }

  /** @param index is at most the length of the list */
  set(index: number, value: number): void {
    for (let [layer, at, max] = [0, index, value]; ; layer++, at >>= 1) {
      const numbers = this.#layers[layer] ?? [];
      this.#layers[layer] = numbers;
      numbers[at] = max;
      if (numbers.length === 1) return;
      max = Math.max(max, this.#at(layer, at ^ 1));
    }
  }

  /** Returns the index of the first or the last number that is at least `bound`, or -1. The bound must be finite. */
  find(bound: number, end: 'first' | 'last'): number {
    if (this.max < bound) return -1;
    let at = 0;
    for (let layer = this.#layers.length - 2; layer >= 0; layer--) {
      const preferred = 2 * at + Number(end === 'last');
      at = this.#at(layer, preferred) >= bound ? preferred : preferred ^ 1;
    }
    return at;
  }

  #at(layer: number, index: number): number {
    return this.#layers[layer]?.[index] ?? Number.NEGATIVE_INFINITY;
  }
}
