/** A part of promises 4 and 5: the reports on failing calls say what the callers saw, and no more. */

import type { ServiceFact } from '../../../../src/shared/model/causes/service-facts.ts';
import { standingOf } from '../bounds.ts';
import type { Service } from '../day.ts';
import type { Fleet } from '../fleet.ts';
import { Hearing } from '../hearing.ts';
import { declaredBy } from '../registrations.ts';
import { msOfTimestamp, type Reports } from '../reports.ts';
import { isWithin, reportEveryMs, SeenCalls } from '../seen-calls.ts';
import type { Place } from '../truth.ts';
import { CallsCounted } from './calls-counted.ts';
import { factsIn, placesIn } from './facts-true.ts';

/** The first report of an outage arrives within this time of its first failure, if all calls fail. */
export const firstReportMs = 2 * reportEveryMs + 2_000;

/** The reports must state failures that have occurred in each of this many periods of reports. */
const lastingPeriods = 5;

/** A seldom caller repeats a failure for this long. */
const repeatedMs = 300_000;

/** Judges the claims about the calls to one service, and about those that it makes. */
export class CallsClaimed {
  readonly #fleet: Fleet;
  readonly #service: Service;
  readonly #hearing: Hearing;

  constructor(fleet: Fleet, service: Service) {
    this.#fleet = fleet;
    this.#service = service;
    this.#hearing = new Hearing(fleet, service);
  }

