import { append } from '../../../shared/base/groups.ts';
import { filtering, groupingBy, type Sliced, slice } from '../../../shared/base/slices.ts';
import { isServing, standingOf } from '../../../shared/replicated/conditions.ts';
import { isPreview } from '../../../shared/replicated/environment-names.ts';
import type { RegistryEvent } from '../../../shared/replicated/machine.ts';
import { isNodeInstance } from '../../../shared/replicated/nodes/nodes.ts';
import { assumedEnvironment, type Environment } from '../../../shared/replicated/records.ts';
import { classOf } from '../../history/local-events.ts';
import { findingDependentsAmong } from '../dependents.ts';
import { reaches } from '../reach.ts';
import type { Covers } from '../subject.ts';
import { covering } from '../subject.ts';
import type { EventReader, Walk } from './event-reader.ts';
import { noticeMs, type Sources } from './investigation.ts';
import { cameFirst, environmentOf, isFailureKind, kindOfChange, type Loss, latestMsOf, nameOf } from './losses.ts';
import type { Outage } from './outages.ts';
import { findingSharedSilence, type SharedSilence } from './shared-silence.ts';

/** The most events of other services that one walk examines. */
const maxEvents = 10_000;

/** How much may be read from the archive: before the outage, during it, and about single dependents. */
const budgets = { before: 20, after: 40, dependents: 40 } as const;

/** The most dependents, direct or not, that are considered. */
const maxDependents = 1_000;

/** The most dependents whose own events are read, if the outage spans too many events to read them all. */
const maxReadDependents = 30;

/** The events of such a dependent are read for this long after the start of the outage, and all events as long before. */
const spreadMs = 3_600_000;

/** Failures within this time of each other count as simultaneous. */
export const togetherMs = 60_000;

type Failures = readonly Loss[];

/** What happened to other services during an outage. */
export interface OutageSurroundings {
  /** The first failure of each dependent that failed during the outage, oldest first. */
  readonly affected: readonly Loss[];
  /** The failures of all services that were read, and the services that need this one, directly or not. */
  readonly failures: readonly Loss[];
  readonly dependents: ReadonlySet<string>;
  /** The first failure of each other service that was too close to this one to be chance. */
  readonly together: readonly Loss[];
  readonly silence?: SharedSilence | undefined;
}

export async function findSurroundings(sources: Sources, outage: Outage): Promise<OutageSurroundings> {
  const { reader } = sources;
  const { loss } = outage;
  const event = outage.begin ?? loss.event;
  if (!event) return { affected: [], failures: [], dependents: new Set(), together: [] };
  const endMs = outage.end?.atMs ?? Number.POSITIVE_INFINITY;
  const from = event.revision;
  const own = environmentOf(loss.instance);
  // Another environment is involved only if the calls of one of the two instances can reach the other.
  const isInvolved = ({ instance }: RegistryEvent): boolean =>
    isCallerOf(sources, loss)(environmentOf(instance)) || reaches(sources, own, instance);
  const back = { isInvolved, from, direction: -1, limitMs: event.atMs - spreadMs } as const;
  const before = await readFailures(reader, { ...back, budget: { left: budgets.before } });
  const onward = { isInvolved, from: from + 1, direction: 1, limitMs: endMs + noticeMs } as const;
  const after = await readFailures(reader, { ...onward, budget: { left: budgets.after } });
  const failures = before.failures.reverse().concat(after.failures);
  const dependents = await reader.run(findingDependents(sources, nameOf(loss), loss, failures));
  const isAffected = (other: Loss) =>
    reaches(sources, environmentOf(other.instance) ?? findPlainCaller(sources, loss), loss.instance) &&
    cameFirst(loss, other) &&
    latestMsOf(other) <= endMs;
  const isOfDependent = (other: Loss) => dependents.has(nameOf(other)) && isAffected(other);
  const affected = await reader.run(findingFirstOfEach(failures, isOfDependent));
  const unread = after.isComplete ? [] : [...dependents].filter((name) => !affected.has(name));
  const budget = { left: budgets.dependents };
  const limitMs = Math.min(onward.limitMs, event.atMs + spreadMs);
  for (const service of unread.slice(0, maxReadDependents)) {
    const read = await readFailures(reader, { ...onward, limitMs, service, budget }, isAffected);
    const failure = read.failures.find(isAffected);
    if (failure) affected.set(service, failure);
  }
  const silence = await reader.run(findingSharedSilence(loss, failures));
  const together = await reader.run(findingTogether(sources, loss, failures));
  return { affected: [...affected.values()], silence, failures, dependents, together };
}

