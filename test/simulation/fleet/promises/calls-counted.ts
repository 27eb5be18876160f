/** A part of promise 5: each number of calls or attempts in a report is true, and each share has its real denominator. */

import type { ServiceFact } from '../../../../src/shared/model/causes/service-facts.ts';
import type { Attempt } from '../attempts.ts';
import type { Service } from '../day.ts';
import type { Fleet } from '../fleet.ts';
import { Hearing } from '../hearing.ts';
import type { Reports } from '../reports.ts';
import { type Counts, isWithin, reportedMs, SeenCalls, sum } from '../seen-calls.ts';
import type { Place, Witness } from '../truth.ts';
import { factsIn, placesIn } from './facts-true.ts';

/** A clause such as "3 of 40 calls from shop to pay". */
interface Share {
  readonly failed: number;
  readonly total: number;
  readonly isOfCalls: boolean;
  /** The callers, as the clause lists them. The name of a service stands for all of its processes. */
  readonly from: readonly string[];
}

type Selection = (attempt: Attempt) => boolean;

const everyAttempt: Selection = () => true;
const firstAttempts: Selection = ({ isRetry }) => !isRetry;

function readShares(text: string): Share[] {
  const clauses = text.matchAll(/(\d+) of (\d+) (call|attempt)s? (?:from (.*?) (?:to|got|timed|lost|failed) )?/g);
  return Array.from(clauses, ([, failed, total, noun, from]) => ({
    failed: Number(failed),
    total: Number(total),
    isOfCalls: noun === 'call',
    from: from?.split(/, | and /) ?? [],
  }));
}

const describeCounts = ({ failed, worked }: Counts): string =>
  `${failed.least} to ${failed.most} failures and ${worked.least} to ${worked.most} successes`;

/** Judges the numbers in the reports on one service. */
export class CallsCounted {
  readonly #fleet: Fleet;
  readonly #service: Service;
  readonly #hearing: Hearing;

  constructor(fleet: Fleet, service: Service) {
    this.#fleet = fleet;
    this.#service = service;
    this.#hearing = new Hearing(fleet, service);
  }

