/** Remembers the periods in which calls have failed. Unlike a call report, a period outlives the registration that was called. */

import {
  currentMs,
  type FailingPeriod,
  hasGrown,
  hasMostlyFailed,
  isRepeated,
  isSameLink,
  minFailures,
  type PeriodKind,
  reportEveryMs,
  type StoredCallReport,
} from '../../shared/model/causes/call-reports.ts';

/** These limits apply to each kind of period. */
const maxPeriods = 2_000;
const maxOfService = 200;

/** An instance that has failed counts as answering only after this time without a failure. */
const recoveredMs = 60_000;

type Period = { -readonly [Field in keyof FailingPeriod]: FailingPeriod[Field] };

/** Returns the period that has only this report. */
function periodOf(callReport: StoredCallReport, kind: PeriodKind): Period {
  const { id, lease_id, caller, calledIn, atMs, calls, failures, failure } = callReport;
  const sinceMs = kind === 'instance' || kind === 'steady' || kind === 'service' ? callReport.sinceMs : atMs;
  // The failures of a report that continues a series began with the previous report.
  const hasLead = callReport.firstFailureMs < callReport.sinceMs;
  const steadyMs = callReport.sinceMs === atMs ? callReport.firstFailureMs : atMs - (hasLead ? reportEveryMs : 0);
  const firstFailureMs = sinceMs === callReport.sinceMs ? callReport.firstFailureMs : steadyMs;
  return { caller, calledIn, id, lease_id, sinceMs, firstFailureMs, steadyMs, atMs, calls, failures, failure };
}

function extend(period: Period, added: Period): void {
  period.sinceMs = Math.min(period.sinceMs, added.sinceMs);
  period.firstFailureMs = Math.min(period.firstFailureMs, added.firstFailureMs);
  period.steadyMs ??= added.steadyMs;
  period.atMs = Math.max(period.atMs, added.atMs);
  period.calls += added.calls;
  period.failures += added.failures;
}

/** The periods of one kind. The periods of a service are in the order in which they were opened. */
class Periods {
  readonly #byService = new Map<string, Period[]>();
  readonly #kind: PeriodKind;
  #size = 0;

  constructor(kind: PeriodKind) {
    this.#kind = kind;
  }

  of(service: string): readonly Period[] {
    return this.#byService.get(service) ?? [];
  }

  /** Adds a report to the latest period that it continues, or opens a period. */
  note(callReport: StoredCallReport): void {
    const added = periodOf(callReport, this.#kind);
    const open = this.#findOpen(callReport.name, added);
    if (open && !(this.#kind === 'steady' && hasGrown(open, added))) extend(open, added);
    else this.#open(callReport.name, added);
  }

  /**
   * Takes a report that is below an alarm. If about half of the calls fail, chance alone gives several such reports in a row,
   * so they continue the failures that they resemble, also at a new registration. They never date a beginning.
   */
  noteLull(callReport: StoredCallReport): void {
    const added = { ...periodOf(callReport, this.#kind), steadyMs: undefined };
    const isAlike = (period: Period) =>
      isSameLink(period, added) && !hasGrown(period, added) && !hasGrown(added, period);
    const open = this.#findOpen(callReport.name, added);
    if (open) {
      if (isAlike(open)) extend(open, added);
    } else if (this.of(callReport.name).some((each) => each.steadyMs !== undefined && isAlike(each)))
      this.#open(callReport.name, added);
  }

  /** Forgets the services whose calls have not failed since a time. An outage that lasts keeps its whole past. */
  forgetBefore(atMs: number): void {
    for (const [service, periods] of this.#byService)
      if (periods.every((each) => each.atMs < atMs)) this.#drop(service);
  }

  /** Returns the latest period that is recent enough for `added` to continue it. */
  #findOpen(service: string, added: Period): Period | undefined {
    const isOfRegistration = this.#kind === 'instance' || this.#kind === 'steady';
    const latest = this.of(service).findLast(
      (each) =>
        isSameLink(each, added) && (!isOfRegistration || (each.id === added.id && each.lease_id === added.lease_id)),
    );
    return latest && added.sinceMs - latest.atMs < currentMs ? latest : undefined;
  }

  #open(service: string, period: Period): void {
    const periods = this.#byService.get(service) ?? [];
    this.#byService.set(service, periods);
    if (periods.push(period) > maxOfService) {
      const oldest = periods.reduce((one, other) => (other.atMs < one.atMs ? other : one));
      periods.splice(periods.indexOf(oldest), 1);
    } else if (++this.#size > maxPeriods) this.#dropQuietest();
  }

  #dropQuietest(): void {
    let [quietest, quietMs] = ['', Number.POSITIVE_INFINITY];
    for (const [service, periods] of this.#byService) {
      const latestMs = periods.reduce((latest, { atMs }) => Math.max(latest, atMs), 0);
      if (latestMs <= quietMs) [quietest, quietMs] = [service, latestMs];
    }
    this.#drop(quietest);
  }

  #drop(service: string): void {
    this.#size -= this.of(service).length;
    this.#byService.delete(service);
  }
}

export class FailingPeriods {
  readonly #byKind = {
    instance: new Periods('instance'),
    steady: new Periods('steady'),
    service: new Periods('service'),
    some: new Periods('some'),
    unsent: new Periods('unsent'),
    answers: new Periods('answers'),
  } as const;

  of(service: string, kind: PeriodKind): readonly FailingPeriod[] {
    return this.#byKind[kind].of(service);
  }

  /** Takes each report with failures once. */
  note(callReport: StoredCallReport): void {
    const { calls, failures, failure } = callReport;
    // A caller repeats a few failures in a row in its next reports, which does not make them last.
    const mayLast = failures < calls || failures >= minFailures;
    if (mayLast) this.#byKind.some.note(callReport);
    // An instance that stops for a release can fail the connections of one report. No outage begins with that.
    const isClear = failures >= minFailures && failure !== 'connection' && failure !== 'reset';
    if (hasMostlyFailed(callReport) && (isClear || isRepeated(callReport)))
      for (const kind of ['instance', 'steady', 'service'] as const) this.#byKind[kind].note(callReport);
    else if (mayLast) this.#byKind.steady.noteLull(callReport);
  }

  /** Takes each report once, for what it says besides the failures. */
  noteLatest(callReport: StoredCallReport): void {
    const { calls, failures, unsent, atMs, reportedMs } = callReport;
    const hasAnswered = failures === 0 ? calls > 0 : reportedMs - atMs >= recoveredMs;
    const kind = unsent ? 'unsent' : hasAnswered && 'answers';
    if (kind)
      this.#byKind[kind].note({ ...callReport, atMs: reportedMs, sinceMs: reportedMs, firstFailureMs: reportedMs });
  }

  forgetBefore(atMs: number): void {
    for (const periods of Object.values(this.#byKind)) periods.forgetBefore(atMs);
  }
}
