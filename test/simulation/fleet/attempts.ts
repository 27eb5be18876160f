/** Records each attempt of the callers that report, so that the numbers in a report can be compared with what they saw. */

import type { Place, Witness } from './truth.ts';

export interface Attempt {
  readonly witness: Witness;
  /** The place to which the address led, or had once led. */
  readonly place: Place;
  /** When the attempt ended. */
  readonly atMs: number;
  /** It is `undefined` for an attempt that has worked. */
  readonly failure: string | undefined;
  /** Whether the caller has sent an earlier attempt of the same call. A report counts a call at its first attempt. */
  readonly isRetry?: boolean;
  /** Whether the host had left the address. */
  readonly isAtFormerAddress?: boolean;
}

export class Attempts {
  readonly #byPlace = new Map<Place, Attempt[]>();
  /** The attempts that a caller could not send. */
  readonly unsent: Pick<Attempt, 'witness' | 'atMs'>[] = [];

  note(attempt: Attempt): void {
    const known = this.#byPlace.get(attempt.place);
    if (known) known.push(attempt);
    else this.#byPlace.set(attempt.place, [attempt]);
  }

  /** Returns the attempts at these places since a time, with the oldest first. */
  at(places: readonly Place[], fromMs = 0): Attempt[] {
    return places
      .flatMap((place) => {
        const all = this.#byPlace.get(place) ?? [];
        return all.slice(all.findLastIndex(({ atMs }) => atMs < fromMs) + 1);
      })
      .sort((one, other) => one.atMs - other.atMs);
  }
}
