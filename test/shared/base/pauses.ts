import { onTestFinished } from 'vitest';
import { type Sliced, slice } from '../../../src/shared/base/slices.ts';

/** Ends slices after so many steps, until the end of the test. A spy would keep millions of calls. */
export function pauseEvery(steps: number): void {
  let done = 0;
  slice.isOver = () => ++done % steps === 0;
  onTestFinished(() => void Reflect.deleteProperty(slice, 'isOver'));
}

/** The number of slices, if a millisecond passes between two readings of the clock. */
export function slicesOfSlow(work: Sliced<unknown>, inPause = () => {}): number {
  let nowMs = 0;
  const clock = { monotonicMs: () => nowMs++ };
  let slices = 1;
  for (; !slice.run(work, clock).done; slices++) inPause();
  return slices;
}
