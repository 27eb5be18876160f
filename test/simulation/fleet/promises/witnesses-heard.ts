/** A part of promises 4 and 5: a fault that only callers see raises an alarm, which names the right instance or caller. */

import { reconnectMs, tracesAt } from '../bounds.ts';
import type { Service } from '../day.ts';
import type { Fleet } from '../fleet.ts';
import type { Reports } from '../reports.ts';
import { deaths, type Period, type Place, type Witness } from '../truth.ts';

/** An alarm must begin within the first time after the first failed call, and end within the second after the repair. */
const raisedMs = 30_000;
const endedMs = 60_000;

/** A caller of the fleet tries each instance within this time. */
const roundMs = 3_000;

/** Judges the reports on one service. */
export class WitnessesHeard {
  readonly #fleet: Fleet;
  readonly #service: Service;

  constructor(fleet: Fleet, service: Service) {
    this.#fleet = fleet;
    this.#service = service;
  }

  judgeAlarm({ problem, row, verdict, headline }: Reports): void {
    const { story, truth } = this.#fleet;
    const reads = `${this.#service.label} reads "${verdict?.state}"`;
    for (const { label } of this.#failing())
      story.expect('4-failing-calls-unreported', !!problem && !!row, `${reads}, although all calls to ${label} fail`);
    for (const { host } of this.#walled()) {
      const isCalm = headline.includes('no service needs attention');
      story.expect('4-firewall-unreported', !isCalm, `status is calm, although ${host} reaches no instance`);
    }
    if (!truth.witnesses.some((each) => this.#places.some((place) => this.#mayHaveFailed(place, each))))
      story.expect('4-false-call-alarm', !verdict?.failing_calls, `${reads}, although its instances answer`);
  }

  judgeCause({ why: { summary }, verdict }: Reports): void {
    const { story, truth } = this.#fleet;
    const { instances = [], callers = [] } = verdict?.failing_calls ?? {};
    for (const { label, host, ids } of this.#failing()) {
      const isNamed =
        [`on ${host}`, ...ids].some((name) => summary.includes(name)) || /\d+ more instance/.test(summary);
      const isListed = ids.some((id) => instances.includes(id));
      story.expect('5-failing-calls-omitted', isNamed && isListed, `why omits that all calls to ${label} fail`);
    }
    for (const { name } of this.#walled()) {
      story.expect('5-firewall-omitted', summary.includes(name), `why omits that ${name} reaches no instance`);
      if (this.#holdsForSeveralServices((place) => this.#isSteady(place)))
        story.expect('5-service-blamed', !callers.includes(name), `why blames a service for the firewall of ${name}`);
    }
    for (const id of instances) {
      const place = this.#places.find(({ ids }) => ids.includes(id));
      const isTrue = truth.witnesses.some(
        (each) => callers.includes(each.name) && place && this.#mayHaveFailed(place, each),
      );
      story.expect('5-false-failing-instance', isTrue, `why says that ${id} fails ${callers}, although it answers`);
    }
    for (const witness of truth.witnesses.filter(({ name }) => summary.includes(`The caller ${name}`)))
      story.expect('5-false-cut-off', this.#maySeemCutOff(witness), `why blames the host of ${witness.name}`);
  }

  get #places(): Place[] {
    return this.#fleet.truth.placesOf(this.#service.label);
  }

  /** The registry must know of the calls that have failed since this time. */
  get #dueMs(): number {
    return this.#fleet.truth.nowMs - raisedMs - roundMs;
  }

  /** Returns the places whose hidden fault the registry must know. */
  #failing(): Place[] {
    if (this.#heard().every((each) => this.#maySeemCutOff(each))) return [];
    return this.#places.filter(
      (place) => place.hiddenFaults.some((each) => this.#isDue(each)) && this.#isSteady(place),
    );
  }

  /** Returns the witnesses whose firewall the registry must know. */
  #walled(): Witness[] {
    const due = this.#fleet.truth.firewalls.filter((each) => this.#isDue(each));
    if (!this.#places.some((place) => this.#isSteady(place))) return [];
    return this.#heard().filter(({ host }) => due.some((each) => each.host === host));
  }

  /** Returns the witnesses that have run, and have reached the members, for long enough. */
  #heard(): Witness[] {
    const { witnesses, outages } = this.#fleet.truth;
    const isOver = ({ untilMs }: Period) => untilMs + reconnectMs < this.#dueMs;
    return witnesses.filter(({ sinceMs, cuts }) => sinceMs < this.#dueMs && [...cuts, ...outages].every(isOver));
  }

  #isDue({ fromMs, untilMs }: Period): boolean {
    return fromMs <= this.#dueMs && untilMs > this.#fleet.truth.nowMs;
  }

  /** Whether the registry has had no reason to keep calls away from the place. */
  #isSteady(place: Place): boolean {
    return tracesAt(this.#fleet.truth, place, this.#dueMs).length === 0;
  }

  #mayHaveFailed(place: Place, { host }: Witness): boolean {
    const { truth } = this.#fleet;
    const fromMs = truth.nowMs - endedMs;
    const formerAddresses = [...truth.addresses.values()].filter((each) => each.host === place.host).slice(0, -1);
    const faults = [...place.hiddenFaults, ...formerAddresses, ...place.since(fromMs, [...deaths, 'moved'])];
    return truth.isWalled(host, fromMs) || faults.some(({ untilMs }) => untilMs > fromMs);
  }

  /** A caller cannot tell its own firewall from several services that have no working instance. */
  #maySeemCutOff(witness: Witness): boolean {
    return this.#holdsForSeveralServices((place) => this.#mayHaveFailed(place, witness) || !this.#isSteady(place));
  }

  #holdsForSeveralServices(holds: (place: Place) => boolean): boolean {
    const { day, truth } = this.#fleet;
    return (
      new Set(day.services.filter(({ label }) => truth.placesOf(label).every(holds)).map(({ name }) => name)).size > 1
    );
  }
}
