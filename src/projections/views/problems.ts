/** Describes and ranks the problems of the overview. Each problem is that of a service in one environment. */

import { finding, type Sliced, slice } from '../../shared/base/slices.ts';
import { leadingNames, TopN } from '../../shared/base/top-n.ts';
import type { EnvironmentCounts, Problem, ProblemKind } from '../../shared/model/overview.ts';
import {
  countFailing,
  type EnvironmentVerdict,
  namedEnvironmentOf,
  type Verdict,
  verdictsOf,
} from '../../shared/model/verdict.ts';
import { standingOf } from '../../shared/replicated/conditions.ts';
import type { RegistryEvent } from '../../shared/replicated/machine.ts';
import { instanceLabel } from '../../shared/replicated/nodes/instance-names.ts';
import type { ListedService } from '../../state/registry/catalog/listed-service.ts';
import { instanceOf } from '../../state/registry/catalog/packed-registration.ts';
import { sizeOf } from '../../state/registry/catalog/service-counts.ts';
import { formatTimestamp } from '../../state/registry/catalog/views.ts';
import type { Position } from '../../state/registry/command-executor.ts';
import { deadline } from '../../state/registry/leases.ts';
import type { LocalEvents } from '../history/local-events.ts';
import { unhealthySince } from '../roster/failures.ts';
import { countingAmong } from './census.ts';
import { findingDependentsAmong } from './dependents.ts';
import { type Facts, toServiceFact } from './facts/index.ts';
import { listingOf } from './past-listing.ts';
import { selectingVerdict } from './preview-needs.ts';
import { findingFailuresBeforeRestart, findingUpHistory, lastEventOf, upChangeOf } from './service-past.ts';
import type { Covers } from './subject.ts';
import {
  countsAmong,
  covering,
  coveringCallers,
  coveringVerdict,
  environmentOfVerdict,
  isInTrouble,
  listedAmong,
  nodeAmong,
} from './subject.ts';
import type { Records, Verdicts } from './verdict/index.ts';
import type { LostDependents } from './verdict/needs.ts';
import { inReportOrder } from './verdict/needs.ts';
import { type RecentFailures, recentFailuresIn } from './verdict/shortage.ts';

const maxNames = 10;

export type ProblemSummary = Omit<Problem, keyof typeof noDetails | 'facts'> & { readonly verdict: Verdict };

export const noDetails = {
  affected: [],
  since: null,
  removal_at: null,
  dependents: [],
  last_seen: null,
  up_history: [],
};

/** What the steps of one overview share. */
export interface Sources extends Records {
  readonly verdicts: Verdicts;
  readonly facts: Facts;
  readonly lost: LostDependents;
}

export interface Candidate {
  readonly summary: ProblemSummary;
  /** Selects the instances that the problem is about. */
  readonly covers: Covers;
  /** The first names of the services that need those instances. */
  readonly dependents: readonly string[];
  /** True if one of those instances may respond. */
  readonly canBeCalled: boolean;
  readonly failures: RecentFailures;
  /** True if a dependency of the service has failed as well, and may be the cause. */
  readonly hasCause: boolean;
  /**
   * True if the history shows no registration of the service. The dependency may be a system outside the registry, or a
   * typo.
   */
  readonly isUnheardOf: boolean;
}

/** Returns the services whose callers get the instances of a verdict, or did until their own last instance was lost. */
function* findingDependents({ catalog, lost }: Sources, service: string, isCaller: Covers): Sliced<string[]> {
  const gone = (lost.get(service) ?? []).flatMap(({ dependent, environment }) =>
    isCaller(environment) ? dependent : [],
  );
  return [...new Set([...(yield* findingDependentsAmong(catalog, service, isCaller)), ...gone])];
}

/** A service without instances has the dependencies of its last instance. */
function hasLostDependency(records: Records, service: string, covers: Covers): boolean {
  const listed = listedAmong(records.catalog.service(service), covers);
  const { dependencies } = listed
    ? nodeAmong(listed, covers)
    : (lastEventOf(service, records.history, covers)?.instance.registration.metadata ?? {});
  return dependencies?.some((name) => name !== service && isGone(records, name, covers)) ?? false;
}

/** Returns whether a service once had covered instances, and now has no usable one. A service that never ran explains no failure. */
function isGone({ catalog, history }: Records, service: string, covers: Covers): boolean {
  const { up, unknown, unhealthy } = countsAmong(catalog.service(service), covers);
  return up + unknown === 0 && (unhealthy > 0 || lastEventOf(service, history, covers) !== undefined);
}

/** Returns whether the verdict says that no local instance can respond. */
function isOut({ state }: EnvironmentVerdict): boolean {
  return state === 'down' || state === 'missing' || state === 'failed_over';
}

