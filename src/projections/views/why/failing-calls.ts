/** Explains failing calls to instances that serve. They have the same suspects as an outage, and the same search. */

import type { FailingPeriod } from '../../../shared/model/causes/call-reports.ts';
import { recordingMs, reportEveryMs } from '../../../shared/model/causes/call-reports.ts';
import type { Verdict } from '../../../shared/model/verdict.ts';
import { type InstanceHeader, unpackRegistration } from '../../../shared/replicated/instance-header.ts';
import { nodeNameOf } from '../../../shared/replicated/nodes/nodes.ts';
import type { FoundFact } from '../facts/scene.ts';
import { CallPast } from '../verdict/call-past.ts';
import { withRole } from '../verdict/call-texts.ts';
import type { CallTrail } from './call-trail.ts';
import { DependencySearch } from './dependencies.ts';
import type { Sources } from './investigation.ts';
import type { ServicePast } from './past-rosters.ts';
import type { Guesses } from './summary.ts';
import { shortlyMs } from './timeline.ts';

/** Different callers meet one failure this far apart. */
const nearMs = reportEveryMs / 2;

/** Returns `undefined` unless instances of the service have an alarm that no problem of their node explains. */
export async function findCausesOfCalls(
  sources: Sources,
  trail: CallTrail,
  past: ServicePast,
  verdict: Verdict,
  facts: readonly FoundFact[],
): Promise<Guesses | undefined> {
  const { service } = past;
  const listedOf = (id: string) => sources.catalog.service(service)?.headerOf(id);
  const { instances = [], since = '', steady = [] } = verdict.failing_calls ?? {};
  const own = facts.filter(({ environment }) => environment === verdict.environment);
  if (instances.every((id) => isOnStatedNode(listedOf(id), own))) return undefined;
  const sinceMs = Date.parse(since);
  const callReports = withRole(trail.findings.get(service) ?? [], 'fails').filter(({ id }) => instances.includes(id));
  const survivors = trail.survivorsOf(callReports);
  const search = new DependencySearch(sources, trail);
  const searchFrom = (ms: number) => search.follow(search.troubleOfCalls(callReports, ms));
  let chain = await searchFrom(sinceMs);
  // One instance can have failed for long before the failures spread to its siblings, with a cause of their own.
  const old = steady.filter(({ instance }) => (listedOf(instance)?.registeredAtMs ?? sinceMs) < sinceMs);
  const spreadMs = Math.max(sinceMs, ...old.map((each) => Date.parse(each.since)));
  if (chain.length === 0 && spreadMs > sinceMs) chain = await searchFrom(spreadMs);
  // Nothing that happened after the beginning is a suspect for it.
  const release = own
    .flatMap((fact) => fact.release ?? [])
    .findLast(({ atMs }) => atMs <= sinceMs + recordingMs && sinceMs <= atMs + shortlyMs);
  const hasVersion = ({ registration }: InstanceHeader) =>
    registration.version === release?.instance.registration.version;
  const periods = new CallPast(sources, service, callReports).periods('instance');
  const failing = [...instances.flatMap((id) => listedOf(id) ?? []), ...listFirstFailed(past, periods, sinceMs)];
  const isLikely = failing.every(hasVersion) && !survivors.some(hasVersion);
  return { service, earliestMs: sinceMs, chain, earlier: search.earlier, release: isLikely ? release : undefined };
}

/** A problem of one node says nothing about the calls that fail on other nodes. */
function isOnStatedNode(instance: InstanceHeader | undefined, facts: readonly FoundFact[]): boolean {
  const node = instance && nodeNameOf(unpackRegistration(instance.registration));
  return facts.some(({ kind, subject }) => kind === 'node' && subject === node);
}

/** Returns the registrations whose failures began the alarm. Some of them may be gone. */
function listFirstFailed(past: ServicePast, periods: readonly FailingPeriod[], sinceMs: number): InstanceHeader[] {
  return periods
    .filter((period) => Math.abs(period.firstFailureMs - sinceMs) < nearMs)
    .flatMap(
      ({ lease_id }) =>
        past.events.findLast(({ instance, atMs }) => instance.leaseId === lease_id && atMs <= sinceMs + recordingMs)
          ?.instance ??
        past.initial.find((each) => each.leaseId === lease_id) ??
        [],
    );
}
