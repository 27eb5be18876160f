/** Derives from the recorded attempts what the reports of callers can have said. It takes no rule from the product. */

import type { Attempt } from './attempts.ts';
import { resendMs } from './bounds.ts';
import type { Place, Truth, Witness } from './truth.ts';

/** The manual states how often a caller reports, and for how long a report counts. */
export const reportEveryMs = 10_000;
const currentMs = 25_000;

/** The calls of a second can fall on either side of a report. */
const edgeMs = 1_100;

/** A report can wait for the election of a leader. */
const lateMs = resendMs + 5_000;

/** An outage has no gap if an attempt fails within this time of the previous one. */
const gapMs = 15_000;

export interface Range {
  readonly least: number;
  readonly most: number;
}

export const isWithin = (count: number, { least, most }: Range): boolean => count >= least && count <= most;

export interface Counts {
  readonly failed: Range;
  readonly worked: Range;
}

export const hasFailed = ({ failure }: Attempt): boolean => failure !== undefined;

/** A process that ends loses the attempts since its last report, and those that are still in progress. */
const mayBeUnreported = ({ witness, atMs }: Attempt): boolean =>
  witness.endsMs.some((endMs) => atMs - edgeMs <= endMs && endMs <= atMs + reportEveryMs);

/** A current report has only attempts of this time, apart from the failures in a row that it repeats. */
export const reportedMs = currentMs + lateMs + reportEveryMs + edgeMs;

export const sum = (numbers: readonly number[]): number => numbers.reduce((all, each) => all + each, 0);

/** The attempts of some callers at some places. */
export class SeenCalls {
  readonly #truth: Truth;
  readonly #attempts: readonly Attempt[];

  /**
   * @param callers the names under which they report. Without any, all callers count.
   * @param includes selects among their attempts
   */
  constructor(truth: Truth, places: readonly Place[], callers?: readonly string[], includes = (_: Attempt) => true) {
    this.#truth = truth;
    this.#attempts = truth.attempts
      .at(places)
      .filter((each) => (callers?.includes(each.witness.name) ?? true) && includes(each));
  }

  failedBetween(fromMs: number, untilMs = Infinity): Attempt[] {
    return this.#attempts.filter((each) => hasFailed(each) && each.atMs >= fromMs && each.atMs <= untilMs);
  }

  /** Returns the failures that a current report can include. A caller repeats its failures in a row until a call works. */
  current(): Attempt[] {
    const fromMs = this.#truth.nowMs - reportedMs;
    return this.#pairs().flatMap((pair) => {
      const workedMs = pair.findLast((each) => !hasFailed(each) && each.atMs < fromMs)?.atMs ?? 0;
      return pair.filter((each) => hasFailed(each) && each.atMs >= workedMs);
    });
  }

  /**
   * Returns the limits for the sums of the latest reports, if they name each of the places.
   * @param isWhole says whether each report of a witness covers all its attempts at a place in a whole period
   */
  counts(isWhole: (witness: Witness, place: Place) => boolean): Counts {
    const ranges = this.#pairs().map((pair) => {
      const { witness, place } = pair[0] as Attempt;
      return { place, ...this.#countsOf(pair, isWhole(witness, place)) };
    });
    const byPlace = [...new Set(ranges.map(({ place }) => place))].map((own) =>
      ranges.filter(({ place }) => place === own),
    );
    const limitsOf = (key: keyof Counts): Range => ({
      least: sum(byPlace.map((all) => Math.min(...all.map((each) => each[key].least)))),
      most: sum(ranges.map((each) => each[key].most)),
    });
    return { failed: limitsOf('failed'), worked: limitsOf('worked') };
  }

  /** Returns since when every attempt has failed, without a gap in what could be reported, or infinity if the latest has not. */
  allFailSinceMs(): number {
    let sinceMs = Infinity;
    for (const attempt of this.#attempts.toReversed()) {
      if (!hasFailed(attempt) || Math.min(sinceMs, this.#truth.nowMs) - attempt.atMs > gapMs) break;
      if (!mayBeUnreported(attempt)) sinceMs = attempt.atMs;
    }
    return sinceMs;
  }

  /** Returns the witnesses that have had failures at a place in each of the latest periods of reports. */
  lasting(periods: number): { readonly witness: Witness; readonly place: Place }[] {
    const { nowMs } = this.#truth;
    const halves = Array.from({ length: 2 * periods }, (_, at) => nowMs - (at * reportEveryMs) / 2);
    const failsIn = (pair: readonly Attempt[], untilMs: number) =>
      pair.some((each) => hasFailed(each) && each.atMs <= untilMs && each.atMs > untilMs - reportEveryMs / 2);
    return this.#pairs().flatMap((pair) => (halves.every((untilMs) => failsIn(pair, untilMs)) && pair[0]) || []);
  }

  #countsOf(pair: readonly Attempt[], isWhole: boolean): Counts {
    const { nowMs } = this.#truth;
    const ends = Array.from({ length: (currentMs + lateMs) / 500 + 1 }, (_, at) => nowMs - at * 500);
    const within = (untilMs: number, forMs: number) =>
      pair.filter(({ atMs }) => atMs <= untilMs && atMs > untilMs - forMs);
    const inARowAt = (untilMs: number) => {
      const earlier = within(untilMs, Infinity);
      return earlier.length - 1 - earlier.findLastIndex((each) => !hasFailed(each));
    };
    const longMs = reportEveryMs + 2 * edgeMs;
    const short = ends.map((untilMs) => (isWhole ? within(untilMs, reportEveryMs - edgeMs) : []));
    const long = ends.map((untilMs) => within(untilMs, longMs));
    const failed = (attempts: readonly Attempt[]) => attempts.filter(hasFailed).length;
    const worked = (attempts: readonly Attempt[]) => attempts.length - failed(attempts);
    const withCarried = ends.map((untilMs) => failed(within(untilMs, longMs)) + inARowAt(untilMs - longMs));
    return {
      failed: { least: Math.min(...short.map(failed)), most: Math.max(...withCarried) },
      worked: { least: Math.min(...short.map(worked)), most: Math.max(...long.map(worked)) },
    };
  }

  /** Returns the attempts of each witness at each place. */
  #pairs(): Attempt[][] {
    const pairs: Attempt[][] = [];
    for (const attempt of this.#attempts) {
      const pair = pairs.find(([first]) => first?.witness === attempt.witness && first.place === attempt.place);
      if (pair) pair.push(attempt);
      else pairs.push([attempt]);
    }
    return pairs;
  }
}
