/** Says what the registry must have heard from the callers of a service, and what it may have heard. */

import { reconnectMs, tracesAt } from './bounds.ts';
import type { Service } from './day.ts';
import type { Fleet } from './fleet.ts';
import { SeenCalls } from './seen-calls.ts';
import { deaths, type Period, type Place, silences, type Witness } from './truth.ts';

/** An alarm must begin within the first time after the first failed call, and end within the second after the repair. */
export const raisedMs = 30_000;
const endedMs = 60_000;

/** A caller of the fleet tries each instance within this time, unless it calls seldom. */
const roundMs = 3_000;

/** A caller that calls seldom raises the alarm with its fifth failure at one instance, and two reports. */
const seldomRounds = 6;

export class Hearing {
  readonly #fleet: Fleet;
  readonly #service: Service;

  constructor(fleet: Fleet, service: Service) {
    this.#fleet = fleet;
    this.#service = service;
  }

  get places(): Place[] {
    return this.#fleet.truth.placesOf(this.#service.label);
  }

  /** Returns the places whose hidden fault the registry must know from one of these witnesses. */
  failing(witnesses = this.#witnesses): Place[] {
    const heard = witnesses.filter((each) => this.isHeard(each) && !this.maySeemCutOff(each));
    const isReported = (place: Place, dueMs: number) =>
      place.hiddenFaults.some((each) => each.share === undefined && this.#hasLasted(each, dueMs)) &&
      this.isSteady(place, dueMs);
    return this.places.filter((place) => heard.some((each) => isReported(place, this.#dueMsOf(each))));
  }

  /** Returns the witnesses whose firewall before all services the registry must know. */
  walled(): Witness[] {
    const due = this.#fleet.truth.callerFaults.filter(
      (each) => each.kind === 'firewall' && !each.to && this.#hasLasted(each, this.#dueMsOf()),
    );
    if (!this.places.some((place) => this.isSteady(place))) return [];
    return this.#witnesses.filter(
      (each) => !each.place && this.isHeard(each) && due.some(({ host }) => host === each.host),
    );
  }

  /** Whether the registry has had no reason to keep calls away from the place. */
  isSteady(place: Place, fromMs = this.#dueMsOf()): boolean {
    return tracesAt(this.#fleet.truth, place, fromMs).length === 0;
  }

  /** Whether the witness has run, and has reached the members, for long enough. */
  isHeard(witness: Witness, dueMs = this.#dueMsOf(witness)): boolean {
    return witness.sinceMs < dueMs && this.#gapsOf(witness).every(({ untilMs }) => untilMs + reconnectMs < dueMs);
  }

  /**
   * Returns since when the registry must have heard that all calls of these callers to one of these places fail, whatever
   * has restarted since. It is infinite if that is not certain.
   */
  outageSinceMs(places: readonly Place[], callers?: readonly string[]): number {
    const { truth } = this.#fleet;
    const witnesses = truth.witnesses.filter(({ name }) => callers?.includes(name) ?? true);
    const gaps = [
      ...witnesses.flatMap((each) => this.#gapsOf(each)),
      ...places.flatMap((each) => each.since(0, silences)),
    ];
    const heardMs = Math.max(0, ...gaps.map(({ untilMs }) => untilMs + reconnectMs));
    const sinceMsAt = (place: Place) => {
      const failsMs = new SeenCalls(truth, [place], callers).allFailSinceMs();
      // The calls to a process that has died are no outage of calls.
      const faultMs = Math.min(
        ...[...place.hiddenFaults, ...witnesses.flatMap(({ host }) => truth.faultsOf(host, place.service, failsMs))]
          .filter(({ untilMs }) => untilMs > failsMs + raisedMs)
          .map(({ fromMs }) => fromMs),
      );
      return Math.max(failsMs, faultMs, heardMs);
    };
    return Math.min(...places.map(sinceMsAt));
  }

  /** Whether a caller with one of these names may have reported that it could not send its calls. */
  mayLackFiles(names: readonly string[]): boolean {
    const { truth } = this.#fleet;
    return truth.witnesses.some(
      ({ name, host }) => names.includes(name) && truth.lacksFiles(host, truth.nowMs - endedMs),
    );
  }

  /** Whether the registry must know that a process of this service cannot send its calls. */
  lacksFiles(): boolean {
    const { truth } = this.#fleet;
    const due = truth.callerFaults.filter((each) => each.kind === 'no-files' && this.#hasLasted(each, this.#dueMsOf()));
    return truth.witnesses.some(
      (each) =>
        each.place?.service === this.#service &&
        this.isSteady(each.place) &&
        this.isHeard(each) &&
        due.some(({ host }) => host === each.host),
    );
  }

  mayBeReported(places = this.places): boolean {
    return this.#witnesses.some((each) => places.some((place) => this.mayHaveFailed(place, each)));
  }

  mayHaveFailed(place: Place, witness: Witness, hidden = place.hiddenFaults): boolean {
    const { truth } = this.#fleet;
    const fromMs = truth.nowMs - endedMs - this.#delayMsOf(witness);
    // A host that moves during a cut cannot register its new address, so callers keep trying the former one.
    if (truth.attempts.at([place], fromMs).some((each) => each.witness === witness && each.isAtFormerAddress))
      return true;
    const formerAddresses = [...truth.addresses.values()].filter((each) => each.host === place.host).slice(0, -1);
    const faults = [...hidden, ...formerAddresses, ...place.since(fromMs, [...deaths, 'moved'])];
    return [...truth.faultsOf(witness.host, place.service, fromMs), ...faults].some(({ untilMs }) => untilMs > fromMs);
  }

  /** A caller cannot tell its own firewall from several services to which no connection can be made. */
  maySeemCutOff(witness: Witness): boolean {
    if (witness.place) return false;
    const closed = (place: Place) => place.hiddenFaults.filter(({ kind }) => kind === 'wrong-port');
    return this.holdsForSeveralServices(
      (place) => this.mayHaveFailed(place, witness, closed(place)) || !this.isSteady(place),
    );
  }

  holdsForSeveralServices(holds: (place: Place) => boolean): boolean {
    const { day, truth } = this.#fleet;
    return (
      new Set(day.services.filter(({ label }) => truth.placesOf(label).every(holds)).map(({ name }) => name)).size > 1
    );
  }

  get #witnesses(): Witness[] {
    return this.#fleet.truth.witnesses.filter(({ place }) => !place || place.service.calls === this.#service.label);
  }

  /** The registry must know of the calls that have failed since this time. */
  #dueMsOf(witness?: Witness): number {
    return this.#fleet.truth.nowMs - raisedMs - roundMs - this.#delayMsOf(witness);
  }

  #delayMsOf(witness?: Witness): number {
    const everyMs = witness?.place?.service.callEveryMs ?? 0;
    return everyMs > roundMs ? seldomRounds * everyMs * this.places.length : 0;
  }

  #gapsOf({ cuts, place }: Witness): Period[] {
    return [...cuts, ...this.#fleet.truth.outages, ...(place?.since(0, ['hung']) ?? [])];
  }

  #hasLasted({ fromMs, untilMs }: Period, dueMs: number): boolean {
    return fromMs <= dueMs && untilMs > this.#fleet.truth.nowMs;
  }
}
