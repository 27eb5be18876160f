/** Explains failing calls to instances that serve. They have the same suspects as an outage, and the same search. */

import { currentMs, reportEveryMs, type StoredCallReport } from '../../../shared/model/causes/call-reports.ts';
import type { Verdict } from '../../../shared/model/verdict.ts';
import { type InstanceHeader, unpackRegistration } from '../../../shared/replicated/instance-header.ts';
import { nodeNameOf } from '../../../shared/replicated/nodes/nodes.ts';
import type { FoundFact } from '../facts/scene.ts';
import { CallPast } from '../verdict/call-past.ts';
import { labelsOf, withRole } from '../verdict/call-texts.ts';
import type { CallFindings } from '../verdict/calls.ts';
import type { Records } from '../verdict/index.ts';
import type { RegistryFacts } from './causes.ts';
import { type Called, contrastCalls, type Suspect } from './contrast.ts';
import { type DependencySearch, findFailedDependencies, troubleOfCalls } from './dependencies.ts';
import type { ReadBudget } from './event-reader.ts';
import { judgingLateCallers } from './late-callers.ts';
import type { Release } from './losses.ts';
import type { ServicePast } from './past-rosters.ts';
import { listOf } from './sentences.ts';
import type { Guesses } from './summary.ts';
import { shortlyMs } from './timeline.ts';

export interface CallInquiry {
  readonly records: Records & RegistryFacts;
  readonly findings: CallFindings;
  readonly past: ServicePast;
  readonly verdict: Verdict;
  readonly facts: readonly FoundFact[];
}

/** The alarm of a service in one environment. */
interface Alarm extends CallInquiry, Pick<Called, 'survivors'> {
  readonly sinceMs: number;
  readonly callReports: readonly StoredCallReport[];
  readonly callPast: CallPast;
}

/** The first reports of different callers about one moment arrive this far apart. */
const nearMs = reportEveryMs / 2;

/** Returns `undefined` unless instances of the service have an alarm that no problem of their node explains. */
export async function findCausesOfCalls(
  sources: DependencySearch,
  inquiry: CallInquiry,
  budget: ReadBudget,
): Promise<Guesses | undefined> {
  const { records, findings, past, verdict, facts } = inquiry;
  const { service } = past;
  const { instances = [], since = '' } = verdict.failing_calls ?? {};
  const own = facts.filter(({ environment }) => environment === verdict.environment);
  if (instances.every((id) => isOnStatedNode(listedOf(inquiry, id), own))) return undefined;
  const sinceMs = Date.parse(since);
  const callReports = withRole(findings.get(service) ?? [], 'fails').filter(({ id }) => instances.includes(id));
  const survivors = sources.trail?.survivorsOf(callReports) ?? [];
  const alarm = { ...inquiry, sinceMs, callReports, survivors, callPast: new CallPast(records, service, callReports) };
  const searchFrom = (ms: number, mayBeOlder = false) => {
    const trouble = troubleOfCalls(sources, callReports, ms);
    return findFailedDependencies(sources, trouble && { ...trouble, mayBeOlder }, records.nowMs, budget);
  };
  let chain = await searchFrom(sinceMs);
  const spreadMs = latestSpreadMs(alarm);
  if (chain.length === 0 && spreadMs > sinceMs) chain = await searchFrom(spreadMs);
  const releases = own.flatMap(({ release }) => release ?? []);
  // Nothing that happened after the beginning is a suspect for it.
  let release = releases.findLast(({ event: { atMs } }) => atMs <= sinceMs && sinceMs <= atMs + shortlyMs);
  const suspects = contrastCalls(calledOf(alarm, instances, sinceMs - nearMs, sinceMs), chain.at(-1), release);
  const ofSpread = suspects.some(({ cause }) => cause === 'release') ? [] : suspectsOfSpread(alarm, releases.at(-1));
  if (ofSpread.length > 0) release = releases.at(-1);
  suspects.push(...ofSpread);
  if (suspects.length + survivors.length === 0) {
    chain = await searchFrom(sinceMs, true);
    suspects.push(...(await sources.reader.run(judgingLateCallers(records, callReports, sinceMs, chain))));
  }
  const isLikely = suspects.some(({ cause, against }) => cause === 'dependency' && !against);
  const { clusterEvents, refusals } = records;
  return {
    service,
    earliestMs: sinceMs,
    release,
    suspects,
    chain: isLikely ? chain : [],
    facts,
    clusterEvents,
    refusals,
  };
}

