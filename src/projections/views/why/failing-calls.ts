/** Explains failing calls to instances that serve. They have the same suspects as an outage, and the same search. */

import type { FailingPeriod, StoredCallReport } from '../../../shared/model/causes/call-reports.ts';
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
  const spreadMs = Math.max(
    sinceMs,
    ...old.map((each) => onsetMsOf(each.instance, Date.parse(each.since), callReports)),
  );
  if (chain.length === 0 && spreadMs > sinceMs) chain = await searchFrom(spreadMs);
  // Nothing that happened after the beginning is a suspect for it.
  const release = own
    .flatMap((fact) => fact.release ?? [])
    .findLast(({ atMs }) => atMs <= sinceMs + recordingMs && sinceMs <= atMs + shortlyMs);
  const hasVersion = ({ registration }: InstanceHeader) =>
    registration.version === release?.instance.registration.version;
  const periods = new CallPast(sources, service, callReports).periods('instance');
  const first = listFirstFailed(past, periods, sinceMs);
  const unexplained = chain.length > 0 ? withoutOtherFailures(first, callReports, hasVersion) : first;
  const failing = [...instances.flatMap((id) => listedOf(id) ?? []), ...unexplained.map(({ instance }) => instance)];
  const isLikely = failing.every(hasVersion) && !survivors.some(hasVersion);
  return { service, earliestMs: sinceMs, chain, earlier: search.earlier, release: isLikely ? release : undefined };
}

/** The first report also counts the calls before the failures, so a higher share in the second one shows no new trouble. */
function onsetMsOf(id: string, steadyMs: number, callReports: readonly StoredCallReport[]): number {
  const firstMs = callReports.reduce((ms, each) => (each.id === id ? Math.min(ms, each.firstFailureMs) : ms), steadyMs);
  return steadyMs - firstMs <= reportEveryMs ? firstMs : steadyMs;
}

/** A problem of one node says nothing about the calls that fail on other nodes. */
function isOnStatedNode(instance: InstanceHeader | undefined, facts: readonly FoundFact[]): boolean {
  const node = instance && nodeNameOf(unpackRegistration(instance.registration));
  return facts.some(({ kind, subject }) => kind === 'node' && subject === node);
}

interface FirstFailure extends Pick<FailingPeriod, 'failure'> {
  readonly instance: InstanceHeader;
}

/** Returns the registrations whose failures began the alarm. Some of them may be gone. */
function listFirstFailed(past: ServicePast, periods: readonly FailingPeriod[], sinceMs: number): FirstFailure[] {
  return periods
    .filter((period) => Math.abs(period.firstFailureMs - sinceMs) < nearMs)
    .flatMap(({ lease_id, failure }) => {
      const instance =
        past.events.findLast(({ instance, atMs }) => instance.leaseId === lease_id && atMs <= sinceMs + recordingMs)
          ?.instance ?? past.initial.find((each) => each.leaseId === lease_id);
      return instance ? { instance, failure } : [];
    });
}

/**
 * A dependency can fail just as a bad release begins. If the new version has failed from the beginning, a failure of
 * another version speaks against the release only if the new version fails in the same way.
 */
function withoutOtherFailures(
  first: readonly FirstFailure[],
  current: readonly StoredCallReport[],
  hasVersion: (instance: InstanceHeader) => boolean,
): readonly FirstFailure[] {
  const ofRelease = first.filter(({ instance }) => hasVersion(instance));
  const ways = new Set([...ofRelease, ...current].map(({ failure }) => failure));
  return ofRelease.length > 0 ? first.filter(({ failure }) => ways.has(failure)) : first;
}
