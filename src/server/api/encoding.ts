import { type Sliced, slice } from '../../shared/base/slices.ts';

/**
 * How many bytes of a response are encoded without a pause. The limit counts bytes, because a record can be 20 times as
 * long as usual.
 */
export const bytesPerSlice = 64 * 1024;

/** Works like `Buffer.concat`, but pauses between slices, because a response can have 50 MB. */
export function* concatenating(
  parts: readonly Uint8Array[],
  allocate: (length: number) => Buffer = Buffer.allocUnsafe,
): Sliced<Buffer> {
  const all = allocate(parts.reduce((sum, { length }) => sum + length, 0));
  let at = 0;
  for (const part of parts) {
    if (slice.isOver()) yield;
    all.set(part, at);
    at += part.length;
  }
  return all;
}

/** Encodes the elements of a list as JSON. */
export interface ElementJson<T> {
  one(element: T): string;
  /** Returns the element's JSON with a leading comma. */
  next(element: T): Buffer;
}
