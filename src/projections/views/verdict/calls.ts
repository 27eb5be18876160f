/** Decides whom the reports of callers point to: the called instances, or a caller that is cut off (docs/calls-reference.md). */

import { append } from '../../../shared/base/groups.ts';
import { type Sliced, slice } from '../../../shared/base/slices.ts';
import {
  type CallReports,
  currentMs,
  type FailingPeriod,
  hasMostlyFailed,
  isAlarming,
  isLasting,
  isSameLink,
  minFailures,
  type PeriodKind,
  type StoredCallReport,
} from '../../../shared/model/causes/call-reports.ts';
import { standingOf } from '../../../shared/replicated/conditions.ts';
import { endpointsOf } from '../../../shared/replicated/endpoints.ts';
import { isPreview } from '../../../shared/replicated/environment-names.ts';
import { type InstanceHeader, unpackRegistration } from '../../../shared/replicated/instance-header.ts';
import { nodeNameOf } from '../../../shared/replicated/nodes/nodes.ts';
import type { Environment } from '../../../shared/replicated/records.ts';
import { assumedEnvironment } from '../../../shared/replicated/records.ts';
import type { ReadonlyCatalog } from '../../../state/registry/catalog/catalog.ts';
import type { Reports } from './call-shares.ts';

export interface CallEvidence {
  readonly callReports: CallReports;
  /** The member's own wall clock. The clock of the state stands still while the log gets no entry. */
  readonly nowMs: number;
}

/** A current call report, and what it means for one service. */
export interface CallFinding {
  /**
   * - `fails`: an instance of the service fails the caller.
   * - `disputed`: the same, but the instance answers all calls of as many other callers. Neither side is blamed.
   * - `suffers`: the caller of one of these two belongs to the service.
   * - `answers`: an instance of the service answers all calls of the caller.
   * - `excused`: the caller does not reach the service, but is cut off from others too.
   * - `cut_off`: that caller belongs to the service.
   * - `fails_some`, `suffers_some`: like `fails` and `suffers`, for lasting failures that raise no alarm.
   * - `unsent`: the caller could not send calls to the service, because of a shortage of its own.
   * - `short`: that caller belongs to the service.
   * - `foreign`: an instance of the service fails a caller that has crossed the boundary of another environment.
   */
  readonly role:
    | 'fails'
    | 'disputed'
    | 'suffers'
    | 'answers'
    | 'excused'
    | 'cut_off'
    | 'fails_some'
    | 'suffers_some'
    | 'unsent'
    | 'short'
    | 'foreign';
  /** The host of a failing instance. */
  readonly host?: FailingHost | undefined;
  readonly environment: Environment | undefined;
  readonly callReport: StoredCallReport;
}

export interface FailingHost {
  /** The name of its node, or else its address. */
  readonly name: string;
  /** The services that fail their callers only on this host, and whose own calls raise no alarm. */
  readonly services: Set<string>;
}

/** The key is the name of a service. */
export type CallFindings = ReadonlyMap<string, readonly CallFinding[]>;

type Role = CallFinding['role'];
type CurrentCallReport = Omit<CallFinding, 'role' | 'host'>;

/** Requests share the findings for a second if the member has many call reports. */
const sharing = { fromReports: 1_000, forMs: 1_000 } as const;
const shared = new WeakMap<CallReports, { readonly atMs: number; readonly findings: CallFindings }>();

export function callerKeyOf({ caller }: StoredCallReport): string {
  return `${caller.name}/${caller.environment ?? ''}/${caller.id}`;
}

/** Returns the called instance if it serves, and has not registered again. */
export function servingSubjectOf(catalog: ReadonlyCatalog, called: StoredCallReport): InstanceHeader | undefined {
  const instance = catalog.service(called.name)?.headerOf(called.id);
  return instance?.leaseId === called.lease_id && standingOf(instance).serves ? instance : undefined;
}

export function* allReportsIn(calls: CallEvidence | undefined): Iterable<StoredCallReport> {
  if (calls) for (const service of [...calls.callReports.services()]) yield* [...calls.callReports.about(service)];
}

/** What the steps of one weighing share. Each of them adds its findings. */
interface Weighing extends CallEvidence {
  readonly catalog: ReadonlyCatalog;
  readonly findings: Map<string, CallFinding[]>;
}

