/** Finds the facts about failing calls, to the service and from it. Each of them names the callers that have reported it. */

import { filtering, type Sliced, slice } from '../../../shared/base/slices.ts';
import { counted } from '../../../shared/base/text/formats.ts';
import { phrase, timeOf } from '../../../shared/base/text/phrases.ts';
import { sizeAmong } from '../subject.ts';
import { CallPast, type CallRecords } from '../verdict/call-past.ts';
import { describeShare, findWorkingCalls, type Reports, sumOf } from '../verdict/call-shares.ts';
import {
  callersOf,
  labelsOf,
  maxNames,
  sentencesOnCallers,
  sentencesOnCalls,
  sharedHostOf,
  withRole,
} from '../verdict/call-texts.ts';
import { beginningOf, type CallFinding, callerKeyOf, environmentOfCaller } from '../verdict/calls.ts';
import { distinct, listOf } from '../why/sentences.ts';
import { maxReasons } from './reasons.ts';
import { aboutInstances, currentLossesIn, type FoundFact, type Scene } from './scene.ts';

/** The calls of one service to another that raise an alarm. */
export interface FailingLink {
  readonly caller: string;
  readonly called: string;
  readonly sinceMs: number;
  readonly callReports: Reports;
}

type CallScene = CallRecords & Pick<Scene, 'findings' | 'covers'>;

/** @param ofInstances the facts about the instances of the service */
export function* findingCallFacts(scene: Scene, ofInstances: readonly FoundFact[]): Sliced<FoundFact[]> {
  const { service, covers, findings } = scene;
  const own = (findings.get(service) ?? []).filter(({ environment }) => covers(environment));
  if (slice.isOver(own.length)) yield;
  const alarming = byCalled(withRole(own, 'suffers'));
  const outgoing = [...byCalled(withRole(own, 'suffers_some'))].slice(0, maxReasons);
  return [
    ...factsOfAlarm(scene, own),
    ...factsOfCallers(scene, own),
    ...factsOfForeignCallers(scene, own),
    ...factsOfSomeCalls(scene, own),
    ...(yield* findingTimeouts(scene, ofInstances)),
    ...(yield* followingCalls(scene)),
    ...outgoing.map(([called, all]): FoundFact => {
      const fact = factOfSomeCalls(scene, called, all, alarming.has(called));
      return { ...fact, kind: 'dependency', subject: called, service: called, path: [service, called] };
    }),
  ];
}

function aboutCalls(all: Reports): Partial<FoundFact> {
  const counts = { calls: sumOf(all, 'calls'), failures: sumOf(all, 'failures') };
  return { ...aboutInstances(all.map(({ id }) => id)), callers: callersOf(all).slice(0, maxNames), ...counts };
}

function factsOfAlarm({ service, verdict, catalog }: Scene, own: readonly CallFinding[]): FoundFact[] {
  if (!verdict.failing_calls) return [];
  const { instances, since, text } = verdict.failing_calls;
  const incoming = [...withRole(own, 'fails'), ...withRole(own, 'disputed')];
  // The list of the fact also has the disputed instances, which can be on other hosts.
  const host = withRole(own, 'disputed').length > 0 ? undefined : sharedHostOf(catalog, own, 'fails')?.name;
  const claims = incoming.length > 0 ? { ...aboutCalls(incoming), host } : { callers: [service] };
  const seen = incoming.length > 0 || own.some(({ role }) => role === 'cut_off') ? 'calls' : 'unsent_calls';
  return [{ kind: 'calls', seen, subject: instances[0] ?? service, atMs: Date.parse(since), text, ...claims }];
}

/** States the callers of the service that are at fault themselves. */
function factsOfCallers(scene: Scene, own: readonly CallFinding[]): FoundFact[] {
  const { service, catalog, calls, findings } = scene;
  const excused = withRole(own, 'excused');
  const keys = new Set(excused.map(callerKeyOf));
  const cutOff = callersOf(excused)
    .flatMap((name) => withRole(findings.get(name) ?? [], 'cut_off'))
    .filter((each) => keys.has(callerKeyOf(each)));
  const cutOffMs = cutOff.reduce((first, each) => Math.min(first, each.firstFailureMs), Number.POSITIVE_INFINITY);
  const unsent = withRole(own, 'unsent').filter(({ caller }) => caller.name !== service);
  const factsOf = (all: Reports, seen: FoundFact['seen'], atMs: number, sentences: string[]): FoundFact[] => {
    const callers = callersOf(all).slice(0, maxNames);
    return all.length > 0 ? [{ kind: 'calls', seen, subject: service, callers, atMs, text: sentences.join(' ') }] : [];
  };
  return [
    ...factsOf(cutOff, 'calls', cutOffMs, sentencesOnCallers(catalog, cutOff, [])),
    ...factsOf(unsent, 'unsent_calls', beginningOf(calls, unsent, 'unsent'), sentencesOnCallers(catalog, [], unsent)),
  ];
}

