/** Promise 3: planned work keeps the minimum. */

import { checkPace, hasStartedUnheard, isKnown, tracesAt } from '../bounds.ts';
import type { Fleet } from '../fleet.ts';
import { Hearing } from '../hearing.ts';
import type { Stop } from '../operators.ts';
import { deaths, type Place, type Program, type Spell, type SpellKind, silences } from '../truth.ts';

/** Every proof lasts at least until the next probe or heartbeat. */
const proofMs = checkPace.interval * 1_000;

/** A run that was started against failing probes is a repair when they have failed for this long. */
const repairAfterMs = 60_000;

/** A process that registers when it is ready has done so after this time. */
const registeredMs = 900;

/** These leave at most a dead id beside the process that answers. */
const replacements: readonly SpellKind[] = ['killed', 'crashed', 'starting'];

export class MinimumKept {
  readonly #fleet: Fleet;
  /** When a guarded restart last stopped each place. The guard knows of that loss at once, so it is no excuse. */
  readonly #stoppedAtMs = new Map<Place, number>();
  /** The places whose last guarded stop was a reboot whose drain did not cover them. */
  readonly #uncovered = new Set<Place>();
  /** The working places that each bad release has reached. */
  readonly #reached = new Map<Program, Set<Place>>();

  constructor(fleet: Fleet) {
    this.#fleet = fleet;
  }

  /** Judges a guarded restart that is about to stop the process of a place. */
  judge({ place, program, isReboot, stayUpMs, wasDrained, hadFailed, followsFailedRestart }: Stop): void {
    const { truth, story } = this.#fleet;
    const { label, workers } = place.service;
    const minUp = !place.service.declaresMinimum && this.#hasHadPeer(place, isReboot) ? 1 : place.service.minUp;
    this.#stoppedAtMs.set(place, truth.nowMs);
    const { isHosted, declaresMinimum, health } = place.service;
    if (isReboot && !isHosted && !declaresMinimum && health !== 'pods') this.#uncovered.add(place);
    else this.#uncovered.delete(place);
    const hasFailedProbes = truth.nowMs - place.failsProbesSinceMs >= repairAfterMs && !place.has(...silences);
    const isRepair = wasDrained || (hadFailed && !followsFailedRestart && (!place.answers || hasFailedProbes));
    // A process that fails only with its dependency lives, and would answer again.
    const failsByItself = place.hiddenFault !== undefined && place.hiddenFault.kind !== '502';
    const lives = !place.has(...deaths.filter((each) => each !== 'dependency')) && !failsByItself;
    if (minUp === 0 || !lives || isRepair || hasStartedUnheard(place)) return;
    const places = truth.placesOf(label);
    const reported = new Hearing(this.#fleet, place.service).failing();
    const counts = (each: Place) => (each.answers && !reported.includes(each)) || this.#isExcused(each, isReboot);
    const others = places.filter((each) => each !== place && counts(each)).length * workers;
    const stop = `a restart stops ${place.label} while ${others} others answer, and the minimum is ${minUp}`;
    story.expect(isReboot ? '3-reboot-below-minimum' : '3-restart-below-minimum', others >= minUp, stop);
    if (!program || (program.startMs < Infinity && program.livesMs >= Math.max(proofMs, stayUpMs))) return;
    const reached = (this.#reached.get(program) ?? new Set<Place>()).add(place);
    this.#reached.set(program, reached);
    const count = [...reached].filter((each) => each === place || each.installed.at(-1)?.program === program).length;
    const spread = `a bad release reaches ${count} of the ${places.length} hosts of ${label}, whose minimum is ${minUp}`;
    story.expect('3-bad-release-spreads', (places.length - count) * workers >= minUp, spread);
  }

  /**
   * Returns when a guarded restart last stopped a place, or -1. The stop of an uncovered place is known only to other reboots,
   * and only for the ten minutes that the manual states.
   */
  #guardedStopMs(place: Place, isReboot: boolean): number {
    const stoppedMs = this.#stoppedAtMs.get(place) ?? -1;
    if (!this.#uncovered.has(place)) return stoppedMs;
    return isReboot && this.#fleet.truth.nowMs < stoppedMs + 600_000 ? stoppedMs : -1;
  }

  /** A restart keeps one process of a service that had two. A clean stop outside a guarded restart looks like a scale-in. */
  #hasHadPeer(place: Place, isReboot: boolean): boolean {
    return this.#fleet.truth.placesOf(place.service.label).some((each) => {
      const diedMs = each.unbrokenSinceMs(deaths);
      // A reboot also covers a place that somebody has stopped before, which does not make that stop a guarded one.
      const isUnguarded = diedMs > this.#guardedStopMs(each, isReboot) || each.has('unwanted');
      const isScaledIn = isUnguarded && each.since(diedMs, deaths)[0]?.kind === 'stopped';
      return each !== place && each.firstAnswerMs < Infinity && !isScaledIn;
    });
  }

  /** Judges a plain drain that the registry has granted. A place counts with its workers, whatever its number of ids. */
  judgeDrain(place: Place, asked: Spell): void {
    const { truth, story } = this.#fleet;
    const { label, minUp, workers } = place.service;
    if (minUp === 0 || !this.#isSurelyInUse(place, asked)) return;
    const counts = (each: Place) => (each.answers ? !each.has('drained') : this.#isExcused(each, false));
    const others = truth.placesOf(label).filter((each) => each !== place && counts(each)).length * workers;
    const message = `${place.label} is drained while ${others} others serve, and the minimum is ${minUp}`;
    story.expect('3-drain-below-minimum', others >= minUp, message);
  }

  /** The guard lets everybody drain an instance that has failed, or that drains already. */
  #isSurelyInUse(place: Place, asked: Spell): boolean {
    const { truth } = this.#fleet;
    const { health, usesServe, unchanged } = place.service;
    const traces = tracesAt(truth, place, asked.fromMs);
    const harmless = (health === 'heartbeats' && usesServe) || unchanged === 'none' ? replacements : [];
    const isRegistered = place.since(asked.fromMs - registeredMs, deaths).length === 0;
    return isRegistered && traces.filter((kind) => !harmless.includes(kind)).join() === 'drain';
  }

  #isExcused(place: Place, isReboot: boolean): boolean {
    if (place.answers) return false;
    const diedMs = place.unbrokenSinceMs(deaths);
    const isUnplanned = diedMs > this.#guardedStopMs(place, isReboot);
    return place.firstAnswerMs <= diedMs && isUnplanned && !isKnown(this.#fleet.truth, place, deaths);
  }
}