export function* weighingCalls(catalog: ReadonlyCatalog, calls: CallEvidence): Sliced<CallFindings> {
  const { callReports, nowMs } = calls;
  const known = shared.get(callReports);
  if (known && Math.abs(nowMs - known.atMs) < sharing.forMs) return known.findings;
  const byCaller = new Map<string, CurrentCallReport[]>();
  const unsent = new Map<string, CurrentCallReport[]>();
  let read = 0;
  for (const callReport of allReportsIn(calls)) {
    if (slice.isOver()) yield;
    read++;
    const { environment } = catalog.headerOf(callReport.name, callReport.id)?.registration.metadata ?? {};
    if (callReport.unsent && nowMs - callReport.reportedMs < currentMs)
      append(unsent, callerKeyOf(callReport), { callReport, environment });
    if (nowMs - callReport.atMs < currentMs && callReport.calls > 0 && servingSubjectOf(catalog, callReport))
      append(byCaller, callerKeyOf(callReport), { callReport, environment });
  }
  const weighing: Weighing = { callReports, nowMs, catalog, findings: new Map() };
  yield* assigningRoles(weighing, [...byCaller.values()]);
  yield* addingLasting(weighing, [...byCaller.values()].flat());
  yield* addingShortages(weighing, unsent.values());
  yield* addingHosts(weighing);
  yield* addingCrossing(weighing);
  if (read >= sharing.fromReports) shared.set(callReports, { atMs: nowMs, findings: weighing.findings });
  else shared.delete(callReports);
  return weighing.findings;
}

/** Notes the role of a call report for the called service, and perhaps one for the service of the caller. */
function note({ catalog, findings }: Weighing, heard: CurrentCallReport, role: Role, ofCaller?: Role | false): void {
  const { callReport } = heard;
  const environment = ofCaller ? environmentOfCaller(catalog, callReport) : undefined;
  append(findings, callReport.name, { role, ...heard });
  if (ofCaller) append(findings, callReport.caller.name, { role: ofCaller, callReport, environment });
}

/** @param callers the call reports of each caller */
function* assigningRoles(weighing: Weighing, callers: readonly CurrentCallReport[][]): Sliced<void> {
  const { nowMs } = weighing;
  const keyOf = ({ callReport, environment = assumedEnvironment }: CurrentCallReport) =>
    `${callReport.name}/${environment}`;
  /** This maps each service in each environment to the addresses of the callers that do not reach it. */
  const unreachedFrom = new Map<string, Set<string>>();
  /** This maps each instance to the number of callers with an alarm, minus those whose calls all work. */
  const votes = new Map<string, number>();
  for (const heard of callers) {
    if (slice.isOver(heard.length)) yield;
    for (const { callReport } of heard) {
      const vote = Number(isAlarming(callReport, nowMs)) - Number(callReport.failures === 0);
      votes.set(instanceKeyOf(callReport), (votes.get(instanceKeyOf(callReport)) ?? 0) + vote);
    }
    for (const each of aboutUnreached(heard)) {
      const addresses = unreachedFrom.get(keyOf(each)) ?? new Set<string>();
      unreachedFrom.set(keyOf(each), addresses.add(each.callReport.address));
    }
  }
  for (const heard of callers) {
    if (slice.isOver(heard.length)) yield;
    if (!heard.some(({ callReport }) => isAlarming(callReport, nowMs))) continue;
    const unreached = aboutUnreached(heard);
    const services = new Set(unreached.map(({ callReport }) => callReport.name));
    const isCutOff =
      services.size > 1 &&
      unreached.some(({ callReport }) => isAlarming(callReport, nowMs)) &&
      // The network of one host cannot explain what callers on other hosts see too.
      unreached.some((each) => unreachedFrom.get(keyOf(each))?.size === 1);
    for (const each of heard) noteRole(weighing, each, isCutOff && services.has(each.callReport.name), votes);
  }
}

/** Returns one caller's call reports about the services of which no instance has answered it. */
function aboutUnreached(heard: readonly CurrentCallReport[]): readonly CurrentCallReport[] {
  const reached = new Set(heard.flatMap(({ callReport }) => (isUnanswered(callReport) ? [] : callReport.name)));
  return heard.filter(({ callReport }) => !reached.has(callReport.name));
}

/** @param isCutOff whether the caller fails to reach the service because of its own network */
function noteRole(weighing: Weighing, heard: CurrentCallReport, isCutOff: boolean, votes: Map<string, number>): void {
  const { callReport } = heard;
  if (isCutOff) note(weighing, heard, 'excused', 'cut_off');
  else if (isAlarming(callReport, weighing.nowMs)) {
    const role = (votes.get(instanceKeyOf(callReport)) ?? 0) > 0 ? 'fails' : 'disputed';
    note(weighing, heard, role, weighing.catalog.has(callReport.caller.name) && 'suffers');
  } else if (callReport.failures === 0) note(weighing, heard, 'answers');
}

/** Adds the failures that have no role yet, if those of their caller's service at the called service have lasted. */
function* addingLasting(weighing: Weighing, current: readonly CurrentCallReport[]): Sliced<void> {
  const { catalog, findings, callReports, nowMs } = weighing;
  const excused = new Set<StoredCallReport>();
  for (const all of findings.values())
    for (const each of all) if (each.role === 'excused') excused.add(each.callReport);
  for (const heard of current) {
    if (slice.isOver()) yield;
    const { callReport } = heard;
    const { name, caller, failures } = callReport;
    const hasRecovered = callReport.reportedMs > callReport.atMs;
    if (failures === 0 || hasRecovered || isAlarming(callReport, nowMs) || excused.has(callReport)) continue;
    const period = lastPeriodOf(callReports, callReport, 'some');
    if (period && isLasting(period, nowMs))
      note(weighing, heard, 'fails_some', catalog.has(caller.name) && caller.name !== name && 'suffers_some');
  }
}