/** Names the callers from other environments whose calls fail too. Their failures alone are no problem of the service. */
function factsOfForeignCallers({ service, verdict, catalog }: Scene, own: readonly CallFinding[]): FoundFact[] {
  const all = verdict.failing_calls ? withRole(own, 'foreign') : [];
  const names = distinct(all.map((each) => `${each.caller.name} in ${environmentOfCaller(catalog, each)}`));
  const text = `Calls from ${listOf(names)} fail too.`;
  return all.length > 0 ? [{ kind: 'calls', subject: service, callers: callersOf(all).slice(0, maxNames), text }] : [];
}

function factsOfSomeCalls(scene: Scene, own: readonly CallFinding[]): FoundFact[] {
  const all = withRole(own, 'fails_some');
  if (all.length === 0) return [];
  const hasAlarm = own.some(({ role }) => role === 'fails' || role === 'disputed');
  const fact = factOfSomeCalls(scene, scene.service, all, hasAlarm);
  const host = sharedHostOf(scene.catalog, own, 'fails_some');
  return [host ? { ...fact, host: host.name, ...phrase`${fact} ${host.text}` } : fact];
}

/** @param hasAlarm whether other calls raise an alarm. The beginning can then be theirs, so the text does not state it. */
function factOfSomeCalls(scene: Scene, called: string, failing: Reports, hasAlarm: boolean): FoundFact {
  const { calls, service, catalog } = scene;
  const atMs = beginningOf(calls, failing, 'some');
  const opening = hasAlarm
    ? 'Further calls fail:'
    : phrase`Some calls have been failing since ${timeOf(atMs)}. Most recently,`;
  // Rare failures hit other instances in each report, so their share includes the calls to the working instances.
  const all = [...failing, ...findWorkingCalls(scene, failing)];
  const labels = called === service ? listOf(labelsOf(catalog, failing)) : '';
  const share =
    labels && all.length === failing.length
      ? describeShare(catalog, all, labels)
      : `${describeShare(catalog, all, nameOfCalled(scene, called, all))}${labels && ` at ${labels}`}`;
  const counts = { ...aboutCalls(failing), calls: sumOf(all, 'calls') };
  return {
    kind: 'calls',
    seen: 'some_calls',
    subject: service,
    atMs,
    ...phrase`${opening} ${share}.`,
    ...counts,
  };
}

/** A silent instance that still accepts connections hangs, while one on a dead host accepts none. */
function* findingTimeouts({ calls, service, catalog }: Scene, ofInstances: readonly FoundFact[]): Sliced<FoundFact[]> {
  const silent = currentLossesIn(ofInstances).filter(({ kind }) => kind === 'heartbeats');
  const heardMs = new Map(silent.map(({ instance }) => [instance.leaseId, instance.lastHeartbeatMs]));
  const all = yield* filtering(
    heardMs.size > 0 ? [...(calls?.callReports.about(service) ?? [])] : [],
    (each) => each.failure === 'timeout' && each.atMs > (heardMs.get(each.lease_id) ?? Infinity),
  );
  const labels = labelsOf(catalog, all);
  const atMs = all.reduce((latest, each) => Math.max(latest, each.atMs), 0);
  const words = phrase`By ${timeOf(atMs)}, ${describeShare(catalog, all, listOf(labels))} on an open connection.`;
  return labels[0]
    ? [{ kind: 'calls', seen: 'past_calls', subject: labels[0], atMs, ...words, ...aboutCalls(all) }]
    : [];
}

/** The failing calls of each called service lead on to the next one. */
function* followingCalls(scene: Scene): Sliced<FoundFact[]> {
  const facts: FoundFact[] = [];
  const paths = new Map<string, readonly string[]>([[scene.service, [scene.service]]]);
  for (const [caller, path] of paths) {
    for (const { called, sinceMs, callReports } of yield* findingFailingLinks(scene, caller)) {
      if (paths.has(called) || paths.size > maxReasons) continue;
      paths.set(called, [...path, called]);
      const text = sentencesOnCalls(scene, callReports, (some) => nameOfCalled(scene, called, some)).join(' ');
      const about = { subject: called, service: called, path: [...path, called], ...aboutCalls(callReports) };
      facts.push({ kind: 'dependency', seen: 'calls', atMs: sinceMs, text, ...about });
    }
  }
  return facts;
}

/** Returns the services at which the calls of one service raise an alarm. */
export function* findingFailingLinks(records: CallScene, caller: string): Sliced<FailingLink[]> {
  const own = (records.findings.get(caller) ?? []).filter(({ environment }) => records.covers(environment));
  if (slice.isOver(own.length)) yield;
  const links: FailingLink[] = [];
  for (const [called, callReports] of [...byCalled(withRole(own, 'suffers'))].slice(0, maxNames)) {
    const sinceMs = yield* new CallPast(records, called, callReports).findingBeginning();
    links.push({ caller, called, sinceMs, callReports });
  }
  return links;
}

const byCalled = (all: Reports) => Map.groupBy(all, ({ name }) => name);

/** The calls to some instances do not stand for all calls to a service. */
function nameOfCalled({ catalog }: CallRecords, called: string, some: Reports): string {
  const { size } = new Set(some.map(({ id }) => id));
  const environments = new Set(some.map(({ calledIn }) => calledIn ?? ''));
  return size < sizeAmong(catalog.service(called), (each) => environments.has(each ?? ''))
    ? `${counted(size, 'instance')} of ${called}`
    : called;
}
