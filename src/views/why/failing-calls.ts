/** Explains failing calls to instances that serve. They have the same suspects as an outage, and the same search. */

import { reportEveryMs } from '../../model/causes/call-reports.ts';
import type { Verdict } from '../../model/verdict.ts';
import type { FoundFact } from '../facts/scene.ts';
import { CallPast } from '../verdict/call-past.ts';
import { withRole } from '../verdict/call-texts.ts';
import type { CallFindings } from '../verdict/calls.ts';
import type { Records } from '../verdict/index.ts';
import type { RegistryFacts } from './causes.ts';
import { contrastCalls } from './contrast.ts';
import { type DependencySearch, findFailedDependencies, troubleOfCalls } from './dependencies.ts';
import type { ReadBudget } from './event-reader.ts';
import type { ServicePast } from './past-rosters.ts';
import type { Guesses } from './summary.ts';
import { shortlyMs } from './timeline.ts';

export interface CallInquiry {
  readonly records: Records & RegistryFacts;
  readonly findings: CallFindings;
  readonly past: ServicePast;
  readonly verdict: Verdict;
  readonly facts: readonly FoundFact[];
}

/** Returns `undefined` unless instances of the service have an alarm that no problem of their node explains. */
export async function findCausesOfCalls(
  sources: DependencySearch,
  { records, findings, past, verdict, facts }: CallInquiry,
  budget: ReadBudget,
): Promise<Guesses | undefined> {
  const { service } = past;
  const { instances = [], since = '' } = verdict.failing_calls ?? {};
  const own = facts.filter(({ environment }) => environment === verdict.environment);
  if (instances.length === 0 || own.some(({ kind }) => kind === 'node')) return undefined;
  const sinceMs = Date.parse(since);
  const callReports = withRole(findings.get(service) ?? [], 'fails').filter(({ id }) => instances.includes(id));
  const searchFrom = (ms: number) =>
    findFailedDependencies(sources, troubleOfCalls(sources, callReports, ms), records.nowMs, budget);
  // One instance can have failed for long before the failures spread to its siblings, with a cause of their own.
  const isOld = (id: string): boolean =>
    (records.catalog.service(service)?.headerOf(id)?.registeredAtMs ?? sinceMs) < sinceMs;
  const steady = verdict.failing_calls?.steady ?? [];
  const spreadMs = Math.max(sinceMs, ...steady.flatMap((each) => (isOld(each.instance) ? Date.parse(each.since) : [])));
  let chain = await searchFrom(sinceMs);
  if (chain.length === 0 && spreadMs > sinceMs) chain = await searchFrom(spreadMs);
  // Nothing that happened after the beginning is a suspect.
  const release = own.findLast(
    ({ release, atMs = 0 }) => release && atMs <= sinceMs && sinceMs <= atMs + shortlyMs,
  )?.release;
  const firstLeases = new CallPast(records, service, callReports)
    .periods('instance')
    .flatMap((each) => (Math.abs(each.sinceMs - sinceMs) < reportEveryMs / 2 ? each.lease_id : []));
  const called = {
    failing: instances.flatMap((id) => records.catalog.service(service)?.headerOf(id) ?? []),
    survivors: sources.trail?.survivorsOf(callReports) ?? [],
    firstFailed: firstLeases.flatMap(
      (leaseId) =>
        past.events.findLast(({ instance, atMs }) => instance.leaseId === leaseId && atMs <= sinceMs)?.instance ??
        past.initial.find((each) => each.leaseId === leaseId) ??
        [],
    ),
  };
  const suspects = contrastCalls(called, chain.at(-1), release);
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
