import { longStep, type Sliced, slice } from '../../shared/base/slices.ts';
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
import type { Instance, RegistryEvent } from '../../shared/replicated/machine.ts';
import { instanceLabel } from '../../shared/replicated/nodes/instance-names.ts';
import type { ReadonlyCatalog } from '../../state/registry/catalog/catalog.ts';
import type { ListedService } from '../../state/registry/catalog/listed-service.ts';
import { instanceOf } from '../../state/registry/catalog/packed-registration.ts';
import { formatTimestamp } from '../../state/registry/catalog/views.ts';
import type { Position } from '../../state/registry/command-executor.ts';
import { deadline } from '../../state/registry/leases.ts';
import { rostersLevel } from '../../state/registry/levels.ts';
import type { LocalEvents } from '../history/local-events.ts';
import { unhealthySince } from '../roster/failures.ts';
import { lapseMs } from '../roster/roster.ts';
import { countsOfEnvironments } from './environments.ts';
import { Facts, toServiceFact } from './facts/index.ts';
import { FailedRegions } from './failed-regions.ts';
import { findingFailuresBeforeRestart } from './failures-before-restart.ts';
import type { LostDependents } from './lost-dependents.ts';
import { Mentions } from './mentions.ts';
import { findingDrainedNodes, worstNodeProblems } from './nodes.ts';
import { findingNotCheckedServices } from './not-checked-services.ts';
import { findingLastUpChange, findingUpHistory, lastEventOf, removalOf } from './service-past.ts';
import { type VerdictContext, Verdicts } from './verdict/index.ts';
import { beyondPreviews, examinedMissing, isOutsideProduction, maxMissing } from './verdict/needs.ts';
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

type ProblemSummary = Omit<Problem, keyof typeof noDetails | 'facts'>;

const noDetails = { affected: [], since: null, removal_at: null, dependents: [], last_seen: null, up_history: [] };