/** A problem of one node says nothing about the calls that fail on other nodes. */
function isOnStatedNode(instance: InstanceHeader | undefined, facts: readonly FoundFact[]): boolean {
  const node = instance && nodeNameOf(unpackRegistration(instance.registration));
  return facts.some(({ kind, subject }) => kind === 'node' && subject === node);
}

function listedOf({ records, past }: CallInquiry, id: string): InstanceHeader | undefined {
  return records.catalog.service(past.service)?.headerOf(id);
}

/** One instance can have failed for long before the failures spread to its siblings, with a cause of their own. */
function latestSpreadMs(alarm: Alarm): number {
  const { verdict, sinceMs } = alarm;
  const isOld = (id: string): boolean => (listedOf(alarm, id)?.registeredAtMs ?? sinceMs) < sinceMs;
  const steady = verdict.failing_calls?.steady ?? [];
  return Math.max(sinceMs, ...steady.flatMap((each) => (isOld(each.instance) ? Date.parse(each.since) : [])));
}

/** Describes failing instances whose failures were first reported between two times. */
function calledOf(alarm: Alarm, ids: readonly string[], fromMs: number, untilMs: number): Called {
  const { past, callPast, survivors } = alarm;
  const first = callPast.periods('instance').filter(({ sinceMs }) => fromMs < sinceMs && sinceMs < untilMs + nearMs);
  return {
    failing: ids.flatMap((id) => listedOf(alarm, id) ?? []),
    survivors,
    firstFailed: first.flatMap(
      ({ lease_id }) =>
        past.events.findLast(({ instance, atMs }) => instance.leaseId === lease_id && atMs <= untilMs)?.instance ??
        past.initial.find((each) => each.leaseId === lease_id) ??
        [],
    ),
  };
}

/**
 * A release during an outage is usually its hotfix. It is a suspect only for the sites that began to fail after it, and only
 * if an instance was seen to answer just before it, more instances fail now, and nothing speaks against it.
 */
function suspectsOfSpread(alarm: Alarm, release: Release | undefined): Suspect[] {
  const { records, verdict, callPast, callReports, sinceMs } = alarm;
  const { steady = [], instances_total = 0 } = verdict.failing_calls ?? {};
  const atMs = release?.event.atMs ?? 0;
  const justBefore = (kind: 'instance' | 'answers') =>
    callPast.periods(kind).filter((each) => each.sinceMs <= atMs && atMs - each.atMs < currentMs);
  const hadAnswers = atMs - sinceMs >= 2 * currentMs && justBefore('answers').length > 0;
  const hasSpread = instances_total > new Set(justBefore('instance').map(({ id }) => id)).size;
  const later = steady.filter(({ since }) => Date.parse(since) >= atMs);
  const spreadMs = Math.min(...later.map(({ since }) => Date.parse(since)));
  if (!hadAnswers || !hasSpread || spreadMs > atMs + shortlyMs) return [];
  const ids = later.map(({ instance }) => instance);
  const labels = labelsOf(
    records.catalog,
    callReports.filter(({ id }) => ids.includes(id)),
  );
  return contrastCalls(calledOf(alarm, ids, atMs - currentMs, spreadMs), undefined, release).flatMap((suspect) =>
    suspect.against ? [] : { ...suspect, of: `the later failures at ${listOf(labels)}` },
  );
}
