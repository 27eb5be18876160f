/*
 * V8 keeps members whose names are numbers in an array with a place for each smaller number: "1023", "2200" and "3317" take
 * 40 KB. So objects whose names a client chooses are made here, or by `JSON.parse`, which avoids that. A spread does not.
 */

/** After such a name, V8 keeps the numbered members of an object in a hash table for good. */
const largeNumber = 2 ** 31;

/** An empty object whose memory depends only on how many members it gets. */
export function sparseObject<T>(): Record<string, T> {
  const object: Record<string, T> = {};
  object[largeNumber] = undefined as T;
  delete object[largeNumber];
  return object;
}

/** As `Object.fromEntries`. */
export function objectOf<T>(entries: readonly (readonly [string, T])[]): Record<string, T> {
  if (!entries.some(([name]) => /^\d/.test(name))) return Object.fromEntries(entries);
  const object = sparseObject<T>();
  // Not assigned: a member called __proto__ is one like any other.
  for (const [name, value] of entries) {
    Object.defineProperty(object, name, { value, enumerable: true, writable: true, configurable: true });
  }
  return object;
}

/** For an object that a library has made: a sparse copy if it has numbered members, which are listed first. */
export function asSparse<T extends object>(object: T): T {
  const [first = ''] = Object.keys(object);
  return /^\d/.test(first) ? (objectOf(Object.entries(object)) as T) : object;
}