  judgeClaims(reports: Reports): void {
    for (const fact of factsIn(reports, this.#service)) this.#judgeFact(fact);
    new CallsCounted(this.#fleet, this.#service).judge(reports);
    const alarm = reports.verdict?.failing_calls;
    if (alarm?.instances.length) {
      const places = this.#named(this.#hearing.places, alarm.instances);
      this.#judgeBeginning(places, alarm.callers, alarm.since);
      const { began_at } = reports.why;
      if (began_at && reports.verdict?.state === 'failing_calls') this.#judgeBeginning(places, alarm.callers, began_at);
    }
    this.#judgeStates(reports);
    this.#judgeImpact(reports);
  }

  /** Every lasting failure gets a line in each report, even without an alarm. */
  judgeMention({ why, overview, status }: Reports): void {
    const { story, truth } = this.#fleet;
    const { name, label } = this.#service;
    const fromMs = truth.nowMs - lastingPeriods * reportEveryMs;
    const due = new SeenCalls(truth, this.#hearing.places)
      .lasting(lastingPeriods)
      .filter(({ witness, place }) => this.#hearing.isSteady(place, fromMs) && this.#hearing.isHeard(witness, fromMs));
    for (const { witness, place } of due.filter(({ witness }) => !this.#hearing.maySeemCutOff(witness))) {
      const saying = {
        why: why.current_facts?.some(
          ({ callers, text }) => callers?.includes(witness.name) && why.summary.includes(text),
        ),
        status: new RegExp(`^${name}\\b`, 'm').test(status),
        overview: [...overview.problems, ...(overview.service_notes ?? [])].some(({ service }) => service === name),
      };
      for (const [report, isSaid] of Object.entries(saying))
        story.expect(
          '4-lasting-failures-omitted',
          isSaid === true,
          `${report} omits that calls from ${witness.name} to ${label} on ${place.host} keep failing`,
        );
    }
  }

  #judgeFact({ seen, service, instances = [], callers, calls, failures, host, at, text }: ServiceFact): void {
    const { story, truth } = this.#fleet;
    if (seen === 'unsent_calls')
      story.expect('5-false-shortage', this.#hearing.mayLackFiles(callers ?? []), `${callers} lacked nothing: ${text}`);
    if (!callers || calls === undefined || failures === undefined) return;
    const all = placesIn(this.#fleet, this.#service, service);
    const places = instances.length > 0 ? this.#named(all, instances) : truth.places;
    const isCurrent = seen !== 'past_calls';
    const observed = new SeenCalls(truth, places, callers);
    const failed = isCurrent ? observed.current() : observed.failedBetween(0);
    const hasFailures = (place: Place) => instances.length === 0 || failed.some((each) => each.place === place);
    const isSeen =
      places.every(hasFailures) && callers.every((name) => failed.some(({ witness }) => witness.name === name));
    story.expect('5-false-witness', isSeen, `${callers} did not see what a fact says: ${text}`);
    if (seen === 'calls' && at && instances.length > 0) this.#judgeBeginning(places, callers, at);
    if (host !== undefined) {
      const isShared = places.every((place) => host === place.host || truth.addresses.get(host)?.host === place.host);
      story.expect('5-false-shared-host', isShared, `not all of ${instances} run on ${host}: ${text}`);
    }
  }

  /** An outage begins with a failure, and no restart moves that beginning. */
  #judgeBeginning(places: readonly Place[], callers: readonly string[], timestamp: string): void {
    const { story, truth } = this.#fleet;
    const statedMs = msOfTimestamp(timestamp);
    const [label] = places.map(({ service }) => service.label);
    const states = `the failures of calls to ${label} are dated to ${Math.floor(statedMs / 1_000)}s`;
    const earlier = new SeenCalls(truth, truth.placesOf(label)).failedBetween(statedMs - repeatedMs, statedMs + 1_000);
    story.expect('5-beginning-too-early', earlier.length > 0, `${states}, when none had failed`);
    const beganMs = this.#hearing.outageSinceMs(places, callers);
    if (beganMs < Infinity)
      story.expect(
        '5-beginning-too-late',
        statedMs <= beganMs + firstReportMs,
        `${states}, but all have failed since ${Math.floor(beganMs / 1_000)}s`,
      );
  }

  /** A count of instances that do not work, or that fail calls, has only those of which it is true. */
  #judgeStates({ why, row = '', lines }: Reports): void {
    const { story, truth } = this.#fleet;
    const { places } = this.#hearing;
    const { label, workers } = this.#service;
    const text = [why.summary.split('. ')[0], row, ...lines].join('\n');
    const [stated, count = '0'] =
      /(\d+) of \d+ instances? \w+ working|its only instance is not working/.exec(text) ?? [];
    const working = places.filter((place) => standingOf(truth, place) === 'serves' && place.hiddenFaults.length === 0);
    if (stated)
      story.expect(
        '5-false-working',
        Number(count) >= working.length,
        `${working.length} instances of ${label} work, but "${stated}"`,
      );
    const counts = /(?:(\d+)(?: of \d+ instances?)?|its only instance) fails? calls from ([\w-]+(?: or [\w-]+)*)/g;
    for (const [said, number = '1', names = ''] of text.matchAll(counts)) {
      const callers = names === 'several' ? truth.witnesses.map(({ name }) => name) : names.split(' or ');
      const failing = new Set(new SeenCalls(truth, places, callers).current().map(({ place }) => place));
      const known = this.#hearing.failing(truth.witnesses.filter(({ name }) => callers.includes(name)));
      const isTrue = isWithin(Number(number), { least: known.length, most: failing.size * workers });
      story.expect(
        '5-false-failing-count',
        isTrue,
        `${known.length} to ${failing.size} instances of ${label} fail those calls, but "${said}"`,
      );
    }
  }

  /** A service breaks a caller whose calls have failed, or one that needs it while it has nothing that surely serves. */
  #judgeImpact({ breaks }: Reports): void {
    const { story, truth, day } = this.#fleet;
    const { places } = this.#hearing;
    const serves = places.some((place) => standingOf(truth, place) === 'serves');
    for (const name of breaks) {
      const needsIt = day.services.some(
        (each) => each.name === name && declaredBy(each)?.split('.')[0] === this.#service.name,
      );
      const isTrue = (needsIt && !serves) || new SeenCalls(truth, places, [name]).current().length > 0;
      story.expect(
        '5-false-breaks',
        isTrue,
        `the overview says that ${this.#service.label} breaks ${name}, whose calls work`,
      );
    }
  }

  #named(places: readonly Place[], instances: readonly string[]): Place[] {
    return places.filter(({ ids }) => ids.some((id) => instances.includes(id)));
  }
}