/** Returns the latest period of a kind that the service of the caller had at the called service in its environment. */
function lastPeriodOf(known: CallReports, callReport: StoredCallReport, kind: PeriodKind): FailingPeriod | undefined {
  return known.periodsOf(callReport.name, kind).findLast((each) => isSameLink(each, callReport));
}

/** Returns since when calls like those of the reports have failed in part, or could not be sent. */
export function beginningOf(calls: CallEvidence | undefined, all: Reports, kind: 'some' | 'unsent'): number {
  const oneOfEach = new Map(all.map((each) => [`${each.caller.name}/${each.name}/${each.calledIn}`, each]));
  let firstMs = Number.POSITIVE_INFINITY;
  for (const each of oneOfEach.values())
    firstMs = Math.min(
      firstMs,
      (calls && lastPeriodOf(calls.callReports, each, kind))?.firstFailureMs ?? each.reportedMs,
    );
  return firstMs;
}

/** The error of the caller's own system is proof, so a shortage needs no second report. */
function* addingShortages(weighing: Weighing, callers: Iterable<readonly CurrentCallReport[]>): Sliced<void> {
  for (const heard of callers) {
    if (slice.isOver(heard.length)) yield;
    if (heard.reduce((sum, { callReport }) => sum + (callReport.unsent ?? 0), 0) < minFailures) continue;
    for (const each of heard) note(weighing, each, 'unsent', 'short');
  }
}

/** A call across a boundary is a fact about its caller. It raises no alarm, and the calls of a preview concern nobody else. */
function* addingCrossing({ callReports, nowMs, catalog, findings }: Weighing): Sliced<void> {
  for (const service of [...callReports.services()]) {
    for (const callReport of callReports.crossingTo(service)) {
      if (slice.isOver()) yield;
      const called = isAlarming(callReport, nowMs) && servingSubjectOf(catalog, callReport);
      if (!called) continue;
      const environment = environmentOfCaller(catalog, callReport);
      append(findings, callReport.caller.name, { role: 'suffers', callReport, environment });
      if (!isPreview(environment))
        append(findings, service, {
          role: 'foreign',
          callReport,
          environment: called.registration.metadata.environment,
        });
    }
  }
}

function* addingHosts({ findings, catalog }: Weighing): Sliced<void> {
  const hosts = new Map<string, FailingHost>();
  for (const [service, all] of [...findings]) {
    const placed: CallFinding[] = [];
    for (const [environment, own] of Map.groupBy(all, (each) => each.environment ?? assumedEnvironment)) {
      const hostNamed = (name: string): FailingHost => {
        const host = hosts.get(`${environment} ${name}`) ?? { name, services: new Set() };
        hosts.set(`${environment} ${name}`, host);
        return host;
      };
      const names = yield* findingHostNames(catalog, own);
      for (const finding of own) {
        const name = isOfFailingInstance(finding) ? names.get(finding.callReport.id) : undefined;
        placed.push(name === undefined ? finding : { ...finding, host: hostNamed(name) });
      }
      const [only, ...further] = new Set(names.values());
      if (only && further.length === 0 && !own.some(({ role }) => role === 'suffers'))
        hostNamed(only).services.add(service);
    }
    findings.set(service, placed);
  }
}

const isOfFailingInstance = ({ role }: CallFinding): boolean => role === 'fails' || role === 'fails_some';

/** Maps the id of each failing instance to the name of its host. */
function* findingHostNames(catalog: ReadonlyCatalog, findings: readonly CallFinding[]) {
  const names = new Map<string, string | undefined>();
  for (const { callReport } of findings.filter(isOfFailingInstance)) {
    if (slice.isOver()) yield;
    if (!names.has(callReport.id)) names.set(callReport.id, hostOf(servingSubjectOf(catalog, callReport)));
  }
  return names;
}

/** Every machine has these addresses, so they show nothing. */
const ownMachine = new Set(['127.0.0.1', '::1', 'localhost']);

function hostOf(instance: InstanceHeader | undefined): string | undefined {
  if (!instance) return undefined;
  const located = instance.registration.locate?.() ?? unpackRegistration(instance.registration);
  const [main] = endpointsOf(located.interfaces, located.metadata, 1);
  return nodeNameOf(located) ?? (main && !ownMachine.has(main.host) ? main.host : undefined);
}

export function environmentOfCaller(catalog: ReadonlyCatalog, { caller }: StoredCallReport): Environment | undefined {
  return (catalog.service(caller.name)?.headerOf(caller.id)?.registration.metadata ?? caller).environment;
}

const instanceKeyOf = ({ name, id }: StoredCallReport): string => `${name}/${id}`;

/** Any other failure has happened on an open connection, so the caller's network works. */
function isUnanswered(callReport: StoredCallReport): boolean {
  return hasMostlyFailed(callReport) && callReport.failure === 'connection';
}
