import { pace, type Sliced } from '../base/slices.ts';

/** Of a response, encoded in one go. Records can be 20 times as long as common ones, so their number says little. */
export const bytesPerSlice = 64 * 1024;

/** As `Buffer.concat`, in slices: the longest responses have 50 MB. */
export function* concatenating(
  parts: readonly Uint8Array[],
  allocate: (length: number) => Buffer = Buffer.allocUnsafe,
): Sliced<Buffer> {
  const all = allocate(parts.reduce((sum, { length }) => sum + length, 0));
  let at = 0;
  for (const part of parts) {
    if (pace.isOver()) yield;
    all.set(part, at);
    at += part.length;
  }
  return all;
}

/** How elements become JSON. */
export interface ElementJson<T> {
  one(element: T): string;
  /** With a comma before it. */
  next(element: T): Buffer;
}
