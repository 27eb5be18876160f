import { groupBy } from '../../shared/base/groups.ts';
import { finding, longStep, type Sliced, slice } from '../../shared/base/slices.ts';
import { leadingNames, TopN } from '../../shared/base/top-n.ts';
import type { Overview, Problem, ProblemKind, Unserved } from '../../shared/model/overview.ts';
import {
  countFailing,
  type EnvironmentVerdict,
  servingOf,
  type Verdict,
  verdictsOf,
  withoutPreviews,
} from '../../shared/model/verdict.ts';
import { standingOf } from '../../shared/replicated/conditions.ts';
import { isPreview } from '../../shared/replicated/environment-names.ts';
import type { RegistryEvent } from '../../shared/replicated/machine.ts';
import { instanceLabel } from '../../shared/replicated/nodes/instance-names.ts';
import type { ReadonlyCatalog } from '../../state/registry/catalog/catalog.ts';
import type { ListedService } from '../../state/registry/catalog/listed-service.ts';
import { instanceOf } from '../../state/registry/catalog/packed-registration.ts';
import { formatTimestamp } from '../../state/registry/catalog/views.ts';
import type { Position } from '../../state/registry/command-executor.ts';
import { deadline } from '../../state/registry/leases.ts';
import type { LocalEvents } from '../history/local-events.ts';
import { unhealthySince } from '../roster/failures.ts';
import { lapseMs } from '../roster/roster.ts';
import { Facts, toServiceFact } from './facts/index.ts';
import { FailedRegions } from './failed-regions.ts';
import { Mentions } from './mentions.ts';
import { findingDrainedNodes, worstNodeProblems } from './nodes.ts';
import { findingFailuresBeforeRestart, findingUpHistory, lastEventOf, removalOf, upChangeOf } from './service-past.ts';
import { type Records, type VerdictContext, Verdicts } from './verdict/index.ts';
import type { LostDependents } from './verdict/needs.ts';
import {
  beyondPreviews,
  distinctIn,
  examinedMissing,
  inReportOrder,
  isOutsideProduction,
  maxMissing,
} from './verdict/needs.ts';
import { type RecentFailures, recentFailuresIn } from './verdict/shortage.ts';
import { isPlainlyUp, tallying } from './verdict/tally.ts';

const maxProblems = 10_000;
/**
 * Only this many problems get details. The others have only their counts, or the overview of a large outage would take
 * seconds.
 */
export const maxDetailedProblems = 100;
const maxNames = 10;

/** If a service has thousands of dependents, the names to show are taken from this many dependent instances. */
const maxDependentInstances = 100;

type ProblemSummary = Omit<Problem, keyof typeof noDetails | 'facts'> & { readonly verdict: Verdict };

const noDetails = { affected: [], since: null, removal_at: null, dependents: [], last_seen: null, up_history: [] };

export interface OverviewOfRevision {
  readonly value: Overview;
  readonly revision: number;
}

/** What the steps of one overview share. */
interface Sources extends Records {
  readonly verdicts: Verdicts;
  readonly facts: Facts;
  readonly lost: LostDependents;
}

interface Candidate {
  readonly summary: ProblemSummary;
  /**
   * True if the service has an instance that may respond. If the service belongs in production, that instance must be
   * there.
   */
  readonly canBeCalled: boolean;
  /** Set if the service is down in production, but has usable instances in other environments. */
  readonly downIn: 'production' | undefined;
  /** True if only environments other than production need attention. */
  readonly sparesProduction: boolean;
  readonly failures: RecentFailures;
  /** True if a dependency of the service has failed as well, and may be the cause. */
  readonly hasCause: boolean;
  /**
   * True if the history shows no registration of the service. The dependency may be a system outside the registry, or a
   * typo.
   */
  readonly isUnheardOf: boolean;
}

/**
 * Builds the overview in slices. The overview reflects all changes up to its revision. If it takes several slices, it
 * may also reflect some later changes.
 * @param now the state's current position, which can advance between slices
 * @param history the event history of the same state
 * @param hasDetails if false, all problems have only their verdicts and counts. The worst still come first.
 */
