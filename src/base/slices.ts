import type { Clock } from './clock.ts';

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

type Stopwatch = Pick<Clock, 'monotonicMs'>;

const sliceMs = 2;

/** The first slice is done at once, and many may begin in one turn of the event loop. */
const firstSliceMs = 0.25;

/** Reading the clock takes as long as a short step, so it is read after this many. */
const stepsPerReading = 16;

/** For a step that can take a millisecond: the clock is read after it. */
export const longStep = stepsPerReading;

/** Assumed between two readings if the clock shows no difference. So in the simulation, a slice has 1,024 steps. */
const assumedMs = sliceMs / 64;

/** Ends slices by the clock. Where they end must not change a result. */
class Pace {
  #clock: Stopwatch | null = null;
  #readMs: number | undefined;
  #leftMs = sliceMs;
  #stepsLeft = stepsPerReading;

  /** Does one slice. Without a clock, or if you call `work.next()` yourself, steps are counted. */
  slice<T>(work: Sliced<T>, clock: Stopwatch | null, isFirst = false): IteratorResult<undefined, T> {
    // Most work ends after a few steps, and never reads the clock.
    this.#begin(clock, isFirst ? firstSliceMs : sliceMs, isFirst ? undefined : clock?.monotonicMs());
    try {
      return work.next();
    } finally {
      this.#begin(null, sliceMs);
    }
  }

  /** Whether the work has to yield now. @param steps done since the last call */
  isOver(steps = 1): boolean {
    this.#stepsLeft -= steps;
    if (this.#stepsLeft > 0) return false;
    const nowMs = this.#clock?.monotonicMs() ?? 0;
    const leftMs = this.#leftMs - (nowMs - (this.#readMs ?? nowMs) || assumedMs);
    this.#begin(this.#clock, leftMs > 0 ? leftMs : sliceMs, nowMs);
    return leftMs <= 0;
  }

  #begin(clock: Stopwatch | null, leftMs: number, readMs?: number): void {
    this.#clock = clock;
    this.#readMs = readMs;
    this.#leftMs = leftMs;
    this.#stepsLeft = stepsPerReading;
  }
}

/** Only one slice runs at a time, so all work shares one pace, and nested generators share the time of their slice. */
export const pace = new Pace();

/** Items that are sorted without a pause. */
const sortedAtOnce = 200;

/** A stable merge sort: `Array.prototype.sort` cannot pause. */
export function* sorting<T>(items: readonly T[], compare: (one: T, other: T) => number): Sliced<T[]> {
  if (items.length <= sortedAtOnce) return items.toSorted(compare);
  const middle = items.length >> 1;
  const first = yield* sorting(items.slice(0, middle), compare);
  const second = yield* sorting(items.slice(middle), compare);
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
