/** Puts the findings of `calls.ts` into words. Every report shows the text that `describingCalls` returns. */

import { append } from '../../../shared/base/groups.ts';
import { type Sliced, slice } from '../../../shared/base/slices.ts';
import { counted } from '../../../shared/base/text/formats.ts';
import { type CallerShortage, isAlarming, type StoredCallReport } from '../../../shared/model/causes/call-reports.ts';
import type { FailingCalls, SteadyFailure } from '../../../shared/model/verdict.ts';
import type { Environment } from '../../../shared/replicated/records.ts';
import { assumedEnvironment } from '../../../shared/replicated/records.ts';
import type { ReadonlyCatalog } from '../../../state/registry/catalog/catalog.ts';
import { formatTimestamp } from '../../../state/registry/catalog/views.ts';
import { findingDependentsAmong } from '../dependents.ts';
import type { Covers } from '../subject.ts';
import { covering } from '../subject.ts';
import { distinct, listOf } from '../why/sentences.ts';
import { CallPast, type CallRecords } from './call-past.ts';
import {
  countCalls,
  describeShare,
  findWorkingCalls,
  formatShare,
  labelIn,
  nameFailures,
  type Reports,
  sumOf,
} from './call-shares.ts';
import { beginningOf, type CallFinding, callerKeyOf, servingSubjectOf } from './calls.ts';
import { onePerProcess } from './process-counts.ts';
import { findEarlierIds } from './surplus-ids.ts';

const maxSentences = 3;
export const maxNames = 20;
const maxPastCalls = 5;

const shortages: Readonly<Record<CallerShortage, string>> = {
  descriptors: 'file descriptors',
  ports: 'local ports',
  memory: 'memory',
};

/** A failure is total if at least this share of the calls fails. */
const totalShare = 0.9;

export function withRole(findings: readonly CallFinding[], role: CallFinding['role']): StoredCallReport[] {
  return findings.flatMap((each) => (each.role === role ? each.callReport : []));
}

/**
 * Returns `undefined` unless a finding needs attention.
 * @param serving the number of serving instances in the environment of the findings
 */
export function* describingCalls(
  records: CallRecords,
  service: string,
  findings: readonly CallFinding[],
  serving: number,
): Sliced<FailingCalls | undefined> {
  const { catalog } = records;
  if (slice.isOver(findings.length)) yield;
  const [fails, disputed] = [withRole(findings, 'fails'), withRole(findings, 'disputed')];
  const [cutOff, short] = [withRole(findings, 'cut_off'), withRole(findings, 'short')];
  const [incoming, unsent] = [[...fails, ...disputed], sumOf(short, 'unsent')];
  const all = [...incoming, ...cutOff];
  if (all.length + short.length === 0) return undefined;
  const [failing, callers] = [new Set(fails.map(({ id }) => id)), callersOf(incoming)];
  const nameCalled = (some: Reports) => listOf(labelsOf(catalog, some));
  const answers = withRole(findings, 'answers').filter(
    ({ id, caller }) => !failing.has(id) && callers.includes(caller.name),
  );
  const working = labelsOf(catalog, answers);
  const sentences = [
    ...sentencesOnCalls(records, fails, nameCalled),
    sharedHostOf(catalog, findings, 'fails')?.text,
    working.length > 0 && fails.length > 0 && `Calls to ${listOf(working)} are answered.`,
    ...sentencesOnCalls(records, disputed, nameCalled, ', while those of other callers are answered'),
    ...sentencesOnCallers(catalog, cutOff, short),
  ];
  const past = new CallPast(records, service, incoming);
  // The time belongs to the calls to the service if there are any, and else to its own calls.
  const ownMs = [...cutOff.map(({ firstFailureMs }) => firstFailureMs), beginningOf(records.calls, short, 'unsent')];
  const sinceMs =
    incoming.length > 0 ? yield* past.findingBeginning() : ownMs.reduce((one, other) => Math.min(one, other));
  const instances = distinct(failing).slice(0, maxNames);
  const steady = yield* listingSteady(past, instances);
  const lulls = withRole(findings, 'fails_some').filter(({ id }) => !failing.has(id));
  const pastOfLulls = new CallPast(records, service, lulls);
  const intermittent = yield* listingSteady(pastOfLulls, distinct(pastOfLulls.listContinuedIds()).slice(0, maxNames));
  const failsAll =
    serving > 0 && failing.size >= serving && sumOf(fails, 'failures') >= totalShare * sumOf(fails, 'calls');
  const own = covering(findings[0]?.environment ?? assumedEnvironment);
  const isTotal =
    failsAll && (yield* findingDependentsAmong(catalog, service, own)).every((name) => callers.includes(name));
  return {
    since: formatTimestamp(Math.round(sinceMs)),
    text: sentences.filter(Boolean).join(' '),
    calls: sumOf(all, 'calls') + unsent,
    failures: sumOf(all, 'failures') + unsent,
    instances,
    instances_total: onePerProcess([...failing], (id) => id, findEarlierIds(catalog.service(service))).length,
    callers: callers.slice(0, maxNames),
    unreached: distinct(cutOff.map(({ name }) => name)).slice(0, maxNames),
    ...(steady.length > 0 && { steady }),
    ...(intermittent.length > 0 && { intermittent }),
    ...(isTotal && { total: true }),
  };
}

