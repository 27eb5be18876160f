import { type Sliced, slice } from '../../base/slices.ts';
import type { Instance, RegistryEvent } from '../../model/machine.ts';
import type { Environment } from '../../model/records.ts';
import { isReached } from '../../model/selector/reach.ts';
import { lapseMs } from '../../roster/roster.ts';
import { earliestMsOf, isCrash, isFailureKind, isOnlyStarting, isUnknownKind, type Loss } from './losses.ts';
import { findingStalled } from './stalled.ts';
import { type Downtime, hasLeft, type ServicePast, shortlyMs, Timeline } from './timeline.ts';

/** Failures belong to one crash loop if the service was up for at most this long between them. */
const loopGapMs = 60_000;
const leastLoopFailures = 3;

/** People give times in whole seconds, so an outage that began within the given second counts. */
const roundingMs = 999;

/** A period in which a service had no serving instance, or had lost some of its instances. */
export interface Outage {
  readonly isPartial: boolean;
  /** It is set if only the instances of this environment were considered. */
  readonly environment: Environment | undefined;
  /** The loss that explains the outage best. */
  readonly loss: Loss;
  /** The losses of all instances that did not serve when the outage began, oldest first. */
  readonly losses: readonly Loss[];
  /** It is absent if the outage began before the events that were read. */
  readonly begin: RegistryEvent | undefined;
  readonly end: RegistryEvent | undefined;
  /** True if the outage lasted at the time that was asked for. */
  readonly isCurrent: boolean;
  /** The number of failures in a crash loop, and the latest of them. */
  readonly loop?: { readonly failures: number; readonly latest: Loss } | undefined;
  readonly laterFailure?: Loss | undefined;
  readonly timeline: Timeline;
}

export interface Question {
  /** Without a time, the question is about the current or latest outage. */
  readonly atMs: number | undefined;
  readonly nowMs: number;
  readonly environment: Environment | undefined;
  /** Selects the environments of the verdict that the question is about. It is absent if the verdict does not narrow the question. */
  readonly covers?: ((environment: Environment | undefined) => boolean) | undefined;
  /** If true, a question without an environment is about all instances together, because such a caller reaches them all. */
  readonly isForDependent?: boolean | undefined;
  /** The ids of the instances for which the verdict asks for attention. Only a question about the present has them. */
  readonly failed?: ReadonlySet<string> | undefined;
}

export interface Finding {
  readonly outage: Outage | undefined;
  readonly timeline: Timeline;
}

/** Finds the outage that a question is about. One environment can be down while the service as a whole is not. */
export function* findingOutage(past: ServicePast, question: Question): Sliced<Finding> {
  const environments = new Set<Environment | undefined>();
  for (const instance of past.initial) {
    if (slice.isOver()) yield;
    environments.add(environmentOf(instance));
  }
  for (const { instance } of past.events) {
    if (slice.isOver()) yield;
    environments.add(environmentOf(instance));
  }
  const { environment, isForDependent, covers } = question;
  const namesNone = environments.size === 1 && environments.has(undefined);
  const findingFor = (caller: Environment | undefined) =>
    findingIn(past, question, caller, (instance) => {
      const own = environmentOf(instance);
      return covers ? covers(own) : !caller || isReached(own, caller, environments.has(caller));
    });
  const whole = yield* findingFor(namesNone ? undefined : environment);
  if (environment !== undefined || isForDependent || covers || environments.size < 2) return whole;
  let best = whole;
  for (const each of ['production', 'staging', 'development'] as const) {
    if (!environments.has(each)) continue;
    const found = yield* findingFor(each);
    if (found.outage && isMoreTelling(found.outage, best.outage)) best = found;
  }
  return best;
}

function environmentOf({ registration }: Instance): Environment | undefined {
  return registration.metadata.environment;
}

/** Returns whether the outage of one environment answers the question better than the best outage so far. */
function isMoreTelling(outage: Outage, best: Outage | undefined): boolean {
  if (outage.isPartial) return false;
  if (!best) return true;
  if (best.isCurrent && !best.isPartial) return false;
  if (outage.environment === 'production' && outage.isCurrent) return true;
  return (
    best.isPartial && best.isCurrent === outage.isCurrent && environmentOf(best.loss.instance) === outage.environment
  );
}

function* findingIn(
  past: ServicePast,
  question: Question,
  environment: Environment | undefined,
  isIncluded: (instance: Instance) => boolean,
): Sliced<Finding> {
  const timeline = yield* new Timeline(isIncluded).replaying(past);
  const { atMs } = question;
  const found = yield* atMs === undefined ? findingLatest(timeline, question) : findingAt(timeline, atMs);
  return { timeline, outage: found && { ...found, environment, timeline } };
}

type Found = Omit<Outage, 'environment' | 'timeline'>;

