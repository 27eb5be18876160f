/** A result that is a promise only if it had to wait. Each promise costs a few percent of a lookup. */
export type Eventually<T> = T | Promise<T>;

/** As `then`, but at once if the value is there. */
export function andThen<T, U>(value: Eventually<T>, next: (value: T) => Eventually<U>): Eventually<U> {
  return value instanceof Promise ? value.then(next) : next(value);
}
