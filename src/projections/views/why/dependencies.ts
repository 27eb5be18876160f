/** The one search for causes in other services. It follows declared dependencies and failing calls alike. */

import type { Sliced } from '../../../shared/base/slices.ts';
import { finding } from '../../../shared/base/slices.ts';
import {
  currentMs,
  recordingMs,
  reportEveryMs,
  type StoredCallReport,
} from '../../../shared/model/causes/call-reports.ts';
import { isServing } from '../../../shared/replicated/conditions.ts';
import type { InstanceHeader } from '../../../shared/replicated/instance-header.ts';
import type { FailingLink } from '../facts/calls.ts';
import { reaches, reachFor } from '../reach.ts';
import type { Covers } from '../subject.ts';
import { countsAmong } from '../subject.ts';
import { copiesOf } from '../verdict/tally.ts';
import type { CallTrail } from './call-trail.ts';
import { type Inquiry, investigate, noticeMs, type Sources } from './investigation.ts';
import { cameFirst, earliestMsOf, environmentOf, isFailureKind, type Loss, latestMsOf, probedMsOf } from './losses.ts';
import { isPassing, type Outage } from './outages.ts';
import { shortlyMs } from './timeline.ts';

/** The most dependencies, direct or not, that one explanation examines. */
export const maxDependencies = 100;

/** How much one search may read from the archive. */
const budgetOfSearch = 150;

/** The events of a dependency are read this far back, which is enough for its own cause. */
const lookBackMs = 3_600_000;

/** The first report of a call that timed out can come this much later than that of its own caller. */
const timeoutSlackMs = 60_000;

/** Something that a dependency can have caused: a failed instance, or failing calls to an instance that serves. */
export interface Trouble {
  readonly instance: InstanceHeader;
  /** The trouble began between these two times. */
  readonly earliestMs: number;
  readonly latestMs: number;
  readonly loss?: Loss | undefined;
}

/** A dependency that failed before the service that needs it. It has an outage, or else the calls to it fail. */
export type FailedDependency = {
  readonly service: string;
  /** The services between the dependent and this dependency, which had not failed by then. */
  readonly through: readonly string[];
} & (
  | { readonly outage: Outage; readonly link?: undefined }
  | { readonly outage?: undefined; readonly link: FailingLink }
);

interface Path extends Pick<FailedDependency, 'service' | 'through'> {
  /** Present if the calls to the service began to fail in time to explain the trouble. */
  readonly link?: FailingLink | undefined;
}

export class DependencySearch {
  /** The dependencies that were down, but had failed too early to be a likely cause. */
  readonly earlier = new Map<string, { readonly failedMs: number; readonly trouble: Trouble }>();
  readonly #sources: Sources;
  readonly #trail: CallTrail | undefined;
  readonly #budget = { left: budgetOfSearch };

  /** @param trail what callers have reported. It is absent if the trouble is over */
  constructor(sources: Sources, trail: CallTrail | undefined) {
    this.#sources = sources;
    this.#trail = trail;
  }

  /** Follows the dependencies that failed first, and returns them in that order. The last one is the root cause. */
  async follow(first: Trouble | undefined): Promise<readonly FailedDependency[]> {
    const chain: FailedDependency[] = [];
    const visited = first ? [first.instance.registration.name] : [];
    for (let trouble = first; trouble;) {
      const found = await this.#findFailedBefore(trouble, new Set(visited));
      if (!found) break;
      chain.push(found);
      visited.push(...found.through, found.service);
      const { outage, link } = found;
      trouble = outage ? troubleOfOutage(outage) : this.troubleOfCalls(link.callReports, link.sinceMs);
    }
    return chain;
  }