function* findingAt(timeline: Timeline, atMs: number): Sliced<Found | undefined> {
  const { downtimes, losses } = timeline;
  const lasts = ({ end }: Downtime | Loss) => !end || end.atMs > atMs;
  const begun = yield* findingLast(downtimes, (each) => beginMsOf(each) <= atMs && lasts(each));
  if (begun >= 0) return yield* describingDowntime(timeline, begun, true);
  const signsMs = (each: Downtime) => Math.min(beginMsOf(each) - roundingMs, earliestMsOf(each.loss));
  const near = yield* findingLast(downtimes, (each) => signsMs(each) <= atMs && lasts(each));
  if (near >= 0) return yield* describingDowntime(timeline, near, true);
  const lost = yield* findingLast(losses, (loss) => lacksAt(loss, atMs + roundingMs) && lasts(loss));
  return (
    (yield* describingPartial(timeline, losses[lost], true, atMs)) ??
    (yield* describingStalled(timeline, atMs + roundingMs, true))
  );
}

function* describingStalled(timeline: Timeline, atMs: number, isCurrent: boolean): Sliced<Found | undefined> {
  const losses = yield* findingStalled(timeline, atMs);
  const [loss] = losses;
  return loss && { isPartial: true, loss, losses, begin: loss.event, end: losses.at(-1)?.end, isCurrent };
}

/** A new instance that is only not ready is no outage by itself. `stalled.ts` decides whether the service lacked it. */
function isUnready(loss: Loss, atMs: number): boolean {
  return (
    isOnlyStarting(loss, atMs) || (loss.isNew === true && !isCrash(loss.removal) && loss.removal?.type !== 'expired')
  );
}

function* findingLatest(timeline: Timeline, { nowMs, failed }: Question): Sliced<Found | undefined> {
  const { downtimes, losses } = timeline;
  if (downtimes.length > 0 && !downtimes.at(-1)?.end)
    return yield* describingDowntime(timeline, downtimes.length - 1, true);
  const open = failed && (yield* describingFailed(timeline, failed));
  if (open) return open;
  const real = yield* findingLast(downtimes, ({ loss }) => !isPassing(loss));
  const endRevision = downtimes[real]?.end?.revision ?? -1;
  const isLater = ({ event }: Loss) => (event?.revision ?? 0) > endRevision;
  const isLacking = (loss: Loss) => !loss.end && lacksAt(loss, nowMs);
  const isTelling = (loss: Loss) =>
    isFailureKind(loss.kind) ? !loss.isSpare && !isUnready(loss, nowMs) : isLacking(loss) && !isPassing(loss);
  const latest = losses[yield* findingLast(losses, (loss) => isLater(loss) && isTelling(loss))];
  const start = losses[yield* findingLast(losses, (loss) => loss.isNew === true && isLater(loss))]?.event;
  const isNewer = start && start.revision > (latest?.event?.revision ?? 0);
  const stalled = isNewer ? yield* describingStalled(timeline, start.atMs, false) : undefined;
  if (stalled?.end) return stalled;
  if (latest) return yield* describingPartial(timeline, latest, isLacking(latest), latest.event?.atMs ?? nowMs);
  return downtimes.length > 0
    ? yield* describingDowntime(timeline, real >= 0 ? real : downtimes.length - 1, false)
    : undefined;
}

/** Describes the present partial outage. Its first failure dates and explains it, and an instance that starts comes last. */
function* describingFailed(timeline: Timeline, failed: ReadonlySet<string>): Sliced<Found | undefined> {
  const losses: Loss[] = [];
  for (const loss of timeline.losses) {
    if (slice.isOver()) yield;
    const { id } = loss.instance.registration;
    if (failed.has(id) && timeline.lastLossOf(id) === loss) losses.push(loss);
  }
  const missed = losses.filter(({ isSpare, end }) => !isSpare && !end);
  const loss = missed.find(({ kind, isStart }) => isFailureKind(kind) && !isStart) ?? missed[0] ?? losses[0];
  return loss && { isPartial: true, loss, losses, begin: loss.event, end: undefined, isCurrent: true };
}

/** Returns whether the status of an instance was only unknown for a while, as after each restart of the registry. */
export function isPassing(loss: Loss): boolean {
  return isUnknownKind(loss.kind) && !hasLeft(loss);
}

/**
 * Returns whether a service that has other instances misses this one. It does not miss an instance that starts, drains or
 * stopped. A removed instance is missed for an hour, as in the verdict. After that, the service counts as scaled down.
 */
function lacksAt(loss: Loss, atMs: number): boolean {
  const isPlanned = loss.kind === 'stop' || loss.kind === 'drain' || isUnready(loss, atMs);
  if (isPlanned || loss.isSpare || (loss.event?.atMs ?? 0) > atMs) return false;
  return !hasLeft(loss) || atMs - ((loss.removal ?? loss.event)?.atMs ?? 0) < lapseMs;
}

function beginMsOf({ begin }: Downtime): number {
  return begin?.atMs ?? Number.NEGATIVE_INFINITY;
}

