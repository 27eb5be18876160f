import { type Sliced, slice } from './slices.ts';

/** A list that can be read several times, and whose items may be made only while they are read. An array is one too. */
export interface LazyList<T> extends Iterable<T> {
  readonly length: number;
}

export function mapped<From, To>(list: LazyList<From>, make: (item: From) => To): LazyList<To> {
  return {
    length: list.length,
    *[Symbol.iterator]() {
      for (const item of list) yield make(item);
    },
  };
}

/** Makes the items of the lists in slices, and returns them in one array. */
export function* collecting<T>(lists: readonly Iterable<T>[]): Sliced<T[]> {
  const all: T[] = [];
  for (const list of lists) {
    for (const item of list) {
      all.push(item);
      if (slice.isOver()) yield;
    }
  }
  return all;
}

/** Yields the items in arrays of at most `size`. */
export function* inGroups<T>(items: Iterable<T>, size: number): Iterable<T[]> {
  const group: T[] = [];
  for (const item of items) if (group.push(item) === size) yield group.splice(0);
  if (group.length > 0) yield group;
}

export function* atMost<T>(items: Iterable<T>, most: number): Iterable<T> {
  let left = most;
  for (const item of items) {
    if (left-- === 0) return;
    yield item;
  }
}