export function* makingOverview(
  catalog: ReadonlyCatalog,
  now: Position,
  history: LocalEvents,
  surroundings: VerdictContext,
  hasDetails = true,
): Sliced<OverviewOfRevision> {
  // The result gets the revision from the start. With a later revision, it would count as current although it may have
  // missed a change between two slices.
  const firstRevision = now.revision;
  const records = { catalog, history, nowMs: now.wallMs, ...surroundings };
  const verdicts = new Verdicts(records);
  const facts = new Facts(records, verdicts);
  const sources = { ...records, verdicts, facts, lost: yield* verdicts.findingLostDependents() };
  const { doubtful, serving } = yield* findingDoubtful(records);
  const { worst, summaries, missing, regions, mentions } = yield* examiningServices(sources, doubtful);
  const unexamined = Math.max(0, catalog.dependents.missing.size - maxMissing);
  const failed_regions = yield* regions.finding(catalog, now.wallMs);
  const nodes = worstNodeProblems(yield* facts.hosts.listingNodeProblems());
  const drained = yield* findingDrainedNodes(catalog, now.wallMs);
  const silences = yield* facts.hosts.listingSilences();
  const mentioned = yield* mentions.describing(now.wallMs, catalog);
  const { revision, wallMs, leaseMs } = now;
  const { total, up, unhealthy, unknown } = catalog.counts();
  // The worst problems are judged again if the state has changed meanwhile, so that their details fit their counts.
  const found = revision === firstRevision ? worst.items : yield* judgingAgain(sources, worst.items);
  const problems: Problem[] = hasDetails ? [] : found.map(({ summary }) => ({ ...summary, ...noDetails }));
  for (const captured of hasDetails ? found.map((candidate) => capture(sources, candidate)) : []) {
    if (slice.isOver(longStep)) yield;
    problems.push(yield* addingDetails(sources, captured, { revision, wallMs, leaseMs }));
  }
  const detailed = new Set(worst.items.map(({ summary }) => summary.service));
  for (const summary of summaries) {
    if (problems.length >= maxProblems) break;
    if (slice.isOver()) yield;
    if (!detailed.has(summary.service)) problems.push({ ...summary, ...noDetails });
  }
  // Only a snapshot without rosters lacks the failures from before it.
  const hasGap =
    !now.has.storedRosters && history.startRevision > now.foundingRevision && history.startMs > wallMs - lapseMs;
  const overview: Overview = {
    at: formatTimestamp(wallMs),
    services: catalog.services,
    services_missing: missing + unexamined,
    instances: total,
    instances_up: up,
    instances_unhealthy: unhealthy,
    instances_unknown: unknown,
    instances_serving: serving,
    failed_regions,
    ...(silences.length > 0 && { silences }),
    ...mentioned,
    ...nodes,
    ...drained,
    problems,
    problems_total: worst.total + unexamined,
    failures_known_since: hasGap ? timestampOf(history.startMs, wallMs) : null,
  };
  return { value: overview, revision: firstRevision };
}

/**
 * Counts the serving instances, and finds the listed services that can need attention without any failure. Only few
 * services need a whole verdict.
 */
function* findingDoubtful({ catalog, rosters }: Records): Sliced<{ doubtful: readonly string[]; serving: number }> {
  let serving = 0;
  const doubtful: string[] = [];
  for (const service of catalog.allServices()) {
    if (slice.isOver()) yield;
    const mayBeAbsent = isOutsideProduction(service) && catalog.dependents.countOf(service.name) > 0;
    // An environment that all instances have left for another one looks like a finished job.
    const mayHaveMoved = rosters.of(service.name).some((roster) => roster.serving === 0);
    if (mayBeAbsent || mayHaveMoved || !isPlainlyUp(service) || service.clashingSpellings())
      doubtful.push(service.name);
    if (service.draining + service.counts.unknown === 0) serving += service.counts.up;
    else for (const tally of (yield* tallying(service)).values()) serving += tally.serving;
  }
  return { doubtful, serving };
}

