/*
 * V8 stores properties with numeric names in an array that has a slot for every smaller number: "1023", "2200" and
 * "3317" take 40 KB. So objects whose property names a client chooses must be created here or by `JSON.parse`, which
 * both avoid that array. A spread does not avoid it.
 */

/** Once an object has had a property with this name, V8 keeps its numeric properties in a hash table permanently. */
const largeNumber = 2 ** 31;

/** Creates an empty object whose memory depends only on the number of its properties, not on their names. */
export function sparseObject<T>(): Record<string, T> {
  const object: Record<string, T> = {};
  object[largeNumber] = undefined as T;
  delete object[largeNumber];
  return object;
}

/** Works like `Object.fromEntries`, but creates a sparse object if a name may be numeric. */
export function objectOf<T>(entries: readonly (readonly [string, T])[]): Record<string, T> {
  if (!entries.some(([name]) => /^\d/.test(name))) return Object.fromEntries(entries);
  const object = sparseObject<T>();
  // Properties are defined instead of assigned, so that `__proto__` is a property like any other.
  for (const [name, value] of entries) {
    Object.defineProperty(object, name, { value, enumerable: true, writable: true, configurable: true });
  }
  return object;
}

/** Returns a sparse copy of an object from a library if it has numeric properties. `Object.keys` lists those first. */
export function asSparse<T extends object>(object: T): T {
  const [first = ''] = Object.keys(object);
  return /^\d/.test(first) ? (objectOf(Object.entries(object)) as T) : object;
}
