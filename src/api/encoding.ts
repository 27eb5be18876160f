import { systemClock } from '../base/runtime/system-environment.ts';
import { Turns } from '../base/runtime/turns.ts';
import { pace, type Sliced } from '../base/slices.ts';

/** Shared by all APIs of this process, which encode long responses in slices. */
export const encodingTurns = new Turns(systemClock);

/** Of a response, encoded in one go. Records can be 20 times as long as common ones, so their number says little. */
export const bytesPerSlice = 64 * 1024;

/** As `Buffer.concat`, in slices: the longest responses have 50 MB. */
export function* concatenating(parts: readonly Uint8Array[]): Sliced<Buffer> {
  const all = Buffer.allocUnsafe(parts.reduce((sum, { length }) => sum + length, 0));
  let at = 0;
  for (const part of parts) {
    if (pace.isOver()) yield;
    all.set(part, at);
    at += part.length;
  }
  return all;
}