function* listingSteady(past: CallPast, ids: readonly string[]): Sliced<SteadyFailure[]> {
  const steady: SteadyFailure[] = [];
  for (const instance of ids) {
    const steadyMs = yield* past.findingSteadyMs(instance);
    if (steadyMs !== undefined) steady.push({ instance, since: formatTimestamp(Math.round(steadyMs)) });
  }
  return steady;
}

/** Returns the sentences on the callers that are at fault themselves, because they are cut off or have a shortage. */
export function sentencesOnCallers(catalog: ReadonlyCatalog, cutOff: Reports, short: Reports): string[] {
  const describe = (all: Reports, say: (some: StoredCallReport[], services: string) => string) => {
    const byCaller = Map.groupBy(all, callerKeyOf);
    const sentences = [...byCaller.values()].slice(0, maxSentences).map((some) => {
      const { caller, address } = some[0] as StoredCallReport;
      return `The caller ${labelIn(catalog, caller)} at ${address} ${say(some, listOf(distinct(some.map(({ name }) => name))))}.`;
    });
    const more = byCaller.size - maxSentences;
    return more > 0 ? [...sentences, `Calls from ${counted(more, 'more caller')} fail too.`] : sentences;
  };
  return [
    ...describe(
      cutOff,
      (some, services) =>
        `reaches no instance of ${services}: ${formatShare(some)} to them ${nameFailures(some)}. Look at the network of that host first`,
    ),
    ...describe(short, (some, services) => {
      const lacking = distinct(some.map(({ shortage }) => (shortage ? shortages[shortage] : 'resources')));
      return `has run out of ${listOf(lacking)} in ${counted(sumOf(some, 'unsent'), 'attempt')} to call ${services}`;
    }),
  ];
}

/** Names the host of the failing instances with a role, if they share it with each other or with those of other services. */
export function sharedHostOf(
  catalog: ReadonlyCatalog,
  findings: readonly CallFinding[],
  role: 'fails' | 'fails_some',
): { readonly name: string; readonly text: string } | undefined {
  const failing = findings.filter((each) => each.role === role);
  const [{ host, callReport } = { host: undefined, callReport: undefined }] = failing;
  if (!host || failing.some((each) => each.host !== host)) return undefined;
  const others = host.services.has(callReport.name)
    ? distinct(host.services).filter((name) => name !== callReport.name)
    : [];
  const isOne = failing.every((each) => each.callReport.id === callReport.id);
  if (isOne && others.length === 0) return undefined;
  const too = others.length > 0 ? `, where calls to ${listOf(others)} fail too` : '';
  const subject = isOne ? `${labelIn(catalog, callReport)} is` : 'These instances are all';
  return { name: host.name, text: `${subject} on the host ${host.name}${too}.` };
}

/** Returns one sentence for each kind of failure, such as "41 of 41 calls from portal and shop to billing-1 got 503." */
export function sentencesOnCalls(
  records: CallRecords,
  all: Reports,
  nameCalled: (some: StoredCallReport[]) => string,
  ending = '',
): string[] {
  return distinct(all.map(({ failure = '' }) => failure)).map((kind) => {
    const failing = all.filter(({ failure = '' }) => failure === kind);
    // An instance that fails one of the named callers can answer another one.
    const ids = new Set(failing.map(({ id }) => id));
    const working = findWorkingCalls(records, failing).filter(({ id }) => ids.has(id));
    return `${describeShare(records.catalog, [...failing, ...working], nameCalled(failing))}${ending}.`;
  });
}

export const callersOf = (all: Reports): readonly string[] => distinct(all.map(({ caller }) => caller.name));

export const labelsOf = (catalog: ReadonlyCatalog, all: Reports): readonly string[] =>
  distinct(all.map((each) => labelIn(catalog, each)));

/** Returns the latest failures that callers have reported in the last hour, and that raise no alarm now. */
export function* findingPastCalls(
  records: CallRecords,
  service: string,
  covers: Covers,
): Sliced<{ at: string; text: string }[]> {
  const { catalog, calls } = records;
  const past = new CallPast(records, service, []);
  const byRegistration = new Map<string, StoredCallReport[]>();
  for (const callReport of [...(calls?.callReports.about(service) ?? [])]) {
    if (slice.isOver()) yield;
    const { id, lease_id, failures, caller } = callReport;
    const calledIn = past.findEnvironmentOf(callReport) ?? caller.environment;
    const environment = (calledIn || undefined) as Environment | undefined;
    const isAlarm = isAlarming(callReport, calls?.nowMs ?? 0) && servingSubjectOf(catalog, callReport);
    if (failures > 0 && !isAlarm && covers(environment)) append(byRegistration, `${id}/${lease_id}`, callReport);
  }
  return [...byRegistration.values()]
    .map((all) => ({ all, latest: all.reduce((one, other) => (other.atMs > one.atMs ? other : one)) }))
    .sort((one, other) => one.latest.atMs - other.latest.atMs)
    .slice(-maxPastCalls)
    .map(({ all, latest }) => {
      // Only the last report of each caller is kept, so the number is a lower limit, and has no denominator.
      const { failed, noun } = countCalls(all);
      const text = `${failed} or more ${noun}s from ${listOf(callersOf(all))} to ${labelIn(catalog, latest)} ${nameFailures(all)}.`;
      return { at: formatTimestamp(Math.round(latest.atMs)), text };
    });
}
