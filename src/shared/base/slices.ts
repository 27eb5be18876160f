import type { Clock } from './clock.ts';

/**
 * Long work, written as a generator that yields wherever it may pause. It does not depend on the event loop: the caller
 * that drives it decides what runs during each pause.
 */
export type Sliced<T> = Generator<undefined, T>;

/** Runs sliced work to its end without pausing. */
export function inOneGo<T>(work: Sliced<T>): T {
  let step = work.next();
  while (!step.done) step = work.next();
  return step.value;
}

type Stopwatch = Pick<Clock, 'monotonicMs'>;

const sliceMs = 2;

/**
 * The first slice is shorter, because it runs synchronously, and many tasks may begin in one iteration of the event loop.
 */
const firstSliceMs = 0.25;

/** The clock is read once in this many steps, because reading it takes as long as a short step. */
const stepsPerReading = 16;

/** Pass this to `isOver` for a step that can take a millisecond, so that the clock is read after every such step. */
export const longStep = stepsPerReading;

/**
 * The time that is assumed between two readings if the clock has not moved. In the simulation, a slice thus has 1,024
 * steps.
 */
const assumedMs = sliceMs / 64;

/** Decides by the clock when sliced work must yield. The result of the work must not depend on where it yields. */
class Slice {
  #clock: Stopwatch | null = null;
  #readMs: number | undefined;
  #leftMs = sliceMs;
  #stepsLeft = stepsPerReading;

  /**
   * Runs one slice of the work. Without a clock, or if you call `work.next()` yourself, a slice ends after a number of
   * steps.
   */
  run<T>(work: Sliced<T>, clock: Stopwatch | null, isFirst = false): IteratorResult<undefined, T> {
    // The first slice does not read the clock at its start, because most work ends after a few steps.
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

/** Only one slice runs at a time, so all work shares this object, and nested generators share its time. */
export const slice = new Slice();

/** @param most the work ends when it has kept this many items */
export function* filtering<T>(items: Iterable<T>, isKept: (item: T) => unknown, most = Infinity): Sliced<T[]> {
  const kept: T[] = [];
  for (const item of items) {
    if (isKept(item) && kept.push(item) === most) break;
    if (slice.isOver()) yield;
  }
  return kept;
}

/** Returns the first wanted item, and reads no further. */
export function* finding<T>(items: Iterable<T>, isWanted: (item: T) => unknown): Sliced<T | undefined> {
  for (const item of items) {
    if (isWanted(item)) return item;
    if (slice.isOver()) yield;
  }
  return undefined;
}

export function* groupingBy<Key, T>(items: Iterable<T>, findKey: (item: T) => Key): Sliced<Map<Key, T[]>> {
  const groups = new Map<Key, T[]>();
  for (const item of items) {
    const key = findKey(item);
    if (!groups.get(key)?.push(item)) groups.set(key, [item]);
    if (slice.isOver()) yield;
  }
  return groups;
}

/** The most items that are sorted without a pause. */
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
      if (slice.isOver()) yield;
    }
    sorted.push(item);
    if (slice.isOver()) yield;
  }
  return sorted.concat(first.slice(next));
}