/** A large fleet has a failure in every minute. So the window shrinks until chance fills it once in twenty times. */
function* findingTogether(sources: Sources, loss: Loss, failures: readonly Loss[]): Sliced<readonly Loss[]> {
  const failedMs = latestMsOf(loss);
  const earlier = failures.map((each) => failedMs - latestMsOf(each)).filter((ms) => ms > togetherMs && ms <= spreadMs);
  const windowMs = Math.min(togetherMs, spreadMs / (40 * earlier.length));
  const own = environmentOf(loss.instance);
  const isTogether = (other: Loss) =>
    nameOf(other) !== nameOf(loss) &&
    Math.abs(latestMsOf(other) - failedMs) <= windowMs &&
    isServing(other.event?.previous ?? null) &&
    (environmentOf(other.instance) === own || reaches(sources, own, other.instance));
  return isFailureKind(loss.kind) ? [...(yield* findingFirstOfEach(failures, isTogether)).values()] : [];
}

/**
 * @param isInvolved selects the events that can have to do with the outage
 * @param isEnough ends the walk at the first failure that it accepts
 */
async function readFailures(
  reader: EventReader,
  { isInvolved, ...walk }: Walk & { readonly isInvolved: (event: RegistryEvent) => boolean },
  isEnough: (failure: Loss) => boolean = () => false,
) {
  const failures: Loss[] = [];
  const batches = reader.walk({ ...walk, isNeeded: (revision, history) => history.classAt(revision) !== 'calm' });
  // A check that was failing before a restart of the registry fails again after it, which is no new failure.
  const failing = new Set<number>();
  for (let read = 0; read < maxEvents;) {
    const step = await batches.next();
    if (step.done) return { failures, isComplete: step.value };
    const { events, skipped = 0 } = step.value;
    read += events.length + skipped;
    const found = events.flatMap((event) => {
      if (classOf(event) === 'calm') return [];
      const { instance, previous } = event;
      if (walk.direction > 0 && previous?.status === 'unhealthy' && instance.status === 'unknown')
        failing.add(instance.leaseId);
      else if (failing.delete(instance.leaseId)) return [];
      return failureOf(event).filter(() => isInvolved(event));
    });
    failures.push(...found);
    if (found.some(isEnough)) break;
  }
  return { failures, isComplete: false };
}

/** Returns the failure with which an event takes an instance out of service, if it does. */
function failureOf(event: RegistryEvent): Loss[] {
  const { instance, previous } = event;
  if (isNodeInstance(instance.registration)) return [];
  // An instance that is `unknown` after a restart may have failed long before, and its removal says nothing new.
  if ((previous && standingOf(previous).hasFailed) || (previous?.status === 'unknown' && event.type === 'expired'))
    return [];
  const kind = kindOfChange(event);
  return kind && isFailureKind(kind) ? [{ kind, instance, event }] : [];
}

/**
 * Returns the environment that counts for the dependents without a label. If production has run the service, they lack its
 * instances there, even if production has not kept the name.
 */
function findPlainCaller({ rosters }: Sources, loss: Loss): Environment | undefined {
  return rosters.of(nameOf(loss)).find(({ environment }) => environment === assumedEnvironment)?.environment;
}

/** Covers the environments whose callers reach the instance of a loss. A preview counts only for its own losses. */
function isCallerOf(sources: Sources, { instance }: Loss): Covers {
  const isOwn = covering(environmentOf(instance) ?? assumedEnvironment);
  return (caller) => isOwn(caller) || (!isPreview(caller) && reaches(sources, caller, instance));
}

/** A dependent that is gone has left the catalog, so its dependencies are taken from the event of its failure. */
export function* findingDependents(
  sources: Sources,
  service: string,
  loss: Loss,
  failures: Failures,
): Sliced<Set<string>> {
  const failed = new Map<string, string[]>();
  for (const [name, { instance }] of yield* findingFirstOfEach(failures, () => true)) {
    for (const dependency of instance.registration.metadata.dependencies ?? []) {
      if (slice.isOver()) yield;
      append(failed, dependency, name);
    }
  }
  const found = new Set([service]);
  for (const name of found) {
    const isIndexed = found.size <= maxDependents && sources.catalog.dependents.of(name) !== null;
    const listed = isIndexed ? yield* findingDependentsAmong(sources.catalog, name, isCallerOf(sources, loss)) : [];
    for (const dependent of [...(failed.get(name) ?? []), ...listed]) {
      if (slice.isOver()) yield;
      if (found.size <= maxDependents) found.add(dependent);
    }
  }
  found.delete(service);
  return found;
}

function* findingFirstOfEach(failures: Failures, isWanted: (failure: Loss) => boolean): Sliced<Map<string, Loss>> {
  const byService = yield* groupingBy(yield* filtering(failures, isWanted), nameOf);
  return new Map(Array.from(byService, ([name, [first]]) => [name, first as Loss]));
}
