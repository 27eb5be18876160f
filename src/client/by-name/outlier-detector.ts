/**
 * Decides from the outcomes of attempts which instances of a service are paused. Each outcome takes constant time,
 * however many instances the service has.
 */

import { RecentMap } from '../../shared/base/recent-map.ts';
import type { CircuitBreaker } from './circuit-breaker.ts';
import { CusumTest, Evidence } from './cusum.ts';
import { ErrorHistory, ErrorTest } from './error-test.ts';
import { FailingRequests } from './failing-requests.ts';
import { isErrorStatus, isRedirect, isUnseen, isUnserved, type Outcome } from './outcomes.ts';

const attemptsOfSteady = 3;

/** An instance that has failed all its requests after this many early ends of a pause is really broken. */
const maxEarlyEnds = 3;

/** If this many redirects follow a failure without another one, the caller no longer follows them, and they count again. */
const maxDoubtedRedirects = 10;

/** The latest failed links of one registration are remembered: at most this many, and at least half as many. */
const maxFailedLinks = 64;

/** The latest responses of one registration. */
export class RecentResponses {
  /** Whether the latest request that was served has got the status 500 or 429. */
  hasJustFailed = false;
  isOutlier = false;
  latest: Outcome | undefined;
  /** How many attempts must be served before the instance counts as working again. */
  untilSteady = 0;
  /** How often a pause has ended early since a request last worked. */
  earlyEnds = 0;
  readonly ofErrors = new ErrorHistory();
  /** These two kinds of failure are also judged apart, so that a user's 429 does not hide a broken instance. */
  readonly ofServerErrors = new ErrorHistory();
  readonly ofUnserved = new Evidence();
  #doubtedRedirects = 0;
  #failedLinks: RecentMap<string, boolean> | undefined;

  /** Notes the outcome of a request that a redirect or a link has led to this instance. */
  noteLink(request: string, outcome: Outcome): void {
    const hasFailed = isFailure(outcome);
    if (!hasFailed && !this.hasFailedLink(request)) return;
    this.#failedLinks ??= new RecentMap(maxFailedLinks);
    this.#failedLinks.set(request, hasFailed);
  }

  hasFailedLink(request: string): boolean {
    return this.#failedLinks?.get(request) === true;
  }

  /**
   * Returns whether an outcome says anything about the instance. A broken program's router still redirects to its own
   * pages, and those redirects would hide that each page fails. So they are no successes after such a page has failed.
   * @param isLinked whether a redirect or a link has led the attempt to this instance
   */
  counts(outcome: Outcome, isLinked: boolean): boolean {
    if (this.#doubtedRedirects > 0 && isRedirect(outcome)) {
      this.#doubtedRedirects--;
      return false;
    }
    if (!isFailure(outcome)) this.#doubtedRedirects = 0;
    else if (isLinked) this.#doubtedRedirects = maxDoubtedRedirects;
    return true;
  }
}

export interface JudgedInstance {
  readonly breaker: CircuitBreaker;
  readonly responses: RecentResponses;
}

export class OutlierDetector {
  #siblings: ReadonlySet<RecentResponses> = new Set();
  /** How many of the siblings are outliers. */
  #outliers = 0;
  /** How many of the siblings have served their last three attempts. */
  #steady = 0;
  readonly #failingRequests = new FailingRequests();
  readonly #errorTest = new ErrorTest();
  readonly #serverErrorTest = new ErrorTest();
  readonly #unservedTest = new CusumTest();
  /** The paused instances that accept connections. Bad requests may have caused their failures. */
  readonly #doubted = new Map<RecentResponses, CircuitBreaker>();

