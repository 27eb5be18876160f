/**
 * Returns the number at which the revisions and lease ids of a new cluster start: 100 for each millisecond from 1970 to
 * its founding. No cluster averages 100,000 changes a second, so it never reaches the numbers of a cluster that was
 * founded later. The registry can thus recognise a revision, an ETag or a lease id from an earlier cluster. The modulo
 * keeps the numbers below 2^53 even if the clock is wrong.
 */
export function revisionAtFounding(wallMs: number): number {
  return (wallMs * 100) % 2 ** 52;
}

/**
 * The wall clocks of two members are assumed to differ by at most this much when a lease id is compared with a time.
 */
export const maxClockDifferenceMs = 1_000;
