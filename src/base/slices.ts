/**
 * Long work is written as a generator that yields wherever others may have their turn. It knows no loop: whoever drives
 * it decides what happens in between, and how long.
 */
export type Sliced<T> = Generator<undefined, T>;

/** Does all of it without a pause. */
export function inOneGo<T>(work: Sliced<T>): T {
  let step = work.next();
  while (!step.done) step = work.next();
  return step.value;
}

/** The first slice is this much shorter: it is done at once, and many may begin at a time. */
const firstSliceDivisor = 8;

/** Items that are sorted without a pause. */
const sortedAtOnce = 200;

/** Says after how many steps it is time for a pause. */
export class Pace {
  readonly #sliceSteps: number;
  #left: number;

  constructor(sliceSteps: number) {
    this.#sliceSteps = sliceSteps;
    this.#left = Math.ceil(sliceSteps / firstSliceDivisor);
  }

  /** @param steps done since it was last asked */
  isOver(steps = 1): boolean {
    this.#left -= steps;
    if (this.#left > 0) return false;
    this.#left = this.#sliceSteps;
    return true;
  }
}

/** A stable merge sort: `Array.prototype.sort` cannot pause. */
export function* sorting<T>(items: readonly T[], compare: (one: T, other: T) => number, pace: Pace): Sliced<T[]> {
  if (items.length <= sortedAtOnce) return items.toSorted(compare);
  const middle = items.length >> 1;
  const first = yield* sorting(items.slice(0, middle), compare, pace);
  const second = yield* sorting(items.slice(middle), compare, pace);
  const sorted: T[] = [];
  let next = 0;
  for (const item of second) {
    for (; next < first.length && compare(first[next] as T, item) <= 0; next++) {
      sorted.push(first[next] as T);
      if (pace.isOver()) yield;
    }
    sorted.push(item);
    if (pace.isOver()) yield;
  }
  return sorted.concat(first.slice(next));
}
