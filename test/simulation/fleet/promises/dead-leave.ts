/** Promise 1: the dead leave. */

import {
  hasReopenedUnchecked,
  isDeclaredPassing,
  isKnown,
  isNoticed,
  mayBeLastAddress,
  reconnectMs,
  standingOf,
} from '../bounds.ts';
import type { Caller } from '../callers.ts';
import type { Fleet } from '../fleet.ts';
import { deaths } from '../truth.ts';

/** Judges the choices of one caller. */
export class DeadLeave {
  readonly #fleet: Fleet;
  readonly #caller: Caller;
  /** This maps each dead address that has left the caller's choice to the time of its death. */
  readonly #left = new Map<string, number>();

  constructor(fleet: Fleet, caller: Caller) {
    this.#fleet = fleet;
    this.#caller = caller;
  }

  judge(choice: readonly string[]): void {
    const { truth, story } = this.#fleet;
    const { name, service, machine, takesAnything, getsLastAddresses } = this.#caller;
    if (machine.cuts.some(({ untilMs }) => untilMs + reconnectMs > truth.nowMs)) return;
    const hasBetter = truth.placesOf(service.label).some((place) => standingOf(truth, place) === 'serves');
    if (takesAnything && !hasBetter) return;
    for (const address of [...truth.addresses.keys()].map((ip) => `${ip}:${service.port}`)) {
      const { place, leftMs } = truth.at(address);
      if (!place || isDeclaredPassing(truth, place)) continue;
      const isGone = !choice.includes(address);
      const chooses = `${name} chooses ${place.label} at ${address}`;
      const diedMs = Math.min(leftMs, place.unbrokenSinceMs(deaths));
      // A name that would otherwise be empty has its last addresses.
      if (getsLastAddresses && !hasBetter && mayBeLastAddress(truth, place, diedMs)) continue;
      if (this.#left.get(address) === diedMs && !hasReopenedUnchecked(truth, place, diedMs)) {
        story.expect('1-dead-returns', isGone, `${chooses} again, although it has not answered since`);
      } else if (isNoticed(truth, place, diedMs)) {
        const check = diedMs === leftMs ? '1-old-address-stays' : '1-dead-stays';
        story.expect(check, isGone, `${chooses}, where nothing has answered since ${Math.floor(diedMs / 1_000)}s`);
        if (isGone) this.#left.set(address, diedMs);
      } else if (hasBetter && isKnown(truth, place, ['drained'])) {
        story.expect('1-drained-returns', isGone, `${chooses}, although nobody has ended its drain`);
      }
    }
  }
}