  judge(reports: Reports): void {
    for (const fact of factsIn(reports, this.#service)) {
      if (!fact.callers) continue;
      this.#judgeUnsent(fact);
      if (fact.seen === 'past_calls') this.#judgePast(fact.text);
      else this.#judgeCurrent(fact, fact.callers);
    }
    for (const { kind, service, text } of reports.why.facts)
      if (kind === 'effect' && service === this.#service.name) this.#judgePast(text);
  }

  /** The fields of a fact count attempts. Its sentences count calls, unless they say otherwise. */
  #judgeCurrent(fact: ServiceFact, callers: readonly string[]): void {
    const { story } = this.#fleet;
    const { calls, failures, text } = fact;
    if (calls !== undefined && failures !== undefined) {
      const counts = this.#count(fact, callers, everyAttempt);
      const isTrue = isWithin(failures, counts.failed) && isWithin(calls - failures, counts.worked);
      const message = `${callers} saw ${describeCounts(counts)}, but a fact counts ${failures} of ${calls}: ${text}`;
      story.expect('5-false-attempt-count', isTrue, message);
    }
    const shares = readShares(text);
    for (const isOfCalls of new Set(shares.map((each) => each.isOfCalls))) {
      const own = shares.filter((each) => each.isOfCalls === isOfCalls);
      // A caller that is cut off has its own sentence, which is about other places than the list of the fact.
      const isListed = !text.includes('reaches no instance');
      const selection = isOfCalls ? firstAttempts : everyAttempt;
      const counts = isListed
        ? this.#count(fact, callers, selection)
        : this.#count({ ...fact, instances: [] }, [...callers, this.#service.name], selection);
      const failed = sum(own.map((each) => each.failed));
      const worked = sum(own.map((each) => each.total)) - failed;
      const isEnough = own.length < shares.length || (failed >= counts.failed.least && worked >= counts.worked.least);
      const isTrue = isEnough && failed <= counts.failed.most && worked >= 0 && worked <= counts.worked.most;
      const message = `${callers} saw ${describeCounts(counts)} in their ${isOfCalls ? 'calls' : 'attempts'}, but: ${text}`;
      story.expect(isOfCalls ? '5-false-call-count' : '5-false-attempt-count', isTrue, message);
    }
    if (shares.length === 1 && shares[0]) this.#judgeDenominator(fact, callers, shares[0]);
  }

  /** Returns the limits for the failures at the instances of a fact, and for the successes that its share can cover. */
  #count(fact: ServiceFact, callers: readonly string[], selection: Selection): Counts {
    const { truth } = this.#fleet;
    const isListed = Boolean(fact.instances?.length);
    // A witness of several services can begin to count one of them in the middle of a period.
    const isWhole = (witness: Witness, place: Place) => isListed && this.#isWhole(witness, place);
    const countAt = (places: readonly Place[]) => new SeenCalls(truth, places, callers, selection).counts(isWhole);
    const { failed, worked } = countAt(isListed ? this.#findNamed(fact) : truth.places);
    const most = fact.seen === 'some_calls' ? countAt(this.#findCovered(fact)).worked.most : worked.most;
    return { failed, worked: { least: worked.least, most } };
  }

  /** A share includes the calls of each caller that it names to each covered place at which all of them have worked. */
  #judgeDenominator(fact: ServiceFact, callers: readonly string[], { failed, total, isOfCalls, from }: Share): void {
    const { story, truth } = this.#fleet;
    const fromMs = truth.nowMs - reportedMs;
    const places = this.#findCovered(fact);
    const seenBy = (witness: Witness, at: readonly Place[], selection = everyAttempt) =>
      new SeenCalls(truth, at, undefined, (each) => each.witness === witness && selection(each));
    const countWorking = (witness: Witness): number => {
      const working = places.filter((place) => seenBy(witness, [place]).failedBetween(fromMs).length === 0);
      const seen = seenBy(witness, working, isOfCalls ? firstAttempts : everyAttempt);
      return seen.counts((_, place) => this.#isWhole(witness, place)).worked.least;
    };
    const leastOfEach = callers.map((name) => {
      const witnesses = truth.witnesses.filter((each) => each.name === name);
      if (from.includes(name)) return sum(witnesses.map(countWorking));
      const reporting = witnesses.filter((each) => seenBy(each, places).current().length > 0);
      return reporting.length > 0 ? Math.min(...reporting.map(countWorking)) : 0;
    });
    const least = sum(leastOfEach);
    story.expect(
      '5-false-share',
      total - failed >= least,
      `at least ${least} of these calls have worked, but: ${fact.text}`,
    );
  }

  /** The registry keeps only the last report of each caller, so an earlier number can be too low, but never too high. */
  #judgePast(text: string): void {
    const { story, truth } = this.#fleet;
    const [, count, noun] = /(\d+) (?:of \d+|or more) (call|attempt)/.exec(text) ?? [];
    if (!count) return;
    const places = truth.places.filter(({ service }) => service.name === this.#service.name);
    const { length } = new SeenCalls(
      truth,
      places,
      undefined,
      noun === 'call' ? firstAttempts : everyAttempt,
    ).failedBetween(0);
    story.expect(`5-false-${noun}-count`, Number(count) <= length, `${length} ${noun}s have failed, but: ${text}`);
  }

  #judgeUnsent({ text }: ServiceFact): void {
    const { story, truth } = this.#fleet;
    const stated = Array.from(text.matchAll(/has run out of [^.]*? (\d+) (?:attempt|call)/g), ([, count]) =>
      Number(count),
    );
    if (stated.length === 0) return;
    const { length } = truth.attempts.unsent.filter(({ atMs }) => atMs >= truth.nowMs - reportedMs);
    story.expect('5-false-attempt-count', sum(stated) <= length, `${length} attempts were not sent, but: ${text}`);
  }

  #isWhole(witness: Witness, place: Place): boolean {
    return witness.place !== undefined && this.#hearing.isHeard(witness) && this.#hearing.isSteady(place);
  }

  #findNamed({ service, instances = [] }: ServiceFact): Place[] {
    return placesIn(this.#fleet, this.#service, service).filter(({ ids }) => ids.some((id) => instances.includes(id)));
  }

  /** The share of an alarm covers the failing instances, and a share below an alarm covers their whole service. */
  #findCovered(fact: ServiceFact): Place[] {
    const named = this.#findNamed(fact);
    if (fact.seen !== 'some_calls') return named;
    return this.#fleet.truth.places.filter(({ service }) => named.some((each) => each.service === service));
  }
}
