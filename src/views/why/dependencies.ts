import { type Sliced, slice } from '../../base/slices.ts';
import type { InstanceHeader } from '../../model/instance-header.ts';
import { isReached } from '../../model/selector/reach.ts';
import type { Copies } from '../../registry/sources/copies.ts';
import type { ReadBudget } from './event-reader.ts';
import { investigate, noticeMs, type Sources } from './investigation.ts';
import { cameFirst, earliestMsOf, isFailureKind, isServing, type Loss, latestMsOf, probedMsOf } from './losses.ts';
import { isPassing, type Outage } from './outages.ts';
import { shortlyMs } from './timeline.ts';

/** The most dependencies, direct or not, that one explanation examines. */
export const maxDependencies = 100;

/** The events of a dependency are read this far back, which is enough for its own cause. */
const lookBackMs = 3_600_000;

/** A dependency that failed before the service that needs it. */
export interface FailedDependency {
  readonly service: string;
  /** The services between the dependent and this dependency, which had not failed by then. */
  readonly through: readonly string[];
  readonly outage: Outage;
}

/** The state of one search for failed dependencies. */
export interface DependencySearch extends Sources {
  readonly copies: Pick<Copies, 'all'>;
  /** The search adds the dependencies that had failed here while a peer region served them, each with that region. */
  readonly servedAbroad: Map<string, string>;
}

type Path = Pick<FailedDependency, 'service' | 'through'>;

/** Follows the dependencies that failed first, and returns them in that order. The last one is the root cause. */
export async function findFailedDependencies(
  sources: DependencySearch,
  outage: Outage,
  nowMs: number,
  budget: ReadBudget,
): Promise<readonly FailedDependency[]> {
  const chain: FailedDependency[] = [];
  const visited = new Set([outage.loss.instance.registration.name]);
  for (let loss = firstFailureOf(outage); loss; ) {
    const found = await findFailedBefore(sources, loss, visited, nowMs, budget);
    if (!found) break;
    chain.push(found);
    loss = firstFailureOf(found.outage);
  }
  return chain;
}

/** A drain or a clean stop is somebody's decision, which no dependency explains. */
function firstFailureOf({ loss }: Outage): Loss | undefined {
  return isFailureKind(loss.kind) && loss.event ? loss : undefined;
}

/** Searches the dependencies level by level, because a service in between can stay up while it passes errors on. */
// biome-ignore lint/complexity/noExcessiveCognitiveComplexity: This function is older than the limit.
async function findFailedBefore(
  sources: DependencySearch,
  loss: Loss,
  visited: Set<string>,
  nowMs: number,
  budget: ReadBudget,
): Promise<FailedDependency | undefined> {
  let level: Path[] = dependenciesOf(loss.instance).map((service) => ({ service, through: [] }));
  if (level.length === 0) return undefined;
  const atMs = latestMsOf(loss);
  const inquiry = {
    atMs,
    nowMs,
    budget,
    revision: await sources.reader.revisionAt(atMs),
    environment: loss.instance.registration.metadata.environment,
    isForDependent: true,
    fromMs: atMs - lookBackMs,
    untilMs: atMs + noticeMs,
  };
  const examined = new Set(visited);
  while (level.length > 0) {
    const next: Path[] = [];
    let first: FailedDependency | undefined;
    // Dependencies that are down now come first. If one of them failed first, the others need not be read.
    const isDown = ({ service }: Path) => !sources.catalog.service(service)?.counts.up;
    for (const { service, through } of [...level.filter(isDown), ...level.filter((path) => !isDown(path))]) {
      if (examined.has(service) || examined.size > maxDependencies) continue;
      if (first && isDown(first) && !isDown({ service, through })) break;
      examined.add(service);
      const { outage, timeline } = await investigate(sources, { ...inquiry, service });
      if (outage && explains(outage, loss)) {
        const region = await sources.reader.run(findingServingRegion(sources, service, loss, atMs));
        if (region !== undefined) sources.servedAbroad.set(service, region);
        else if (!first || cameFirst(outage.loss, first.outage.loss)) first = { service, through, outage };
      }
      for (const name of dependenciesOf(timeline.latest).slice(0, maxDependencies)) {
        if (next.length < 10 * maxDependencies) next.push({ service: name, through: [...through, service] });
      }
    }
    if (first) {
      for (const service of [...first.through, first.service]) visited.add(service);
      return first;
    }
    level = next;
  }
  return undefined;
}

export function dependenciesOf(instance: InstanceHeader | undefined): readonly string[] {
  return instance?.registration.metadata.dependencies ?? [];
}

/** A dependency is no cause if it failed later, or if the instance had long been running without it. */
function explains(outage: Outage, loss: Loss): boolean {
  const mayBeFirst =
    cameFirst(outage.loss, loss) || (outage.loss.kind === 'check' && probedMsOf(outage.loss) < latestMsOf(loss));
  if (outage.isPartial || isPassing(outage.loss) || !mayBeFirst) return false;
  const latest = outage.loop?.latest ?? outage.loss;
  // A new instance may need a dependency that has long been down. For a new version, the release is the likelier cause.
  const startMs = loss.release ? 0 : loss.instance.registeredAtMs;
  return earliestMsOf(loss) - Math.max(latestMsOf(latest), startMs) <= shortlyMs;
}

/** Returns a peer region whose copy of a service serves an environment, and was already there at a time. */
function* findingServingRegion(
  { copies }: DependencySearch,
  service: string,
  { instance }: Loss,
  atMs: number,
): Sliced<string | undefined> {
  const caller = instance.registration.metadata.environment;
  for (const [region, catalog] of [...copies.all()].sort(([one], [other]) => one.localeCompare(other))) {
    const copied = catalog.service(service);
    for (const copy of copied?.headers() ?? []) {
      const isUsed = !caller || isReached(copy.registration.metadata.environment, caller, !!copied?.sizeIn(caller));
      if (isUsed && isServing(copy) && copy.registeredAtMs <= atMs) return region;
      if (slice.isOver()) yield;
    }
  }
  return undefined;
}
