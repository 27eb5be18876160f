/**
 * Returns the pause before a retry, which doubles with each failure up to `longestMs`.
 * @param earlierFailures 0 after the first failure in a row
 */
export function backoffMs(firstMs: number, longestMs: number, earlierFailures: number): number {
  return Math.min(longestMs, firstMs * 2 ** earlierFailures);
}

/**
 * Returns between 50 % and 100 % of a pause, so that processes which failed together do not retry together.
 * @param random a random number from 0 to 1
 */
export function jittered(pauseMs: number, random: number): number {
  return pauseMs * (0.5 + random / 2);
}