export interface OverviewOfRevision {
  readonly value: Overview;
  readonly revision: number;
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
// biome-ignore lint/complexity/noExcessiveCognitiveComplexity: This function is older than the limit.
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
  const worst = new TopN<Candidate>(maxDetailedProblems, isWorse);
  const records = { catalog, history, nowMs: now.wallMs, ...surroundings };
  const verdicts = new Verdicts(records);
  const facts = new Facts(records, verdicts);
  const failing = surroundings.rosters.notableServices();
  const lost = yield* verdicts.findingLostDependents();
  const { doubtful, serving } = yield* findingDoubtful(catalog, surroundings.rosters);
  const reported = yield* verdicts.findingCalls();
  // `servicesToCheck` can yield a service twice, for example if the service changes between two slices.
  const checked = new Set<string>();
  const summaries: ProblemSummary[] = [];
  const regions = new FailedRegions(history);
  const mentions = new Mentions(facts);
  const others = Math.max(0, catalog.dependents.missing.size - maxMissing);
  let missing = others;
  for (const service of servicesToCheck(catalog, failing, lost, [...doubtful, ...reported.keys()])) {
    if (checked.has(service)) continue;
    checked.add(service);
    const hasFailed = surroundings.rosters.of(service).some(({ isAtRest }) => !isAtRest);
    const dependencies = hasFailed ? dependenciesOf(catalog, service, history) : [];
    if (slice.isOver(hasFailed ? longStep : 1)) yield;
    const verdict = yield* verdicts.judging(service);
    const listed = catalog.service(service);
    if (listed) mentions.addClash(listed);
    if (listed) yield* mentions.addingDrains(listed);
    if (listed) yield* mentions.addingMinimums(listed, verdict, surroundings.rosters.of(service));
    yield* mentions.adding(service, verdict, surroundings.rosters.of(service), reported.get(service));
    if (!verdict.needs_attention) continue;
    const failures = recentFailuresIn(surroundings.rosters.of(service));
    const removals = failures.expired.flatMap(({ of }) => removalOf(of, history) ?? []);
    const hasCause =
      dependencies.some((name) => name !== service && isGone(catalog, name, history)) ||
      (reported.get(service)?.some(({ role }) => role === 'suffers') ?? false);
    const candidate = candidateOf(catalog, service, verdict, failures, lost, hasCause, history);
    yield* regions.add(catalog.service(service), removals);
    worst.take(candidate);
    if (summaries.length < maxProblems) summaries.push(candidate.summary);
    if (candidate.summary.kind === 'missing') missing++;
  }
  const failed_regions = yield* regions.finding(catalog, now.wallMs);
  const nodes = worstNodeProblems(yield* facts.hosts.listingNodeProblems());
  const drained = yield* findingDrainedNodes(catalog, now.wallMs);
  const silences = yield* facts.hosts.listingSilences();
  const mentioned = yield* mentions.describing(now.wallMs, catalog);
  const notChecked = yield* findingNotCheckedServices(catalog);
  const { revision, wallMs, leaseMs } = now;
  const { total, up, unhealthy, unknown } = catalog.counts();
  const found: Candidate[] = [];
  // The worst problems are judged again if the state has changed meanwhile, so that their details fit their counts.
  for (const candidate of worst.items) {
    const { summary, failures, hasCause } = candidate;
    const verdict = revision === firstRevision ? summary.verdict : yield* verdicts.judging(summary.service);
    if (!verdict?.needs_attention) continue;
    found.push(candidateOf(catalog, summary.service, verdict, failures, lost, hasCause, history));
  }
  found.sort((one, other) => (isWorse(one, other) ? -1 : 1));
  const parts = hasDetails ? found.map((candidate) => partsOf(catalog, candidate, lost, history)) : [];
  const problems: Problem[] = hasDetails ? [] : found.map(({ summary }) => ({ ...summary, ...noDetails }));
  for (const { instances, failed, sinceMs, last, canBeCalled, downIn, dependents, gone, problem } of parts) {
    if (slice.isOver(longStep)) yield;
    const ids = new TopN<string>(maxNames, (one, other) => one < other);
    const beforeRestart = yield* findingFailuresBeforeRestart(problem.service, history);
    const failedMsOf = (instance: Instance) => beforeRestart.get(instance.leaseId) ?? unhealthySince(instance);
    let unhealthyMs = sinceMs;
    let removalMs = Number.POSITIVE_INFINITY;
    for (const row of instances) {
      if (slice.isOver()) yield;
      if (!standingOf(row).hasFailed || isPreview(row.registration.metadata.environment)) continue;
      const instance = instanceOf(row);
      ids.take(instance.registration.id);
      unhealthyMs = Math.min(unhealthyMs, failedMsOf(instance));
      // An instance that is unhealthy only because of a probe is not removed at its next lease deadline.
      const { to, atLeaseMs } = deadline(instance);
      if (to === 'removed') removalMs = Math.min(removalMs, wallMs + atLeaseMs - leaseMs);
    }
    const up_history = yield* findingUpHistory(
      problem.service,
      history,
      { revision, wallMs },
      downIn || !problem.verdict ? 0 : servingOf(problem.verdict),
      downIn,
    );
    let change: RegistryEvent | null = null;
    if (problem.kind === 'unserved' || problem.kind === 'below_minimum') {
      // The problem is dated to the latest change of the service.
      change = lastEventOf(problem.service, history) ?? null;
    } else if (!canBeCalled && problem.kind !== 'flapping') {
      change = (yield* findingLastUpChange(problem.service, history, revision, downIn)) ?? last ?? null;
    }
    const found = problem.verdict ? yield* facts.listing(problem.service, problem.verdict) : [];
    problems.push({
      ...problem,
      affected: failed ? leadingNames(failed, maxNames) : ids.items,
      // Without such a change, the problem began when the first instance became unhealthy. The time is capped at the
      // present, because the clock of an earlier leader may have been ahead.
      since: timestampOf(change?.atMs ?? unhealthyMs, wallMs),
      removal_at: timestampOf(removalMs),
      dependents: leadingNames(
        [...(dependents ?? (yield* findingDependents(catalog, problem.service))), ...gone],
        maxNames,
      ),
      up_history,
      ...(found.length > 0 && { facts: found.map(toServiceFact) }),
      ...detailsOfCalls(problem),
    });
  }
  const detailed = new Set(worst.items.map(({ summary }) => summary.service));
  for (const summary of summaries) {
    if (problems.length >= maxProblems) break;
    if (slice.isOver()) yield;
    if (!detailed.has(summary.service)) problems.push({ ...summary, ...noDetails });
  }
  // Only a snapshot without rosters lacks the failures from before it.
  const hasGap =
    now.featureLevel < rostersLevel &&
    history.startRevision > now.foundingRevision &&
    history.startMs > wallMs - lapseMs;
  const overview: Overview = {
    at: formatTimestamp(wallMs),
    services: catalog.services,
    services_missing: missing,
    instances: total,
    instances_up: up,
    instances_unhealthy: unhealthy,
    instances_unknown: unknown,
    instances_serving: serving,
    failed_regions,
    ...(silences.length > 0 && { silences }),
    ...mentioned,
    ...notChecked,
    ...nodes,
    ...drained,
    problems,
    problems_total: worst.total + others,
    failures_known_since: hasGap ? timestampOf(history.startMs, wallMs) : null,
  };
  return { value: overview, revision: firstRevision };
}

/**
 * Counts the serving instances, and finds the listed services that can need attention without any failure. Only few
 * services need a whole verdict.
 */