/** Gives the verdict on each service that may need attention or a mention, and ranks those that need attention. */
function* examiningServices(sources: Sources, doubtful: readonly string[]) {
  const { catalog, history, rosters, verdicts, facts, lost } = sources;
  const reported = yield* verdicts.findingCalls();
  const worst = new TopN<Candidate>(maxDetailedProblems, isWorse);
  const summaries: ProblemSummary[] = [];
  const [regions, mentions] = [new FailedRegions(history), new Mentions(sources, facts)];
  let missing = 0;
  const unhealthy = Array.from(catalog.unhealthy, ({ name }) => name);
  const failed = [unhealthy, rosters.notableServices(), lost.keys()];
  for (const service of distinctIn([examinedMissing(catalog), ...failed, doubtful, reported.keys()])) {
    if (slice.isOver(rosters.of(service).some(({ isAtRest }) => !isAtRest) ? longStep : 1)) yield;
    const verdict = yield* verdicts.judging(service);
    const findings = reported.get(service) ?? [];
    yield* mentions.adding(service, verdict, findings);
    if (!verdict.needs_attention) continue;
    const failures = recentFailuresIn(rosters.of(service));
    const hasCause = findings.some(({ role }) => role === 'suffers') || hasLostDependency(sources, service);
    const candidate = candidateOf(sources, service, verdict, { failures, hasCause });
    const removals = failures.expired.flatMap(({ of }) => removalOf(of, history) ?? []);
    yield* regions.add(catalog.service(service), removals);
    worst.take(candidate);
    if (summaries.length < maxProblems) summaries.push(candidate.summary);
    if (candidate.summary.kind === 'missing') missing++;
  }
  return { worst, summaries, missing, regions, mentions };
}

function* judgingAgain(sources: Sources, candidates: readonly Candidate[]): Sliced<Candidate[]> {
  const found: Candidate[] = [];
  for (const { summary, failures, hasCause } of candidates) {
    const verdict = yield* sources.verdicts.judging(summary.service);
    if (verdict.needs_attention) found.push(candidateOf(sources, summary.service, verdict, { failures, hasCause }));
  }
  return found.sort((one, other) => (isWorse(one, other) ? -1 : 1));
}

/** Returns the services that depended on `service` until their own last instance expired. */
function lostOf({ catalog, lost }: Sources, service: string): readonly string[] {
  // Some of these services may have registered again between two slices.
  return [...(lost.get(service) ?? [])].filter((name) => !beyondPreviews(catalog.service(name)));
}

/** Returns some of the dependents of a service that has too many to list them all. */
function* findingDependents(catalog: ReadonlyCatalog, service: string): Sliced<readonly string[]> {
  const { instances } = yield* catalog.selecting({ dependency: service }, maxDependentInstances, 0);
  const names = new Set(
    instances.flatMap(({ registration: { name, metadata } }) => (isPreview(metadata.environment) ? [] : name)),
  );
  names.delete(service);
  return [...names];
}

/** A service without instances has the dependencies of its last instance. */
function hasLostDependency(records: Records, service: string): boolean {
  const dependencies =
    beyondPreviews(records.catalog.service(service))?.nodeOutsidePreviews().dependencies ??
    lastEventOf(service, records.history)?.instance.registration.metadata.dependencies;
  return dependencies?.some((name) => name !== service && isGone(records, name)) ?? false;
}

/**
 * Returns whether a service once existed and now has no usable instance. A service that was never registered explains
 * no failure.
 */
function isGone({ catalog, history }: Records, service: string): boolean {
  const counts = beyondPreviews(catalog.service(service))?.countsOutsidePreviews;
  return counts ? counts.up + counts.unknown === 0 : lastEventOf(service, history) !== undefined;
}

/** Returns whether the verdict says that no local instance can respond. */
function isOut({ state }: EnvironmentVerdict): boolean {
  return state === 'down' || state === 'missing' || state === 'failed_over';
}

type KnownFailures = Pick<Candidate, 'failures' | 'hasCause'>;

