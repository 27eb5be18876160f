/** Promise 2: the living stay. */

import { reconnectMs, tracesAt } from '../bounds.ts';
import type { Caller } from '../callers.ts';
import type { Fleet } from '../fleet.ts';
import type { Period, Place } from '../truth.ts';

/** The manual states that a cache can miss a shorter cut. */
const watchSilenceMs = 20_000;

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
    if (check === '2-lost-after-cut' && choice.length > 0 && this.#hasHadUnseenCut()) return;
    story.expect(check, this.#had.length > 0, `${this.#caller.name} has nothing left, although ${owed.label} answers`);
  }

  /** A caller ends with its host, and the one that starts after the boot has had nothing yet. */
  forget(): void {
    this.#had = [];
  }

  /**
   * A quiet watch looks like a short cut, and its events have no time. So after such a cut, a view must still offer a last
   * resort, but cannot know which of the instances without traffic is the living one.
   */
  #hasHadUnseenCut(): boolean {
    const { takesAnything, machine } = this.#caller;
    const recent = machine.cuts.filter(({ untilMs }) => untilMs + reconnectMs > this.#fleet.truth.nowMs);
    const isShort = ({ fromMs, untilMs }: Period) => untilMs - fromMs < watchSilenceMs;
    return takesAnything === true && recent.length > 0 && recent.every(isShort);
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