  /** Takes the instances that may get calls. */
  update(siblings: readonly RecentResponses[]): void {
    this.#siblings = new Set(siblings);
    this.#outliers = siblings.filter(({ isOutlier }) => isOutlier).length;
    this.#steady = siblings.filter(({ untilSteady }) => untilSteady === 0).length;
    const errorsOf = ({ ofErrors }: RecentResponses): ErrorHistory => ofErrors;
    const serverErrorsOf = ({ ofServerErrors }: RecentResponses): ErrorHistory => ofServerErrors;
    this.#errorTest.update(siblings.map(errorsOf), siblings.filter(hasNoErrors).map(errorsOf));
    this.#serverErrorTest.update(siblings.map(serverErrorsOf), siblings.filter(servesMostCalls).map(serverErrorsOf));
    this.#unservedTest.update(siblings.map(({ ofUnserved }) => ofUnserved));
    for (const each of this.#doubted.keys()) if (!this.#siblings.has(each)) this.#doubted.delete(each);
  }

  /**
   * @param request the method, the path and the query
   * @returns whether the instance is a suspect, whose next failure could be enough for a pause
   */
  note(instance: JudgedInstance, request: string, outcome: Outcome, nowMs: number): boolean {
    const { breaker, responses } = instance;
    // An instance that is full answers 503 between its other outcomes, whereas a broken one answers nothing else.
    if (outcome === 503 && (responses.latest ?? 503) !== 503) this.#endDoubtfulPauses();
    responses.latest = outcome;
    this.#noteSteadiness(responses, isServed(outcome));
    let isSuspect = false;
    if (isUnseen(outcome)) breaker.trip(nowMs);
    else if (isUnserved(outcome)) isSuspect = this.#noteUnserved(instance, nowMs);
    // An outlier fails at once and succeeds slowly, so the responses to its earlier calls must not end its pause.
    else if (!(responses.isOutlier && breaker.isPaused(nowMs)))
      isSuspect = this.#noteServed(instance, request, outcome, nowMs);
    if (breaker.isTripped && !isUnseen(outcome) && this.#siblings.has(responses)) this.#doubted.set(responses, breaker);
    else if (this.#doubted.size > 0) this.#doubted.delete(responses);
    return isSuspect;
  }

  #noteSteadiness(responses: RecentResponses, hasServed: boolean): void {
    const wasSteady = responses.untilSteady === 0;
    if (wasSteady && hasServed) return;
    responses.untilSteady = hasServed ? responses.untilSteady - 1 : attemptsOfSteady;
    if (this.#siblings.has(responses)) this.#steady += Number(responses.untilSteady === 0) - Number(wasSteady);
  }

  #noteUnserved({ breaker, responses }: JudgedInstance, nowMs: number): boolean {
    // The failures of a paused instance would raise the rate at which its siblings are judged.
    const isSuspect = !breaker.isTripped && this.#unservedTest.note(responses.ofUnserved, true);
    // The rates lag behind a burst that all instances fail. Pausing them one by one would overload the last ones.
    const mayPause = this.#steady > 0 || this.#siblings.size === 1;
    breaker.failed(nowMs, responses.ofUnserved.isEnough, mayPause);
    return isSuspect;
  }

  #noteServed({ breaker, responses }: JudgedInstance, request: string, outcome: Outcome, nowMs: number): boolean {
    const isError = isErrorStatus(outcome);
    responses.hasJustFailed = isError;
    if (!isError) responses.earlyEnds = 0;
    this.#unservedTest.note(responses.ofUnserved, false);
    const isBadRequest = this.#failingRequests.note(responses, request, isError);
    const isSuspect = !isBadRequest && this.#siblings.has(responses) && this.#judge(responses, outcome);
    if (!responses.isOutlier) breaker.reset();
    else if (isError || !breaker.isTripped) breaker.trip(nowMs);
    return isSuspect;
  }

  #judge(responses: RecentResponses, outcome: Outcome): boolean {
    const { ofErrors, ofServerErrors } = responses;
    const isSuspect = this.#errorTest.note(ofErrors, isErrorStatus(outcome));
    const isSuspectByServerErrors = outcome !== 429 && this.#serverErrorTest.note(ofServerErrors, outcome === 500);
    this.#errorTest.setWorking(ofErrors, hasNoErrors(responses));
    this.#serverErrorTest.setWorking(ofServerErrors, servesMostCalls(responses));
    // Siblings that give 429 may have no room for more calls, so only an instance that serves none is worth a pause.
    const isBroken = ofServerErrors.hasOnlyErrors && this.#serverErrorTest.standsOut(ofServerErrors);
    const standsOut = isBroken || this.#errorTest.standsOut(ofErrors);
    this.#outliers -= Number(responses.isOutlier);
    const hasRoom = 2 * (this.#outliers + 1) <= this.#siblings.size;
    responses.isOutlier = standsOut && hasRoom;
    this.#outliers += Number(responses.isOutlier);
    return isSuspect || isSuspectByServerErrors;
  }

  /** A burst of bad requests can pause a healthy instance. That costs calls only when the others cannot carry its load. */
  #endDoubtfulPauses(): void {
    for (const [responses, breaker] of this.#doubted) {
      if (responses.earlyEnds >= maxEarlyEnds) continue;
      responses.earlyEnds++;
      breaker.reset();
      if (responses.isOutlier) this.#outliers--;
      responses.isOutlier = false;
      responses.hasJustFailed = false;
      responses.ofErrors.evidence.sum = 0;
      responses.ofServerErrors.evidence.sum = 0;
      responses.ofUnserved.sum = 0;
    }
    this.#doubted.clear();
  }
}

function hasNoErrors({ ofErrors }: RecentResponses): boolean {
  return ofErrors.errors === 0;
}

/** An instance whose quota is used up gives no 500 either, but it cannot take over the calls of another one. */
function servesMostCalls({ ofErrors, ofServerErrors }: RecentResponses): boolean {
  return ofServerErrors.errors === 0 && !ofErrors.hasMostlyErrors;
}

function isFailure(outcome: Outcome): boolean {
  return isUnserved(outcome) || isErrorStatus(outcome);
}

function isServed(outcome: Outcome | undefined): boolean {
  return typeof outcome === 'number' && !isUnserved(outcome);
}