/** Returns the problem of a service in the environment of the overview, or else in the one that matters most. */
export function* findingProblem(sources: Sources, service: string, whole: Verdict): Sliced<Candidate | undefined> {
  const { catalog, rosters, environment } = sources;
  const verdict = yield* selectingVerdict(catalog, service, whole, environment);
  if (!(environment ? isInTrouble(verdict) : verdict.needs_attention)) return undefined;
  const covers = coveringVerdict(verdict);
  const listed = listedAmong(catalog.service(service), covers);
  const failures = recentFailuresIn(rosters.of(service).filter((roster) => covers(roster.environment)));
  const isCaller = environment ? covering(environment) : coveringCallers(whole, verdict);
  const dependents = yield* findingDependents(sources, service, isCaller);
  const counts = yield* countingAmong(listed, covers);
  const canBeCalled = listed !== undefined && !isOut(verdict);
  const isNeeded = dependents.length > 0 && verdict.state !== 'failed_over';
  const kind = !listed
    ? kindOfUnlisted(verdict, failures, isNeeded)
    : canBeCalled
      ? kindOf(listed, covers, verdict, failures)
      : 'down';
  const affected: Partial<Record<ProblemKind, number>> = {
    expired: failures.expired.length,
    flapping: failures.flapping.size,
    failing_calls: verdict.failing_calls?.instances.length ?? 0,
  };
  const summary: ProblemSummary = {
    service,
    kind,
    verdict,
    instances: sizeOf(counts),
    instances_up: counts.up,
    instances_expired: failures.expired.length,
    environments: yield* countingByEnvironment(sources, service, verdict),
    affected_total: affected[kind] ?? counts.unhealthy,
    dependents_total: dependents.length,
    ...(verdict.unserved && { unserved: verdict.unserved }),
  };
  const findings = (yield* sources.verdicts.findingCalls()).get(service) ?? [];
  const suffers = findings.some((each) => each.role === 'suffers' && covers(each.environment));
  return {
    summary,
    covers,
    dependents: leadingNames(dependents, maxNames),
    canBeCalled,
    failures,
    hasCause: suffers || hasLostDependency(sources, service, covers),
    isUnheardOf: !listed && !isGone(sources, service, covers),
  };
}

/** Counts the instances in each environment that the verdict or one of its others names. */
function* countingByEnvironment({ catalog, rosters }: Sources, service: string, verdict: Verdict) {
  const all: EnvironmentCounts[] = [];
  for (const environment of inReportOrder(verdictsOf(verdict).flatMap((each) => namedEnvironmentOf(each) ?? []))) {
    const covers = covering(environment);
    const counts = yield* countingAmong(catalog.service(service), covers);
    const lost = recentFailuresIn(rosters.of(service)).expired.filter(({ of }) => covers(of.environment));
    all.push({ environment, instances: sizeOf(counts), instances_up: counts.up, instances_expired: lost.length });
  }
  return all;
}

function kindOfUnlisted({ state }: Verdict, failures: RecentFailures, isNeeded: boolean): ProblemKind {
  if (state === 'failing_calls') return state;
  if (failures.flapping.size > 0 && !hasLost(failures)) return 'flapping';
  return isNeeded ? 'missing' : hasLost(failures) ? 'expired' : 'down';
}

function kindOf(service: ListedService, covers: Covers, verdict: Verdict, failures: RecentFailures): ProblemKind {
  const { flapping } = failures;
  // Flapping instances do not count as unhealthy here, or the kind would alternate between `flapping` and `unhealthy`.
  const flappingNow = [...flapping].filter((id) => {
    const listed = service.find(id);
    return listed?.status === 'unhealthy' && covers(listed.registration.metadata.environment);
  });
  const hasFailed = verdict.state === 'degraded';
  if (hasFailed && countsAmong(service, covers).unhealthy > flappingNow.length) return 'unhealthy';
  if (hasLost(failures)) return 'expired';
  if (flapping.size > 0) return 'flapping';
  if (hasFailed) return 'unhealthy';
  if (verdict.state === 'failing_calls') return 'failing_calls';
  return verdict.state === 'below_minimum' || verdict.state === 'restart_overdue' ? 'below_minimum' : 'unserved';
}

/** Returns whether any instance has expired that is not part of a crash loop with changing ids. */
function hasLost({ expired, flapping }: RecentFailures): boolean {
  return expired.some(({ of }) => !flapping.has(of.id));
}

/**
 * Orders problems by severity: first outages that break other services, then services that are down or almost down,
 * then services with too few instances. The root cause comes before the services that it took down, even if it has
 * fewer dependents. Failures that spare production come after these.
 */
export function isWorse(one: Candidate, other: Candidate): boolean {
  const difference =
    severityOf(other) - severityOf(one) || other.summary.dependents_total - one.summary.dependents_total;
  return difference === 0 ? one.summary.service < other.summary.service : difference < 0;
}

function severityOf(candidate: Candidate): number {
  const severity = severityInItsEnvironment(candidate);
  return environmentOfVerdict(candidate.summary.verdict) === 'production' ? severity : severity / 10;
}

