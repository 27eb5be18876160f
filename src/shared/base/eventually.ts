/**
 * A result that is a promise only if it had to wait. This matters on hot paths: each promise slows a lookup by a few
 * percent.
 */
export type Eventually<T> = T | Promise<T>;

/** Works like `Promise.then`, but calls `next` synchronously if the value is not a promise. */
export function andThen<T, U>(value: Eventually<T>, next: (value: T) => Eventually<U>): Eventually<U> {
  return value instanceof Promise ? value.then(next) : next(value);
}