/** Describes the problem of a service whose verdict needs attention. The instances of previews are no part of it. */
function candidateOf(sources: Sources, service: string, whole: Verdict, known: KnownFailures): Candidate {
  const { failures, hasCause } = known;
  const { catalog } = sources;
  const verdict = withoutPreviews(whole);
  const listed = beyondPreviews(catalog.service(service));
  const dependents_total = catalog.dependents.countOf(service) + lostOf(sources, service).length;
  const { flapping, expired } = failures;
  const all = verdictsOf(verdict);
  const isOutInProduction =
    verdict.environment === 'production' &&
    (isOut(verdict) || verdict.region !== undefined) &&
    verdict.state !== 'draining';
  const environments = countByEnvironment(listed, failures, listed !== undefined && isOutInProduction);
  const isCalled = listed !== undefined && !all.every(isOut);
  const isDown = isCalled && isOutInProduction;
  const unserved = unservedOf(all);
  const isNeeded = dependents_total > 0 && verdict.state !== 'failed_over';
  const kind = !listed
    ? kindOfUnlisted(verdict, failures, isNeeded)
    : isDown || !isCalled
      ? 'down'
      : kindOf(listed, all, failures);
  const { up = 0, unhealthy = 0 } = listed?.countsOutsidePreviews ?? {};
  const affected: Partial<Record<ProblemKind, number>> = {
    expired: failures.expired.length,
    flapping: flapping.size,
    failing_calls: verdict.failing_calls?.instances.length ?? 0,
  };
  const summary: ProblemSummary = {
    service,
    kind,
    verdict,
    instances: listed?.sizeOutsidePreviews ?? 0,
    instances_up: up,
    instances_expired: expired.length,
    environments,
    affected_total: affected[kind] ?? unhealthy,
    dependents_total,
    ...(unserved && { unserved }),
  };
  const sparesProduction = verdict.environment !== undefined && verdict.environment !== 'production';
  const isUnheardOf = !listed && !isGone(sources, service);
  const downIn = isDown ? 'production' : undefined;
  return { summary, canBeCalled: isCalled && !isDown, downIn, sparesProduction, failures, hasCause, isUnheardOf };
}

/** Counts the instances in each environment in which a service runs, has lost instances or is needed, except in previews. */
function countByEnvironment(service: ListedService | undefined, failures: RecentFailures, lacksProduction: boolean) {
  const lost = groupBy(failures.expired, ({ of }) => of.environment);
  const present = new Set([...(service?.environments.filter((each) => !isPreview(each)) ?? []), ...lost.keys()]);
  if (lacksProduction) present.add('production');
  return inReportOrder([...present].filter((each) => each !== undefined)).map((environment) => ({
    environment,
    instances: service?.sizeIn(environment) ?? 0,
    instances_up: service?.countsIn(environment).up ?? 0,
    instances_expired: lost.get(environment)?.length ?? 0,
  }));
}

function unservedOf(verdicts: readonly EnvironmentVerdict[]): Unserved | undefined {
  const all = verdicts.flatMap(({ unserved }) => unserved ?? []);
  if (all.length < 2) return all[0];
  const interfaces = new Set(all.flatMap((each) => each.interfaces));
  return { interfaces: [...interfaces], states: [...new Set(all.flatMap((each) => each.states))].sort() };
}

function kindOfUnlisted({ state }: Verdict, failures: RecentFailures, isNeeded: boolean): ProblemKind {
  if (state === 'failing_calls') return state;
  if (failures.flapping.size > 0 && !hasLost(failures)) return 'flapping';
  return isNeeded ? 'missing' : hasLost(failures) ? 'expired' : 'down';
}