function* describingDowntime(timeline: Timeline, position: number, isCurrent: boolean): Sliced<Found | undefined> {
  const { downtimes } = timeline;
  const continuesAt = (at: number) => {
    const [earlier, later] = [downtimes[at - 1], downtimes[at]];
    return earlier?.end && later && failsAgain(earlier.loss, earlier.end, later.loss);
  };
  let [from, to] = [position, position];
  for (; continuesAt(from); from--) if (slice.isOver()) yield;
  for (; continuesAt(to + 1); to++) if (slice.isOver()) yield;
  if (to - from + 1 < leastLoopFailures) [from, to] = [position, position];
  const [first, last] = [downtimes[from], downtimes[to]];
  if (!first || !last) return undefined;
  const { begin } = first;
  const revision = begin?.revision ?? 0;
  const losses: Loss[] = [];
  for (const loss of timeline.losses) {
    if (slice.isOver()) yield;
    const isOpen = (loss.event?.revision ?? 0) <= revision && (!loss.end || loss.end.revision > revision);
    const isRecent = !hasLeft(loss) || (begin?.atMs ?? 0) - ((loss.removal ?? loss.event)?.atMs ?? 0) <= shortlyMs;
    // An instance that somebody had removed on purpose has nothing to do with a later drain, unless its release failed.
    const isWithdrawn =
      loss.removal?.type === 'deregistered' && !isCrash(loss.removal) && loss.removal.revision < revision;
    const isUnrelated = first.loss.kind === 'drain' && isWithdrawn && !loss.release;
    if (isOpen && isRecent && !isUnrelated) losses.push(loss);
  }
  // A deployment can go on to stop the old instances after the new ones have failed.
  const isPlanned = first.loss.kind === 'stop' || first.loss.kind === 'drain';
  const failedRelease = (each: Loss) =>
    each.release && each.instance.registration.version !== first.loss.instance.registration.version;
  const loss = (isPlanned && losses.find(failedRelease)) || first.loss;
  const loop = to > from ? { failures: to - from + 1, latest: last.loss } : undefined;
  return { isPartial: false, loss, losses, begin, end: last.end, isCurrent, loop, laterFailure: last.laterFailure };
}

/** Describes the partial outage that consists of a loss and of the other losses that were open at the same time. */
function* describingPartial(
  timeline: Timeline,
  chosen: Loss | undefined,
  isCurrent: boolean,
  atMs: number,
): Sliced<Found | undefined> {
  if (!chosen) return undefined;
  const losses: Loss[] = [];
  let { end } = chosen;
  for (const loss of timeline.losses) {
    if (slice.isOver()) yield;
    const isOpen = lacksAt(loss, atMs) && (!loss.end || loss.end.atMs > atMs);
    if (loss !== chosen && !isOpen) continue;
    losses.push(loss);
    if (loss.kind === chosen.kind) end = end && loss.end && (loss.end.revision > end.revision ? loss.end : end);
  }
  const loss = losses.find(({ kind }) => kind === chosen.kind) ?? chosen;
  const failures = end ? yield* findingLoop(timeline, loss) : [];
  const first = failures.at(-1) ?? loss;
  const loop = first === loss ? undefined : { failures: failures.length, latest: loss };
  const all = loop ? [first, ...losses.filter((each) => each !== loss)] : losses;
  return { isPartial: true, loss: first, losses: all, begin: first.event, end, isCurrent, loop };
}

/** Returns the failures of one process in the crash loop that has led to a loss, with the latest first. */
function* findingLoop({ losses }: Timeline, latest: Loss): Sliced<readonly Loss[]> {
  const names = namesOf(latest.instance);
  const failures = [latest];
  for (let at = losses.lastIndexOf(latest) - 1; at >= 0; at--) {
    if (slice.isOver()) yield;
    const [earlier, later] = [losses[at] as Loss, failures.at(-1) as Loss];
    if (earlier.isStart || !earlier.end || earlier.end.revision > (later.event?.revision ?? 0)) continue;
    if (failsAgain(earlier, earlier.end, later) && namesOf(earlier.instance).some((name) => names.includes(name)))
      failures.push(earlier);
  }
  return failures.length < leastLoopFailures ? [] : failures;
}

/** Returns whether the same version has failed in the same way soon after its recovery. */
function failsAgain(earlier: Loss, recovery: RegistryEvent, later: Loss): boolean {
  if (!isFailureKind(later.kind) || earlier.kind !== later.kind) return false;
  const isSameVersion = earlier.instance.registration.version === later.instance.registration.version;
  return isSameVersion && earliestMsOf(later) - recovery.atMs <= loopGapMs;
}

/** Works like `findLastIndex`, in slices. */
export function* findingLast<T>(items: readonly T[], isWanted: (item: T) => boolean): Sliced<number> {
  let at = items.length - 1;
  for (; at >= 0 && !isWanted(items[at] as T); at--) if (slice.isOver()) yield;
  return at;
}

/**
 * Returns the id and the network addresses by which a restarted process is recognised. Commands are omitted, because
 * all instances of a service can have the same command.
 */
function namesOf({ registration: { id, interfaces } }: Instance): readonly string[] {
  const addresses = Object.values(interfaces).slice(0, 8);
  return [id, ...addresses.filter((each) => each.includes(':'))];
}
