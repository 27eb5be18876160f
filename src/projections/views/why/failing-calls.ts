/** Explains failing calls to instances that serve. They have the same suspects as an outage, and the same search. */

import { reportEveryMs, type StoredCallReport } from '../../../shared/model/causes/call-reports.ts';
import type { Verdict } from '../../../shared/model/verdict.ts';
import { type InstanceHeader, unpackRegistration } from '../../../shared/replicated/instance-header.ts';
import { nodeNameOf } from '../../../shared/replicated/nodes/nodes.ts';
import type { FoundFact } from '../facts/scene.ts';
import { CallPast } from '../verdict/call-past.ts';
import { withRole } from '../verdict/call-texts.ts';
import type { CallFindings } from '../verdict/calls.ts';
import type { Records } from '../verdict/index.ts';
import { type DependencySearch, findFailedDependencies, troubleOfCalls } from './dependencies.ts';
import type { ReadBudget } from './event-reader.ts';
import type { ServicePast } from './past-rosters.ts';
import type { Guesses } from './summary.ts';
import { shortlyMs } from './timeline.ts';

export interface CallInquiry {
  readonly records: Records;
  readonly findings: CallFindings;
  readonly past: ServicePast;
  readonly verdict: Verdict;
  readonly facts: readonly FoundFact[];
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
  // What one instance suffers and its peer does not, no dependency of theirs explains.
  const searchFrom = (ms: number) => {
    const trouble = survivors.length > 0 ? undefined : troubleOfCalls(sources, callReports, ms);
    return findFailedDependencies(sources, trouble, records.nowMs, budget);
  };
  let chain = await searchFrom(sinceMs);
  const spreadMs = latestSpreadMs(inquiry, sinceMs);
  if (chain.length === 0 && spreadMs > sinceMs) chain = await searchFrom(spreadMs);
  // Nothing that happened after the beginning is a suspect for it.
  const release = own
    .flatMap((fact) => fact.release ?? [])
    .findLast(({ event: { atMs } }) => atMs <= sinceMs && sinceMs <= atMs + shortlyMs);
  const hasVersion = ({ registration }: InstanceHeader) =>
    registration.version === release?.event.instance.registration.version;
  const failing = [
    ...instances.flatMap((id) => listedOf(inquiry, id) ?? []),
    ...listFirstFailed(inquiry, callReports, sinceMs),
  ];
  const isLikely = failing.every(hasVersion) && !survivors.some(hasVersion);
  return { service, earliestMs: sinceMs, chain, earlier: sources.earlier, release: isLikely ? release : undefined };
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
function latestSpreadMs(inquiry: CallInquiry, sinceMs: number): number {
  const isOld = (id: string): boolean => (listedOf(inquiry, id)?.registeredAtMs ?? sinceMs) < sinceMs;
  const steady = inquiry.verdict.failing_calls?.steady ?? [];
  return Math.max(sinceMs, ...steady.flatMap((each) => (isOld(each.instance) ? Date.parse(each.since) : [])));
}

/** Returns the registrations whose failures began the alarm. Some of them may be gone. */
function listFirstFailed(
  { records, past }: CallInquiry,
  callReports: readonly StoredCallReport[],
  sinceMs: number,
): InstanceHeader[] {
  const periods = new CallPast(records, past.service, callReports).periods('instance');
  return periods
    .filter((period) => Math.abs(period.sinceMs - sinceMs) < nearMs)
    .flatMap(
      ({ lease_id }) =>
        past.events.findLast(({ instance, atMs }) => instance.leaseId === lease_id && atMs <= sinceMs)?.instance ??
        past.initial.find((each) => each.leaseId === lease_id) ??
        [],
    );
}