/** An instance whose callers report an alarm counts like one that has failed a check. */
function severityInItsEnvironment({ summary, canBeCalled, hasCause, isUnheardOf }: Candidate): number {
  const { kind, verdict, dependents_total, affected_total, instances, instances_expired } = summary;
  const working = verdict.serving - countFailing(verdict);
  if (verdict.failing_calls && verdict.serving > 0 && working === 0) return hasCause ? 4 : 5;
  if (isUnheardOf) return kind === 'failing_calls' ? 1 : 0;
  if (!canBeCalled) return dependents_total === 0 ? 3 : hasCause ? 4 : 5;
  if (kind === 'flapping') return affected_total * 2 > instances + instances_expired ? 2 : 0;
  // A bad deployment must stand out among hundreds of services that each lost a third of their instances with a region.
  const failed = verdict.failed + verdict.serving - working;
  return failed > working ? 2 : 1;
}

/** Captures the instances of a problem at once, because `addingDetails` can take several slices. */
export function capture(sources: Sources, candidate: Candidate) {
  const { catalog, history } = sources;
  const { service } = candidate.summary;
  const listed = listedAmong(catalog.service(service), candidate.covers);
  return {
    ...candidate,
    instances: listed?.sortedHeaders(true) ?? [],
    last: listed ? undefined : lastEventOf(service, history, candidate.covers),
  };
}

type Captured = ReturnType<typeof capture>;
type Moment = Pick<Position, 'revision' | 'wallMs' | 'leaseMs'>;

export function* addingDetails({ history, facts }: Sources, captured: Captured, now: Moment): Sliced<Problem> {
  const { summary, canBeCalled, covers, failures, instances, last, dependents } = captured;
  const { service, kind, verdict } = summary;
  const unhealthy = yield* summarizingUnhealthy(history, captured, now);
  const listing = listingOf(instances, instances.length);
  const up_history = yield* findingUpHistory(service, history, now, unhealthy.servingIds, covers, listing);
  const changesUp = (event: RegistryEvent) => event.revision <= now.revision && upChangeOf(event, covers) !== 0;
  let change: RegistryEvent | undefined;
  if (kind === 'unserved' || kind === 'below_minimum') change = lastEventOf(service, history, covers);
  else if (!canBeCalled && kind !== 'flapping')
    change = (yield* finding(history.ofService(service), changesUp)) ?? last;
  const calls = kind === 'failing_calls' ? verdict.failing_calls : undefined;
  const affected: Partial<Record<ProblemKind, readonly string[]>> = {
    expired: failures.expired.flatMap(({ of }) => (of.fate === 'expected' ? [] : of.id)),
    flapping: [...failures.flapping],
  };
  const found = yield* facts.listing(service, verdict);
  return {
    ...summary,
    last_seen: last ? describeLastSeen(last) : null,
    affected: calls?.instances.slice(0, maxNames) ?? leadingNames(affected[kind] ?? unhealthy.ids, maxNames),
    // Without such a change, the problem began when the first instance became unhealthy. The time is capped at the
    // present, because the clock of an earlier leader may have been ahead.
    since: calls?.since ?? timestampOf(change?.atMs ?? Math.min(failures.sinceMs, unhealthy.sinceMs), now.wallMs),
    removal_at: timestampOf(unhealthy.removalMs),
    dependents,
    up_history,
    ...(found.length > 0 && { facts: found.map(toServiceFact) }),
  };
}

/** Returns the first ids of the unhealthy instances, the earliest of their failures, the next of their removals, and the number of serving ids. */
function* summarizingUnhealthy(
  history: LocalEvents,
  { summary, instances, covers }: Captured,
  { wallMs, leaseMs }: Moment,
) {
  const ids = new TopN<string>(maxNames, (one, other) => one < other);
  const beforeRestart = yield* findingFailuresBeforeRestart(summary.service, history);
  let [sinceMs, removalMs] = [Number.POSITIVE_INFINITY, Number.POSITIVE_INFINITY];
  let servingIds = 0;
  for (const row of instances) {
    if (slice.isOver()) yield;
    if (!covers(row.registration.metadata.environment)) continue;
    const { serves, hasFailed } = standingOf(row);
    if (serves) servingIds++;
    if (!hasFailed) continue;
    const instance = instanceOf(row);
    ids.take(instance.registration.id);
    sinceMs = Math.min(sinceMs, beforeRestart.get(instance.leaseId) ?? unhealthySince(instance));
    // An instance that is unhealthy only because of a probe is not removed at its next lease deadline.
    const { to, atLeaseMs } = deadline(instance);
    if (to === 'removed') removalMs = Math.min(removalMs, wallMs + atLeaseMs - leaseMs);
  }
  return { ids: ids.items, sinceMs, removalMs, servingIds };
}

function describeLastSeen({ instance: { registration }, atMs }: RegistryEvent): Problem['last_seen'] {
  const [{ id, version }, label] = [registration, instanceLabel(registration)];
  return { id, ...(label !== id && { label }), version, at: formatTimestamp(atMs) };
}

export function timestampOf(epochMs: number, latestMs = epochMs): string | null {
  return Number.isFinite(epochMs) ? formatTimestamp(Math.round(Math.min(epochMs, latestMs))) : null;
}