function kindOf(service: ListedService, verdicts: readonly Verdict[], failures: RecentFailures): ProblemKind {
  const { flapping } = failures;
  // Flapping instances do not count as unhealthy here, or the kind would alternate between `flapping` and `unhealthy`.
  const flappingNow = [...flapping].filter((id) => {
    const listed = service.find(id);
    return listed?.status === 'unhealthy' && !isPreview(listed.registration.metadata.environment);
  });
  const hasFailed = verdicts.some((each) => each.state === 'degraded' || isOut(each));
  if (hasFailed && service.countsOutsidePreviews.unhealthy > flappingNow.length) return 'unhealthy';
  if (hasLost(failures)) return 'expired';
  if (flapping.size > 0) return 'flapping';
  if (hasFailed) return 'unhealthy';
  if (verdicts[0]?.state === 'failing_calls') return 'failing_calls';
  const serving = ['below_minimum', 'restart_overdue', 'failing_calls'];
  return verdicts.every((each) => !each.needs_attention || serving.includes(each.state)) ? 'below_minimum' : 'unserved';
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
function isWorse(one: Candidate, other: Candidate): boolean {
  const difference =
    severityOf(other) - severityOf(one) || other.summary.dependents_total - one.summary.dependents_total;
  return difference === 0 ? one.summary.service < other.summary.service : difference < 0;
}

function severityOf(candidate: Candidate): number {
  const severity = severityInItsEnvironment(candidate);
  return candidate.sparesProduction ? severity / 10 : severity;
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

/** Captures the instances and the dependents of a problem at once, because `addingDetails` can take several slices. */
function capture(sources: Sources, candidate: Candidate) {
  const { catalog, history } = sources;
  const { service } = candidate.summary;
  const listed = beyondPreviews(catalog.service(service));
  return {
    ...candidate,
    instances: listed?.sortedHeaders(true) ?? [],
    last: listed ? undefined : lastEventOf(service, history),
    dependents: catalog.dependents.of(service)?.slice(0, maxNames),
    gone: lostOf(sources, service),
  };
}

type Captured = ReturnType<typeof capture>;
type Moment = Pick<Position, 'revision' | 'wallMs' | 'leaseMs'>;

function* addingDetails({ catalog, history, facts }: Sources, captured: Captured, now: Moment): Sliced<Problem> {
  const { summary, canBeCalled, downIn, failures, last, dependents, gone } = captured;
  const { service, kind, verdict } = summary;
  const unhealthy = yield* summarizingUnhealthy(history, captured, now);
  const up_history = yield* findingUpHistory(service, history, now, downIn ? 0 : servingOf(verdict), downIn);
  const changesUp = (event: RegistryEvent) => event.revision <= now.revision && upChangeOf(event, downIn) !== 0;
  let change: RegistryEvent | undefined;
  if (kind === 'unserved' || kind === 'below_minimum') change = lastEventOf(service, history);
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
    dependents: leadingNames([...(dependents ?? (yield* findingDependents(catalog, service))), ...gone], maxNames),
    up_history,
    ...(found.length > 0 && { facts: found.map(toServiceFact) }),
  };
}

/** Returns the first ids of the unhealthy instances, the earliest of their failures, and the next of their removals. */
function* summarizingUnhealthy(history: LocalEvents, { summary, instances }: Captured, { wallMs, leaseMs }: Moment) {
  const ids = new TopN<string>(maxNames, (one, other) => one < other);
  const beforeRestart = yield* findingFailuresBeforeRestart(summary.service, history);
  let [sinceMs, removalMs] = [Number.POSITIVE_INFINITY, Number.POSITIVE_INFINITY];
  for (const row of instances) {
    if (slice.isOver()) yield;
    if (!standingOf(row).hasFailed || isPreview(row.registration.metadata.environment)) continue;
    const instance = instanceOf(row);
    ids.take(instance.registration.id);
    sinceMs = Math.min(sinceMs, beforeRestart.get(instance.leaseId) ?? unhealthySince(instance));
    // An instance that is unhealthy only because of a probe is not removed at its next lease deadline.
    const { to, atLeaseMs } = deadline(instance);
    if (to === 'removed') removalMs = Math.min(removalMs, wallMs + atLeaseMs - leaseMs);
  }
  return { ids: ids.items, sinceMs, removalMs };
}

function describeLastSeen({ instance: { registration }, atMs }: RegistryEvent): Problem['last_seen'] {
  const [{ id, version }, label] = [registration, instanceLabel(registration)];
  return { id, ...(label !== id && { label }), version, at: formatTimestamp(atMs) };
}

function timestampOf(epochMs: number, latestMs = epochMs): string | null {
  return Number.isFinite(epochMs) ? formatTimestamp(Math.round(Math.min(epochMs, latestMs))) : null;
}
