/** Promise 2: the living stay. */

import { reconnectMs, tracesAt } from '../bounds.ts';
import type { Caller } from '../callers.ts';
import type { Fleet } from '../fleet.ts';
import type { Place } from '../truth.ts';

/** Judges the choices of one caller. */
export class LivingStay {
  readonly #fleet: Fleet;
  readonly #caller: Caller;
  /** The living places in the caller's previous choice. */
  #had: readonly Place[] = [];

  constructor(fleet: Fleet, caller: Caller) {
    this.#fleet = fleet;
    this.#caller = caller;
  }

  judge(choice: readonly string[]): void {
    const { truth, story } = this.#fleet;
    const owed = this.#had.find((place) => this.#isOwed(place));
    this.#had = choice.flatMap((address) => {
      const { place, leftMs } = truth.at(address);
      return place?.answers && leftMs === Infinity ? place : [];
    });
    if (!owed) return;
    const check = tracesAt(truth, owed, truth.nowMs).includes('cut') ? '2-lost-after-cut' : '2-living-lost';
    story.expect(check, this.#had.length > 0, `${this.#caller.name} has nothing left, although ${owed.label} answers`);
  }

  /** A caller ends with its host, and the one that starts after the boot has had nothing yet. */
  forget(): void {
    this.#had = [];
  }

  /** Whether nothing has happened to the place, other than a silence of its engine, or a cut that the caller has shared. */
  #isOwed(place: Place): boolean {
    const { truth } = this.#fleet;
    if (tracesAt(truth, place, truth.nowMs).some((kind) => kind !== 'cut' && kind !== 'engine')) return false;
    const { cuts } = this.#caller.machine;
    return place
      .since(truth.nowMs - reconnectMs, ['cut'])
      .every(({ fromMs, untilMs }) =>
        cuts.some((own) => own.fromMs <= fromMs && own.untilMs >= Math.min(untilMs, truth.nowMs)),
      );
  }
}
