/** A part of promise 5: `why` leads from failing calls to the release, or to the deepest service that fails. */

import type { Service } from '../day.ts';
import type { Fleet } from '../fleet.ts';
import { Hearing } from '../hearing.ts';
import type { Reports } from '../reports.ts';
import type { Place } from '../truth.ts';

/** A survivor proves something only when it has worked for this long. */
const clearlyMs = 90_000;

const passesOn = ({ hiddenFault }: Place): boolean => hiddenFault?.kind === '502';

/** Judges the causes that `why` gives for the failing calls of one service. */
export class CallsExplained {
  readonly #fleet: Fleet;
  readonly #service: Service;
  readonly #hearing: Hearing;

  constructor(fleet: Fleet, service: Service) {
    this.#fleet = fleet;
    this.#service = service;
    this.#hearing = new Hearing(fleet, service);
  }

  /** Returns the causes that it has judged, because they are about calls. */
  judge({ why: { summary, likely_causes = [] }, verdict }: Reports): readonly string[] {
    const { story } = this.#fleet;
    const { label } = this.#service;
    const [, blamed] = /likely cause is (\S+), where the failing calls end/.exec(summary) ?? [];
    const failing = this.#hearing.failing();
    const known = this.#knownChain();
    const deepest = known.at(-1)?.name;
    const isOfCalls = verdict?.state === 'failing_calls';
    const isNamed = (name: string) => new RegExp(` to (\\d+ instances? of )?${name} `).test(summary);
    for (const { name } of known)
      story.expect('5-called-omitted', isNamed(name), `why omits that calls to ${name} fail`);
    if (deepest && isOfCalls && this.#hearing.places.every((each) => failing.includes(each) && passesOn(each))) {
      const isLed = blamed !== undefined && !known.slice(0, -1).some(({ name }) => name === blamed);
      story.expect('5-deepest-omitted', isLed, `why leads from ${label} to ${blamed ?? 'nothing'}, not to ${deepest}`);
    }
    if (blamed) {
      const isTrue = this.#mayBeBehind(blamed) && !this.#hearing.places.some((each) => this.#hasSurvived(each));
      story.expect('5-false-deepest', isTrue, `why blames ${blamed} for the failing calls of ${label}`);
    }
    if (isOfCalls) this.#judgeRelease(failing, summary, likely_causes.includes('release'));
    return [...(blamed ? ['dependency'] : []), ...(isOfCalls ? ['release'] : [])];
  }

  #judgeRelease(failing: readonly Place[], summary: string, isBlamed: boolean): void {
    const { story, day } = this.#fleet;
    const { label } = this.#service;
    const { places } = this.#hearing;
    const programOf = (place: Place) => place.installed.at(-1)?.program;
    const released = places.filter(({ installed }) => installed.length > 1);
    const versions = new Set(
      released.flatMap(({ installed }) => installed.slice(1).map((each) => each.program.version)),
    );
    const others = places.filter((place) => !programOf(place)?.answers);
    // A member that has restarted from a snapshot lacks the event of the release.
    const isPlain = versions.size === 1 && !this.#hearing.mayBeReported(others) && !day.snapshotEveryEntries;
    if (failing.length > 0 && isPlain) {
      const isNamed = isBlamed && [...versions].every((version) => summary.includes(version));
      story.expect('5-release-omitted', isNamed, `why omits the release of ${label} that fails every call`);
    }
    if (!isBlamed) return;
    const fits = (place: Place) =>
      this.#hearing.mayBeReported([place]) &&
      !places.some((other) => programOf(other) === programOf(place) && this.#hasSurvived(other));
    story.expect('5-false-release-of-calls', released.some(fits), `why blames a release for the calls to ${label}`);
  }

  /** Returns the services, from the called one on, whose failures the registry must have heard from the one before. */
  #knownChain(caller = this.#service): Service[] {
    const called = this.#calledBy(caller);
    const own = this.#fleet.truth.witnesses.filter(({ place }) => place?.service === caller);
    const hearing = called && new Hearing(this.#fleet, called);
    const isListed = own.filter(({ place }) => place && hearing?.isSteady(place));
    return called && hearing?.failing(isListed).length ? [called, ...this.#knownChain(called)] : [];
  }

  /** Whether the calls of the service lead to the one with this name, and calls may have failed at each step. */
  #mayBeBehind(name: string, caller = this.#service): boolean {
    const called = this.#calledBy(caller);
    if (!called || !new Hearing(this.#fleet, called).mayBeReported()) return false;
    return called.name === name || this.#mayBeBehind(name, called);
  }

  #calledBy({ calls }: Service): Service | undefined {
    return this.#fleet.day.services.find(({ label }) => label === calls);
  }

  /** Whether the place has clearly answered all calls. */
  #hasSurvived(place: Place): boolean {
    const fromMs = this.#fleet.truth.nowMs - clearlyMs;
    return (
      place.firstAnswerMs < fromMs && this.#hearing.isSteady(place, fromMs) && !this.#hearing.mayBeReported([place])
    );
  }
}