function* findingDoubtful(
  catalog: ReadonlyCatalog,
  rosters: VerdictContext['rosters'],
): Sliced<{ doubtful: readonly string[]; serving: number }> {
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

function* servicesToCheck(
  catalog: ReadonlyCatalog,
  failing: Iterable<string>,
  lost: LostDependents,
  doubtful: readonly string[],
): Iterable<string> {
  yield* examinedMissing(catalog);
  for (const { name } of catalog.unhealthy) yield name;
  yield* failing;
  yield* lost.keys();
  yield* doubtful;
}

/** Returns the services that depended on `service` until their own last instance expired. */
function lostOf(catalog: ReadonlyCatalog, service: string, lost: LostDependents): readonly string[] {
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

/** Returns the dependencies of a service. If it has no instance left, it returns those of its last instance. */
function dependenciesOf(catalog: ReadonlyCatalog, service: string, history: LocalEvents): readonly string[] {
  const listed = beyondPreviews(catalog.service(service));
  if (listed) return listed.nodeOutsidePreviews().dependencies;
  return lastEventOf(service, history)?.instance.registration.metadata.dependencies ?? [];
}

/**
 * Returns whether a service once existed and now has no usable instance. A service that was never registered explains
 * no failure.
 */
function isGone(catalog: ReadonlyCatalog, service: string, history: LocalEvents): boolean {
  const counts = beyondPreviews(catalog.service(service))?.countsOutsidePreviews;
  return counts ? counts.up + counts.unknown === 0 : lastEventOf(service, history) !== undefined;
}

/** Returns whether the verdict says that no local instance can respond. */
function isOut({ state }: EnvironmentVerdict): boolean {
  return state === 'down' || state === 'missing' || state === 'failed_over';
}

/** Describes the problem of a service whose verdict needs attention. The instances of previews are no part of it. */
function candidateOf(
  catalog: ReadonlyCatalog,
  service: string,
  whole: Verdict,
  failures: RecentFailures,
  lost: LostDependents,
  hasCause: boolean,
  history: LocalEvents,
): Candidate {
  const verdict = withoutPreviews(whole);
  const listed = beyondPreviews(catalog.service(service));
  const dependents_total = catalog.dependents.countOf(service) + lostOf(catalog, service, lost).length;
  const { flapping, expired } = failures;
  const all = verdictsOf(verdict);
  const isOutInProduction =
    verdict.environment === 'production' &&
    (isOut(verdict) || verdict.region !== undefined) &&
    verdict.state !== 'draining';
  const environments = countsOfEnvironments(listed, expired, listed !== undefined && isOutInProduction);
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
  const isUnheardOf = !listed && !isGone(catalog, service, history);
  const downIn = isDown ? 'production' : undefined;
  return { summary, canBeCalled: isCalled && !isDown, downIn, sparesProduction, failures, hasCause, isUnheardOf };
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

function kindOf(
  service: ListedService,
  verdicts: readonly EnvironmentVerdict[],
  failures: RecentFailures,
): ProblemKind {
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
  return verdicts.every(
    (each) => !each.needs_attention || ['below_minimum', 'restart_overdue', 'failing_calls'].includes(each.state),
  )
    ? 'below_minimum'
    : 'unserved';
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
  const working = verdict ? verdict.serving - countFailing(verdict) : 0;
  if (verdict?.failing_calls && verdict.serving > 0 && working === 0) return hasCause ? 4 : 5;
  if (isUnheardOf) return kind === 'failing_calls' ? 1 : 0;
  if (!canBeCalled) return dependents_total === 0 ? 3 : hasCause ? 4 : 5;
  if (kind === 'flapping') return affected_total * 2 > instances + instances_expired ? 2 : 0;
  // A bad deployment must stand out among hundreds of services that each lost a third of their instances with a region.
  const failed = verdict ? verdict.failed + verdict.serving - working : 0;
  return failed > working ? 2 : 1;
}

/**
 * Captures a problem's current instances, and the details that need no loop over them. The caller does that loop in
 * slices.
 */
function partsOf(catalog: ReadonlyCatalog, candidate: Candidate, lost: LostDependents, history: LocalEvents) {
  const { summary, canBeCalled, downIn, failures } = candidate;
  const { service: name, kind } = summary;
  const service = beyondPreviews(catalog.service(name));
  const last = service ? undefined : lastEventOf(name, history);
  const { id = '', version = '' } = last?.instance.registration ?? {};
  const label = last && instanceLabel(last.instance.registration);
  const { expired, flapping } = failures;
  /**
   * The ids of the affected instances by kind of problem. For the other kinds, the unhealthy instances are affected.
   */
  const failed: Partial<Record<ProblemKind, readonly string[]>> = {
    expired: expired.flatMap(({ of }) => (of.fate === 'expected' ? [] : of.id)),
    flapping: [...flapping],
  };
  return {
    instances: service?.sortedHeaders(true) ?? [],
    failed: failed[kind],
    sinceMs: failures.sinceMs,
    last,
    canBeCalled,
    downIn,
    dependents: catalog.dependents.of(name)?.slice(0, maxNames),
    gone: lostOf(catalog, name, lost),
    problem: {
      ...summary,
      last_seen: last ? { id, ...(label !== id && { label }), version, at: formatTimestamp(last.atMs) } : null,
    },
  };
}

function detailsOfCalls({ kind, verdict }: ProblemSummary): Pick<Problem, 'since' | 'affected'> | undefined {
  const calls = kind === 'failing_calls' ? verdict?.failing_calls : undefined;
  return calls && { since: calls.since, affected: calls.instances.slice(0, maxNames) };
}

function timestampOf(epochMs: number, latestMs = epochMs): string | null {
  return Number.isFinite(epochMs) ? formatTimestamp(Math.round(Math.min(epochMs, latestMs))) : null;
}
