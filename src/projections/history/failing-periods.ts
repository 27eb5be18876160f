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

/** The periods of one kind. The periods of a service are in the order in which they were opened. */
class Periods {
  readonly #byService = new Map<string, Period[]>();
  #size = 0;

  of(service: string): readonly Period[] {
    return this.#byService.get(service) ?? [];
  }

  /** Adds a report to the latest period that it continues, or opens a period. */
  note(callReport: StoredCallReport, kind: PeriodKind): void {
    const { name, id, lease_id, caller, calledIn, atMs, calls, failures, failure } = callReport;
    const sinceMs = kind === 'instance' || kind === 'service' ? callReport.sinceMs : atMs;
    // The failures of a report that continues a series began with the previous report.
    const hasLead = callReport.firstFailureMs < callReport.sinceMs;
    const steadyMs = callReport.sinceMs === atMs ? callReport.firstFailureMs : atMs - (hasLead ? reportEveryMs : 0);
    const firstFailureMs = sinceMs === callReport.sinceMs ? callReport.firstFailureMs : steadyMs;
    const open = this.of(name).findLast(
      (each) => isSameLink(each, callReport) && (kind !== 'instance' || (each.id === id && each.lease_id === lease_id)),
    );
    if (open && sinceMs - open.atMs < currentMs && !(kind === 'instance' && hasGrown(open, callReport))) {
      open.sinceMs = Math.min(open.sinceMs, sinceMs);
      open.firstFailureMs = Math.min(open.firstFailureMs, firstFailureMs);
      open.atMs = Math.max(open.atMs, atMs);
      open.calls += calls;
      open.failures += failures;
    } else
      this.#open(name, {
        caller,
        calledIn,
        id,
        lease_id,
        sinceMs,
        firstFailureMs,
        openedMs: atMs,
        steadyMs,
        atMs,
        calls,
        failures,
        failure,
      });
  }

  /** Forgets the services whose calls have not failed since a time. An outage that lasts keeps its whole past. */
  forgetBefore(atMs: number): void {
    for (const [service, periods] of this.#byService)
      if (periods.every((each) => each.atMs < atMs)) this.#drop(service);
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
    instance: new Periods(),
    service: new Periods(),
    some: new Periods(),
    unsent: new Periods(),
    answers: new Periods(),
  } as const;

  of(service: string, kind: PeriodKind): readonly FailingPeriod[] {
    return this.#byKind[kind].of(service);
  }

  /** Takes each report with failures once. */
  note(callReport: StoredCallReport): void {
    const { calls, failures, failure } = callReport;
    // A caller repeats a few failures in a row in its next reports, which does not make them last.
    if (failures < calls || failures >= minFailures) this.#byKind.some.note(callReport, 'some');
    // An instance that stops for a release can fail the connections of one report. No outage begins with that.
    const isClear = failures >= minFailures && failure !== 'connection' && failure !== 'reset';
    if (!hasMostlyFailed(callReport) || !(isClear || isRepeated(callReport))) return;
    this.#byKind.instance.note(callReport, 'instance');
    this.#byKind.service.note(callReport, 'service');
  }

  /** Takes each report once, for what it says besides the failures. */
  noteLatest(callReport: StoredCallReport): void {
    const { calls, failures, unsent, atMs, reportedMs } = callReport;
    const hasAnswered = failures === 0 ? calls > 0 : reportedMs - atMs >= recoveredMs;
    const kind = unsent ? 'unsent' : hasAnswered && 'answers';
    if (kind)
      this.#byKind[kind].note(
        { ...callReport, atMs: reportedMs, sinceMs: reportedMs, firstFailureMs: reportedMs },
        kind,
      );
  }

  forgetBefore(atMs: number): void {
    for (const periods of Object.values(this.#byKind)) periods.forgetBefore(atMs);
  }
}
