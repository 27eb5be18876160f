/** Puts the findings of `calls.ts` into words. Every report shows the text that `describingCalls` returns. */

import { type Sliced, slice } from '../../base/slices.ts';
import { type CallFailure, callFailures, isAlarming, type StoredCallReport } from '../../model/causes/call-reports.ts';
import { instanceLabel } from '../../model/nodes/instance-names.ts';
import type { FailingCalls } from '../../model/verdict.ts';
import type { ReadonlyCatalog } from '../../registry/catalog/catalog.ts';
import { formatTimestamp } from '../../registry/catalog/views.ts';
import { counted, listOf } from '../why/sentences.ts';
import { append, type CallEvidence, type CallFinding, callerKeyOf, servingSubjectOf } from './calls.ts';

const maxSentences = 3;
const maxNames = 20;
const maxPastCalls = 5;

const outcomes: Readonly<Record<CallFailure, string>> = {
  connection: 'got no connection',
  certificate: 'failed at the TLS certificate',
  reset: 'lost the connection',
  timeout: 'timed out',
  500: 'got 500',
  502: 'got 502',
  503: 'got 503',
  504: 'got 504',
};

/** Returns `undefined` unless a finding needs attention. */
export function* describingCalls(
  catalog: ReadonlyCatalog,
  findings: readonly CallFinding[],
): Sliced<FailingCalls | undefined> {
  const byRole = new Map<string, StoredCallReport[]>();
  for (const { role, callReport } of findings) {
    if (slice.isOver()) yield;
    append(byRole, role, callReport);
  }
  const [fails = [], disputed = [], cutOff = [], answers = []] = ['fails', 'disputed', 'cut_off', 'answers'].map(
    (role) => byRole.get(role),
  );
  const all = [...fails, ...disputed, ...cutOff];
  if (all.length === 0) return undefined;
  const [failing, callers] = [
    new Set(fails.map(({ id }) => id)),
    distinct([...fails, ...disputed].map(({ caller }) => caller.name)),
  ];
  const labelsOf = (some: readonly StoredCallReport[]) => distinct(some.map((each) => labelIn(catalog, each)));
  const working = labelsOf(answers.filter(({ id, caller }) => !failing.has(id) && callers.includes(caller.name)));
  const byCaller = new Map<string, StoredCallReport[]>();
  for (const callReport of cutOff) append(byCaller, callerKeyOf(callReport), callReport);
  const sentences = [
    ...sentencesOnCalls(fails, (some) => listOf(labelsOf(some))),
    ...(working.length > 0 && fails.length > 0
      ? [`${listOf(working)} ${working.length === 1 ? 'answers' : 'answer'} them.`]
      : []),
    ...sentencesOnCalls(disputed, (some) => listOf(labelsOf(some)), ', while those of other callers work'),
    ...[...byCaller.values()].slice(0, maxSentences).map((some) => {
      const { caller, address } = some[0] as StoredCallReport;
      const services = listOf(distinct(some.map(({ name }) => name)));
      return `The caller ${labelIn(catalog, caller)} at ${address} reaches no instance of ${services}: ${callsClauseOf(some)}. Look at the network of that host first.`;
    }),
    ...(byCaller.size > maxSentences
      ? [`Calls from ${counted(byCaller.size - maxSentences, 'more caller')} fail too.`]
      : []),
  ];
  return {
    since: formatTimestamp(
      Math.round(all.reduce((first, { sinceMs }) => Math.min(first, sinceMs), Number.POSITIVE_INFINITY)),
    ),
    text: sentences.join(' '),
    calls: sumOf(all, 'calls'),
    failures: sumOf(all, 'failures'),
    instances: distinct(failing).slice(0, maxNames),
    instances_total: failing.size,
    callers: callers.slice(0, maxNames),
    unreached: distinct(cutOff.map(({ name }) => name)).slice(0, maxNames),
  };
}

/** Returns one sentence for each kind of failure, such as "41 of 41 calls from portal and shop to billing-1 got 503." */
export function sentencesOnCalls(
  all: readonly StoredCallReport[],
  nameCalled: (some: StoredCallReport[]) => string,
  ending = '',
): string[] {
  const byKind = new Map<string, StoredCallReport[]>();
  for (const callReport of all) append(byKind, callReport.failure ?? '', callReport);
  return distinct(byKind.keys()).map((kind) => {
    const some = byKind.get(kind) ?? [];
    return `${callsClauseOf(some, ` to ${nameCalled(some)}`)}${ending}.`;
  });
}

function callsClauseOf(all: readonly StoredCallReport[], to = ''): string {
  const kinds = callFailures.filter((kind) => all.some(({ failure }) => failure === kind));
  const callers = listOf(distinct(all.map(({ caller }) => caller.name)));
  return `${sumOf(all, 'failures')} of ${counted(sumOf(all, 'calls'), 'call')} from ${callers}${to} ${kinds.map((kind) => outcomes[kind]).join(' or ') || 'failed'}`;
}

const sumOf = (all: readonly StoredCallReport[], field: 'calls' | 'failures'): number =>
  all.reduce((total, each) => total + each[field], 0);

/** Returns the latest failures that callers have reported in the last hour, and that raise no alarm now. */
export function* findingPastCalls(
  { catalog, calls }: { readonly catalog: ReadonlyCatalog; readonly calls?: CallEvidence | undefined },
  service: string,
  asked: string | undefined,
): Sliced<{ at: string; text: string }[]> {
  const byRegistration = new Map<string, StoredCallReport[]>();
  for (const callReport of [...(calls?.callReports.about(service) ?? [])]) {
    if (slice.isOver()) yield;
    const { id, lease_id, failures, caller } = callReport;
    const { environment = asked } = catalog.service(service)?.headerOf(id)?.registration.metadata ?? caller;
    const isAlarm = isAlarming(callReport, calls?.nowMs ?? 0) && servingSubjectOf(catalog, callReport);
    if (failures > 0 && !isAlarm && (!asked || environment === asked))
      append(byRegistration, `${id}/${lease_id}`, callReport);
  }
  return [...byRegistration.values()]
    .map((all) => ({ all, latest: all.reduce((one, other) => (other.atMs > one.atMs ? other : one)) }))
    .sort((one, other) => one.latest.atMs - other.latest.atMs)
    .slice(-maxPastCalls)
    .map(({ all, latest }) => ({
      at: formatTimestamp(Math.round(latest.atMs)),
      text: `${callsClauseOf(all, ` to ${labelIn(catalog, latest)}`)}.`,
    }));
}

function labelIn(catalog: ReadonlyCatalog, { name, id }: Pick<StoredCallReport, 'name' | 'id'>): string {
  const instance = catalog.find(name, id);
  return instance ? instanceLabel(instance.registration) : id;
}

function distinct(names: Iterable<string>): readonly string[] {
  return [...new Set(names)].sort();
}