  troubleOfCalls(callReports: readonly StoredCallReport[], sinceMs: number): Trouble | undefined {
    // What one instance suffers and its peer does not, no dependency of theirs explains.
    if (this.#trail?.survivorsOf(callReports).length) return undefined;
    // A call that got no connection has not reached the program, so no dependency explains its failure either.
    const reached = callReports.find(({ failure }) => failure !== 'connection' && failure !== 'certificate');
    const instance = reached && this.#sources.catalog.service(reached.name)?.headerOf(reached.id);
    // A call that ends in a timeout has begun to fail long before it is reported.
    const hasWaited = callReports.some(({ failure }) => failure === 'timeout' || failure === '504');
    return (
      instance && { instance, earliestMs: sinceMs - (hasWaited ? timeoutSlackMs : 0), latestMs: sinceMs + recordingMs }
    );
  }

  /** Searches the dependencies level by level, because a service in between can stay up while it passes errors on. */
  async #findFailedBefore(trouble: Trouble, examined: Set<string>): Promise<FailedDependency | undefined> {
    const { reader, nowMs } = this.#sources;
    let level = await reader.run(this.#findingPaths(trouble, trouble.instance, []));
    if (level.length === 0) return undefined;
    const [atMs, environment] = [trouble.latestMs, environmentOf(trouble.instance)];
    const revision = await reader.revisionAt(atMs);
    const times = { atMs, nowMs, fromMs: atMs - lookBackMs, untilMs: atMs + noticeMs };
    const inquiry = { ...times, budget: this.#budget, revision, environment, isForDependent: true };
    while (level.length > 0) {
      const { first, next } = await this.#searchLevel(trouble, inquiry, level, examined);
      if (first) return first;
      level = next;
    }
    return undefined;
  }

  /** Returns the dependency of one level that failed first, and the paths of the next level. */
  async #searchLevel(trouble: Trouble, inquiry: Omit<Inquiry, 'service'>, level: Path[], examined: Set<string>) {
    const { catalog, reader } = this.#sources;
    const isReached = (name: string): Covers => {
      const reach = reachFor(this.#sources, name, inquiry.environment);
      return (environment) => reach.includes(environment ?? 'unlabelled');
    };
    // Failing calls come first, because they were seen, and then the dependencies that are down now. If one of them
    // explains the trouble, those of a later rank need not be read.
    const rankOf = ({ service, link }: Path) =>
      link ? 0 : countsAmong(catalog.service(service), isReached(service)).up ? 2 : 1;
    const next: Path[] = [];
    let first: (FailedDependency & { readonly rank: number }) | undefined;
    for (const path of level.toSorted((one, other) => rankOf(one) - rankOf(other))) {
      const [{ service, through }, rank] = [path, rankOf(path)];
      if (examined.has(service) || examined.size > maxDependencies) continue;
      if (first && first.rank < rank) break;
      examined.add(service);
      const { outage, timeline } = await investigate(this.#sources, { ...inquiry, service });
      const found = await reader.run(this.#judgingPath(trouble, path, outage));
      if (found && (!first || isBetterCause(found, first))) first = { ...found, rank };
      if (timeline.latest && next.length < 10 * maxDependencies)
        next.push(...(await reader.run(this.#findingPaths(trouble, timeline.latest, [...through, service]))));
    }
    return { first, next };
  }

  /** Returns the failure of a dependency if it can explain the trouble. A dependency that a peer region served cannot. */
  *#judgingPath(trouble: Trouble, path: Path, outage: Outage | undefined): Sliced<FailedDependency | undefined> {
    const { service, through, link } = path;
    if (!outage || !precedes(outage, trouble) || (link && outage.end)) return link && { service, through, link };
    if (yield* findingServingCopy(this.#sources, service, trouble)) return undefined;
    const failedMs = latestMsOf(outage.loop?.latest ?? outage.loss);
    if (followsShortly(trouble, failedMs)) return { service, through, outage };
    if (Number.isFinite(failedMs)) this.earlier.set(service, { failedMs, trouble });
    return link && { service, through, link };
  }

  /** Returns the services that an instance declares, and those at which the calls of its service have failed. */
  *#findingPaths(trouble: Trouble, instance: InstanceHeader, through: readonly string[]): Sliced<Path[]> {
    const [{ name, metadata }, trail] = [instance.registration, this.#trail];
    const links = trail ? yield* trail.findingLinks(name, metadata.environment) : [];
    const called = trail ? yield* trail.findingCalled(name, metadata.environment, trouble.earliestMs - shortlyMs) : [];
    // Callers go around one bad instance, so it does not end their processes.
    const isHarmless = (link: FailingLink) => Boolean(trouble.loss && trail?.survivorsOf(link.callReports).length);
    return [...new Set([...called, ...dependenciesOf(instance)])].slice(0, maxDependencies).map((service) => ({
      service,
      through,
      link: links.find((link) => link.called === service && isInTime(link, trouble) && !isHarmless(link)),
    }));
  }
}

/** A drain or a clean stop is somebody's decision, which no dependency explains. */
export function troubleOfOutage({ loss }: Outage): Trouble | undefined {
  if (!isFailureKind(loss.kind) || !loss.event) return undefined;
  return { instance: loss.instance, earliestMs: probedMsOf(loss), latestMs: latestMsOf(loss), loss };
}

/** An outage says more than failing calls. Of two equal failures, the earlier one is the better cause. */
function isBetterCause(one: FailedDependency, other: FailedDependency): boolean {
  if (one.outage) return !other.outage || cameFirst(one.outage.loss, other.outage.loss);
  return !other.outage && one.link.sinceMs < other.link.sinceMs;
}

export function dependenciesOf(instance: InstanceHeader | undefined): readonly string[] {
  return instance?.registration.metadata.dependencies ?? [];
}

/** Returns whether a dependency may have been wholly down when the trouble began. */
function precedes(outage: Outage, trouble: Trouble): boolean {
  const { loss, latestMs } = trouble;
  const isFirst = loss ? cameFirst(outage.loss, loss) : earliestMsOf(outage.loss) <= latestMs;
  const mayBeFirst = isFirst || (outage.loss.kind === 'check' && probedMsOf(outage.loss) < latestMs);
  return mayBeFirst && !outage.isPartial && !isPassing(outage.loss);
}

/** Each caller reports at its own moment, so their first reports can arrive in any order. */
function isInTime({ sinceMs, callReports }: FailingLink, trouble: Trouble): boolean {
  const slackMs = callReports.some(({ failure }) => failure === 'timeout') ? timeoutSlackMs : currentMs;
  // A crash has an exact time, so only the report can be late.
  const lateMs = trouble.loss?.kind === 'crash' ? reportEveryMs : slackMs;
  return sinceMs <= trouble.latestMs + lateMs && followsShortly(trouble, sinceMs);
}

/** Calls fail at once without a dependency that they need. A process can retry for minutes before it ends or fails a probe. */
function followsShortly({ loss, earliestMs }: Trouble, failedMs: number): boolean {
  // A new instance may need a dependency that has long been down. For a new version, the release is then the likelier cause.
  const startMs = !loss || loss.release ? 0 : loss.instance.registeredAtMs;
  return earliestMs - Math.max(failedMs, startMs) <= (loss ? shortlyMs : currentMs);
}

/** Returns whether a peer region's copy of a service serves the troubled instance, and was there when the trouble began. */
function* findingServingCopy(sources: Sources, service: string, { instance, latestMs }: Trouble): Sliced<boolean> {
  const caller = environmentOf(instance);
  for (const [, copied] of [...copiesOf(sources, service)]) {
    const isUsed = (copy: InstanceHeader) => reaches(sources, caller, copy, copied);
    if (yield* finding(copied.headers(), (copy) => isUsed(copy) && isServing(copy) && copy.registeredAtMs <= latestMs))
      return true;
  }
  return false;
}
