/** A part of promise 6: an instance that answers 500 while its siblings work gets only a bounded number of calls. */

/** docs/calls-reference.md states these limits. */
const errorsBeforePause = 3;
const firstPauseMs = 1_000;
const maxPauseMs = 30_000;

/**
 * Returns how many calls of one caller such an instance may get in this time after its first error. Those are the errors
 * that pause it, the calls that were open beside the last of them, and one test after each pause.
 */
export function mostErrors(withinMs: number, callsAtOnce: number): number {
  let count = errorsBeforePause + callsAtOnce - 1;
  for (let pauseMs = firstPauseMs, atMs = pauseMs; atMs <= withinMs; atMs += pauseMs) {
    count++;
    pauseMs = Math.min(maxPauseMs, 2 * pauseMs);
  }
  return count;
}
