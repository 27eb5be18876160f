/** Gives the search for causes what callers have reported: whom a service calls, and where those calls fail or work. */

import { atMost } from '../../../shared/base/lazy-list.ts';
import type { Sliced } from '../../../shared/base/slices.ts';
import { filtering, finding, groupingBy } from '../../../shared/base/slices.ts';
import { currentMs, hasMostlyFailed, type StoredCallReport } from '../../../shared/model/causes/call-reports.ts';
import { isServing } from '../../../shared/replicated/conditions.ts';
import type { InstanceHeader } from '../../../shared/replicated/instance-header.ts';
import { assumedEnvironment, type Environment } from '../../../shared/replicated/records.ts';
import { type FailingLink, findingFailingLinks } from '../facts/calls.ts';
import { type Covers, covering } from '../subject.ts';
import { CallPast, type CallRecords } from '../verdict/call-past.ts';
import { maxNames, withRole } from '../verdict/call-texts.ts';
import type { CallFindings } from '../verdict/calls.ts';
import { allReportsIn } from '../verdict/calls.ts';

const isSame = (one: Environment = assumedEnvironment, other: Environment = assumedEnvironment) => one === other;

export class CallTrail {
  readonly #records: CallRecords;
  readonly findings: CallFindings;
  /** The key is the name of the calling service. */
  #failures: Map<string, StoredCallReport[]> | undefined;

  constructor(records: CallRecords, findings: CallFindings) {
    this.#records = records;
    this.findings = findings;
  }

  /**
   * Returns the failing calls of a service, apart from those at instances that other callers report to work. Failures that
   * have spread to further instances come a second time, with that later beginning. Failures that a pause of the caller
   * has interrupted, or that began before its start, also come with their earlier beginnings.
   */
  *findingLinks(service: string, environment: Environment | undefined): Sliced<FailingLink[]> {
    const covers: Covers = (each) => isSame(each, environment);
    const links = yield* findingFailingLinks({ ...this.#records, findings: this.findings, covers }, service);
    const failing = links.filter(({ called }) => this.findings.get(called)?.some(({ role }) => role === 'fails'));
    const repeated: FailingLink[] = [];
    for (const link of failing) {
      const past = new CallPast(this.#records, link.called, link.callReports);
      const spreadMs = yield* this.#findingSpreadMs(link, past);
      if (spreadMs > link.sinceMs + currentMs) repeated.push({ ...link, sinceMs: spreadMs });
      for (const sinceMs of past.listBeginningsBefore(link.sinceMs)) repeated.push({ ...link, sinceMs });
      const unseenMs = yield* this.#findingUnseenMs(link, covers);
      if (unseenMs < link.sinceMs) repeated.push({ ...link, sinceMs: unseenMs });
    }
    return [...failing, ...repeated];
  }

  /**
   * A process can end before its first report. If the calls of a service have failed since all its instances started, the
   * failures date from when other callers began to see the same ones.
   */
  *#findingUnseenMs({ caller, called, callReports, sinceMs }: FailingLink, covers: Covers): Sliced<number> {
    const ranBefore = ({ registration, registeredAtMs }: InstanceHeader): boolean =>
      registeredAtMs + currentMs <= sinceMs && covers(registration.metadata.environment);
    const listed = this.#records.catalog.service(caller);
    if (!listed || (yield* finding(listed.headers(), ranBefore))) return sinceMs;
    const ways = new Set(callReports.map(({ id, failure }) => `${id} ${failure}`));
    const alike = withRole(this.findings.get(called) ?? [], 'fails').filter(({ id, failure }) =>
      ways.has(`${id} ${failure}`),
    );
    return alike.length > 0 ? yield* new CallPast(this.#records, called, alike).findingBeginning() : sinceMs;
  }

  /** Callers go around one bad instance. So their own trouble begins when the failures spread to its last sibling. */
  *#findingSpreadMs({ callReports, sinceMs }: FailingLink, past: CallPast): Sliced<number> {
    let spreadMs = sinceMs;
    for (const id of atMost(new Set(callReports.map((each) => each.id)), maxNames))
      spreadMs = Math.max(spreadMs, (yield* past.findingSteadyMs(id)) ?? 0);
    return this.survivorsOf(callReports).length > 0 ? sinceMs : spreadMs;
  }

  /** Returns the services at which calls of a service have failed since a time, even if they have no instance any more. */
  *findingCalled(service: string, environment: Environment | undefined, fromMs: number): Sliced<string[]> {
    this.#failures ??= yield* this.#readingFailures();
    return (this.#failures.get(service) ?? []).flatMap(({ name, caller, atMs }) =>
      atMs >= fromMs && isSame(caller.environment ?? environment, environment) ? name : [],
    );
  }

  /**
   * Returns the serving instances beside the failing ones that have no current failure, and that have answered since their
   * last one. The age of a failure alone proves nothing, because an instance gets no calls during its restart.
   */
  survivorsOf([first]: readonly StoredCallReport[]): InstanceHeader[] {
    const { catalog, calls } = this.#records;
    const listed = first && catalog.service(first.name);
    if (!listed || !calls) return [];
    const heard = [...calls.callReports.about(listed.name)];
    const failed = heard.filter(hasMostlyFailed).sort((one, other) => one.atMs - other.atMs);
    const lastFailedMs = new Map(failed.map(({ id, atMs }) => [id, atMs]));
    const showsSurvival = (each: StoredCallReport): boolean => {
      const failedMs = lastFailedMs.get(each.id) ?? Number.NEGATIVE_INFINITY;
      const answeredMs = each.laterAttempts ? each.reportedMs : each.atMs;
      return each.calls > 0 && answeredMs > failedMs && calls.nowMs - failedMs >= currentMs;
    };
    const covers = covering(listed.headerOf(first.id)?.registration.metadata.environment ?? assumedEnvironment);
    return heard.filter(showsSurvival).flatMap(({ id, lease_id, failures }) => {
      const other = listed.headerOf(id);
      const isComparable = other && isServing(other) && covers(other.registration.metadata.environment);
      return isComparable && (failures > 0 || other.leaseId === lease_id) ? other : [];
    });
  }

  *#readingFailures(): Sliced<Map<string, StoredCallReport[]>> {
    const failed = yield* filtering(allReportsIn(this.#records.calls), ({ failures }) => failures > 0);
    return yield* groupingBy(failed, ({ caller }) => caller.name);
  }
}
