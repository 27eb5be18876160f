import { longStep, type Sliced, slice } from '../../shared/base/slices.ts';
import { TopN } from '../../shared/base/top-n.ts';
import type { Overview, Problem } from '../../shared/model/overview.ts';
import { verdictsOf } from '../../shared/model/verdict.ts';
import { membersService } from '../../shared/replicated/members-service.ts';
import { agentService } from '../../shared/replicated/nodes/nodes.ts';
import { assumedEnvironment, type Environment } from '../../shared/replicated/records.ts';
import type { ReadonlyCatalog } from '../../state/registry/catalog/catalog.ts';
import { sizeOf } from '../../state/registry/catalog/service-counts.ts';
import { formatTimestamp } from '../../state/registry/catalog/views.ts';
import type { Position } from '../../state/registry/command-executor.ts';
import type { LocalEvents } from '../history/local-events.ts';
import { lapseMs } from '../roster/roster.ts';
import { type Census, takingCensus } from './census.ts';
import { Facts } from './facts/index.ts';
import { FailedRegions } from './failed-regions.ts';
import { Mentions } from './mentions.ts';
import { findingDrainedNodes, worstNodeProblems } from './nodes.ts';
import { listNeedsOfPreview } from './preview-needs.ts';
import type { Candidate, ProblemSummary, Sources } from './problems.ts';
import { addingDetails, capture, findingProblem, isWorse, noDetails, timestampOf } from './problems.ts';
import { removalOf } from './service-past.ts';
import { covering, environmentOfVerdict, isInTrouble, listedAmong } from './subject.ts';
import { type VerdictContext, Verdicts } from './verdict/index.ts';
import { distinctIn, examinedMissing, inReportOrder, maxMissing } from './verdict/needs.ts';

const maxProblems = 10_000;
/**
 * Only this many problems get details. The others have only their counts, or the overview of a large outage would take
 * seconds.
 */
export const maxDetailedProblems = 100;

export interface OverviewOfRevision {
  readonly value: Overview;
  readonly revision: number;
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
  const { environment } = records;
  const census = yield* takingCensus(catalog);
  const { worst, summaries, missing, regions, mentions, environments } = yield* examiningServices(sources, census);
  const unexamined = Math.max(0, catalog.dependents.missing.size - maxMissing);
  const failed_regions = yield* regions.finding(catalog, now.wallMs);
  const nodes = worstNodeProblems(yield* facts.hosts.listingNodeProblems());
  const drained = yield* findingDrainedNodes(catalog, now.wallMs);
  const silences = yield* facts.hosts.listingSilences();
  const mentioned = yield* mentions.describing(now.wallMs, census);
  const { revision, wallMs, leaseMs } = now;
  const counts = census.countsAmong(environment ? covering(environment) : () => true);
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
    ...(environment && { environment }),
    ...(environments.length > 0 && { environments }),
    services: environment ? (census.environments.get(environment)?.services ?? 0) : catalog.services,
    services_missing: missing + unexamined,
    instances: sizeOf(counts),
    instances_up: counts.up,
    instances_unhealthy: counts.unhealthy,
    instances_unknown: counts.unknown,
    instances_serving: counts.serving,
    ...(counts.presumed > 0 && { instances_presumed: counts.presumed }),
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

/** Returns the services that can need attention or a mention. Only these few need a whole verdict. */
function listDoubtful(
  { catalog, rosters, lost, environment }: Sources,
  census: Census,
  reported: Iterable<string>,
): Iterable<string> {
  return distinctIn([
    examinedMissing(catalog),
    Array.from(catalog.unhealthy, ({ name }) => name),
    rosters.notableServices(),
    lost.keys(),
    [...census.doubtful],
    [...census.neededElsewhere],
    // An environment that all instances have left for another one looks like a finished job.
    [...rosters.unsettledServices()].filter((name) => catalog.has(name)),
    rosters.keptNames.ofPreviews.map(({ service }) => service),
    listNeedsOfPreview(catalog, census, environment),
    reported,
  ]);
}

/** Gives the verdict on each service that may need attention or a mention, and ranks those that need attention. */
function* examiningServices(sources: Sources, census: Census) {
  const { catalog, history, rosters, verdicts, facts } = sources;
  const reported = yield* verdicts.findingCalls();
  const worst = new TopN<Candidate>(maxDetailedProblems, isWorse);
  const summaries: ProblemSummary[] = [];
  const [regions, mentions] = [new FailedRegions(sources), new Mentions(sources, facts)];
  const troubles = new Map(Array.from(census.environments.keys(), (environment) => [environment, 0]));
  if (countOwnServices(catalog, census, assumedEnvironment) === 0) troubles.delete(assumedEnvironment);
  let missing = 0;
  for (const service of listDoubtful(sources, census, reported.keys())) {
    if (slice.isOver(rosters.of(service).some(({ isAtRest }) => !isAtRest) ? longStep : 1)) yield;
    const whole = yield* verdicts.judging(service);
    for (const environment of new Set(verdictsOf(whole).filter(isInTrouble).map(environmentOfVerdict)))
      troubles.set(environment, (troubles.get(environment) ?? 0) + 1);
    yield* mentions.adding(service, whole, reported.get(service) ?? []);
    const candidate = yield* findingProblem(sources, service, whole);
    if (!candidate) continue;
    const removals = candidate.failures.expired.flatMap(({ of }) => removalOf(of, history) ?? []);
    yield* regions.add(catalog.service(service), removals);
    worst.take(candidate);
    if (summaries.length < maxProblems) summaries.push(candidate.summary);
    if (candidate.summary.kind === 'missing') missing++;
  }
  const environments = inReportOrder(troubles.keys()).map((environment) => ({
    environment,
    services: countOwnServices(catalog, census, environment),
    problems: troubles.get(environment) ?? 0,
  }));
  return { worst, summaries, missing, regions, mentions, environments };
}

/** The members and the nodes are listed as services too, but they do not show that an environment is in use. */
function countOwnServices(catalog: ReadonlyCatalog, census: Census, environment: Environment): number {
  const covers = covering(environment);
  const ofRegistry = [membersService, agentService].filter((name) => listedAmong(catalog.service(name), covers));
  return Math.max(0, (census.environments.get(environment)?.services ?? 0) - ofRegistry.length);
}

function* judgingAgain(sources: Sources, candidates: readonly Candidate[]): Sliced<Candidate[]> {
  const found: Candidate[] = [];
  for (const { service } of candidates.map(({ summary }) => summary)) {
    const candidate = yield* findingProblem(sources, service, yield* sources.verdicts.judging(service));
    if (candidate) found.push(candidate);
  }
  return found.sort((one, other) => (isWorse(one, other) ? -1 : 1));
}
