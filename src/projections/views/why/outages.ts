import { collecting, mapped } from '../../../shared/base/lazy-list.ts';
import type { Sliced } from '../../../shared/base/slices.ts';
import { filtering, finding, slice } from '../../../shared/base/slices.ts';
import { isWithin, type Placed, reachOf } from '../../../shared/model/selector/reach.ts';
import { isPreview } from '../../../shared/replicated/environment-names.ts';
import type { InstanceHeader } from '../../../shared/replicated/instance-header.ts';
import type { RegistryEvent } from '../../../shared/replicated/machine.ts';
import { assumedEnvironment, type Environment } from '../../../shared/replicated/records.ts';
import type { Roster } from '../../roster/roster.ts';
import { claimsFor, placeOf, type ReachFacts } from '../reach.ts';
import { inReportOrder } from '../verdict/needs.ts';
import type { Covers } from '../verdict/scopes.ts';
import {
  earliestMsOf,
  environmentOf,
  isCrash,
  isFailureKind,
  isUnknownKind,
  type Loss,
  type Moment,
  probedMsOf,
} from './losses.ts';
import { counting, type ServicePast } from './past-rosters.ts';
import { type Downtime, hasLeft, shortlyMs, Timeline } from './timeline.ts';

/** People give times in whole seconds, so an outage that began within the given second counts. */
const roundingMs = 999;

/** Each environment takes a replay of the history, so a question that names none examines only this many. */
const maxExamined = 20;

/** A period in which a service had no serving instance, or had lost some of its instances. */
export interface Outage {
  readonly isPartial: boolean;
  /** It is set if only the instances of this environment were considered. */
  readonly environment: Environment | undefined;
  /** This field is set if several environments were considered, and only this one has lost instances. */
  readonly confinedTo?: Environment | undefined;
  /** The loss that explains the outage best. */
  readonly loss: Loss;
  /** The losses of all instances that did not serve when the outage began, oldest first. */
  readonly losses: readonly Loss[];
  /** It is absent if the outage began before the events that were read. */
  readonly begin: RegistryEvent | undefined;
  readonly end: Moment | undefined;
  /** True if the outage lasted at the time that was asked for. */
  readonly isCurrent: boolean;
  /** The number of failures in a crash loop, and the latest of them. */
  readonly loop?: { readonly failures: number; readonly latest: Loss } | undefined;
  readonly laterFailure?: Loss | undefined;
  readonly timeline: Timeline;
}

export interface OutageQuery {
  /** A question without a time is about the current or latest outage. */
  readonly atMs: number | undefined;
  readonly nowMs: number;
  readonly environment: Environment | undefined;
  /** Selects the environments of the verdict that the question is about. It is absent if the verdict does not narrow the question. */
  readonly covers?: Covers | undefined;
  /** If true, a question without an environment is about the instances that a caller without an environment reaches. */
  readonly isForDependent?: boolean | undefined;
  /** The present rosters of the service. Only a question about the present has them. */
  readonly rosters?: readonly Roster[] | undefined;
}

export interface FoundOutage {
  readonly outage: Outage | undefined;
  readonly timeline: Timeline;
}

/** Finds the outage that a question is about. One environment can be down while the service as a whole is not. */
export function* findingOutage(facts: ReachFacts, past: ServicePast, question: OutageQuery): Sliced<FoundOutage> {
  const instances = yield* collecting([past.initial, mapped(past.events, ({ instance }) => instance)]);
  const places = yield* findingPlaces(facts, instances);
  const environments = new Set(places.keys());
  const { environment, isForDependent, covers, atMs, nowMs, rosters } = question;
  // A preview counts only for a question that names it, or if the service has run nowhere else.
  const hasOnlyPreviews = [...environments].every(isPreview);
  for (const each of environments)
    if (isPreview(each) && each !== environment && !hasOnlyPreviews) environments.delete(each);
  const coversOf = (caller: Environment | undefined): Covers => {
    if (!caller && !isForDependent) return (own) => hasOnlyPreviews || !isPreview(own);
    const reach = reachOf(
      caller ?? 'plain',
      [...places.values()],
      caller ? [] : claimsFor(facts, past.service, caller),
    );
    return (own) =>
      isWithin(reach, places.get(own) ?? { environment: own, sharedWith: undefined, claimsProduction: false });
  };
  const namesNone = environments.size === 1 && environments.has(undefined) && coversOf(environment)(undefined);
  function* findingFor(caller: Environment | undefined): Sliced<FoundOutage> {
    const timeline = yield* new Timeline(past, covers ?? coversOf(caller)).replaying((atMs ?? nowMs) + roundingMs);
    if (rosters) timeline.census = yield* counting(rosters, timeline.covers, timeline.serving);
    const found = yield* atMs === undefined ? findingLatest(timeline) : findingAt(timeline, atMs, isForDependent);
    return { timeline, outage: found && { ...found, environment: caller, timeline } };
  }
  const whole = yield* findingFor(namesNone ? undefined : environment);
  if (environment !== undefined || isForDependent || covers || environments.size < 2) return whole;
  let best = whole;
  for (const each of inReportOrder(environments).slice(0, maxExamined)) {
    if (each === undefined) continue;
    const found = yield* findingFor(each);
    if (found.outage && isMoreTelling(found.outage, best.outage)) best = found;
  }
  const named = new Set([...environments].map((each) => each ?? assumedEnvironment));
  if (!best.outage?.isPartial || named.size < 2) return best;
  const struck = new Set(best.outage.losses.map(({ instance }) => environmentOf(instance) ?? assumedEnvironment));
  return struck.size === 1 ? { ...best, outage: { ...best.outage, confinedTo: [...struck][0] } } : best;
}

/** Returns the place of each environment that had an instance. It counts as shared if one of its instances was. */
function* findingPlaces({ sharing }: ReachFacts, instances: readonly InstanceHeader[]) {
  const places = new Map<Environment | undefined, Placed>();
  for (const instance of instances) {
    if (slice.isOver()) yield;
    const environment = environmentOf(instance);
    if (places.get(environment)?.sharedWith !== 'all') places.set(environment, placeOf(instance.registration, sharing));
  }
  return places;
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

type Found = Omit<Outage, 'environment' | 'timeline'>;

function* findingAt(timeline: Timeline, atMs: number, isForDependent = false): Sliced<Found | undefined> {
  const { downtimes, alarms } = timeline;
  const lasts = ({ end }: Downtime | Loss) => !end || end.atMs > atMs;
  const signsMs = (each: Downtime) =>
    Math.min(beginMsOf(each) - roundingMs, (isForDependent ? probedMsOf : earliestMsOf)(each.loss));
  const lasting = yield* filtering(downtimes, lasts);
  const own = lasting.findLast((each) => beginMsOf(each) <= atMs) ?? lasting.findLast((each) => signsMs(each) <= atMs);
  if (own) return yield* describingDowntime(timeline, own, true);
  const open = alarms.filter((each) => beginMsOf(each) <= atMs + roundingMs && lasts(each));
  return describePartial(timeline, open, true);
}

function* findingLatest(timeline: Timeline): Sliced<Found | undefined> {
  const { downtimes, alarms, census } = timeline;
  const last = downtimes.at(-1);
  if (last && !last.end) return yield* describingDowntime(timeline, last, true);
  const open = census.alarming.flatMap(({ of }) => timeline.alarmOf(of.id) ?? []);
  if (open.length > 0) return describePartial(timeline, open, true);
  const real = yield* finding(downtimes.toReversed(), ({ loss }) => !isPassing(loss));
  const ended = alarms.filter(({ begin, end }) => end && (begin?.revision ?? 0) > (real?.end?.revision ?? -1));
  const latest = ended.filter(({ end }) => end && end.revision >= (ended.at(-1)?.begin?.revision ?? 0));
  if (latest.length > 0) return describePartial(timeline, latest, false);
  return last && (yield* describingDowntime(timeline, real ?? last, false));
}

/** Returns whether the status of an instance was only unknown for a while, as after each restart of the registry. */
export function isPassing(loss: Loss): boolean {
  return isUnknownKind(loss.kind) && !hasLeft(loss);
}

function beginMsOf({ begin }: Downtime): number {
  return begin?.atMs ?? Number.NEGATIVE_INFINITY;
}

/** Widens one period to the crash loop of the roster that it belongs to. */
function widenToLoop({ loops }: Timeline, periods: readonly Downtime[], own: Downtime) {
  const isInLoop = (each: Downtime, [sinceMs, untilMs]: [number, number]) =>
    sinceMs <= beginMsOf(each) && beginMsOf(each) <= untilMs;
  const loop = [...loops].findLast((each) => isInLoop(own, each));
  const all = loop ? periods.filter((each) => isInLoop(each, loop)) : [];
  const [first = own, last = own] = [all[0], all.at(-1)];
  return { first, last, loop: first === last ? undefined : { failures: all.length, latest: last.loss } };
}

function* describingDowntime(timeline: Timeline, own: Downtime, isCurrent: boolean): Sliced<Found> {
  const { first, last, loop } = widenToLoop(timeline, timeline.downtimes, own);
  const { begin } = first;
  const revision = begin?.revision ?? 0;
  const losses = yield* filtering(timeline.losses, (loss) => {
    const isOpen = (loss.event?.revision ?? 0) <= revision && (!loss.end || loss.end.revision > revision);
    const isRecent = !hasLeft(loss) || (begin?.atMs ?? 0) - ((loss.removal ?? loss.event)?.atMs ?? 0) <= shortlyMs;
    // An instance that somebody had removed on purpose has nothing to do with a later drain, unless its release failed.
    const isWithdrawn =
      loss.removal?.type === 'deregistered' && !isCrash(loss.removal) && loss.removal.revision < revision;
    const isUnrelated = first.loss.kind === 'drain' && isWithdrawn && !loss.release;
    return isOpen && isRecent && !isUnrelated;
  });
  // A deployment can go on to stop the old instances after the new ones have failed.
  const isPlanned = first.loss.kind === 'stop' || first.loss.kind === 'drain';
  const failedRelease = (each: Loss) =>
    each.release && each.instance.registration.version !== first.loss.instance.registration.version;
  const loss = (isPlanned && losses.find(failedRelease)) || first.loss;
  return { isPartial: false, loss, losses, begin, end: last.end, isCurrent, loop, laterFailure: last.laterFailure };
}

/** Describes alarms that overlap. The first failure dates and explains them, and an instance that starts comes last. */
function describePartial(timeline: Timeline, alarms: Downtime[], isCurrent: boolean): Found | undefined {
  alarms.sort((one, other) => (one.begin?.revision ?? 0) - (other.begin?.revision ?? 0));
  const failures = alarms.filter(({ loss }) => isFailureKind(loss.kind));
  const own = failures.find(({ loss }) => !loss.isStart) ?? failures[0] ?? alarms[0];
  if (!own) return undefined;
  const { first, last, loop } = widenToLoop(timeline, own.end ? timeline.alarms : [], own);
  let { end } = last;
  for (const each of alarms) end = end && each.end && (each.end.atMs >= end.atMs ? each.end : end);
  const { loss, begin } = first;
  const losses = alarms.map((each) => (each === own ? loss : each.loss));
  const laterFailure = end ? undefined : own.laterFailure;
  return { isPartial: true, loss, losses, begin, end, isCurrent, loop, laterFailure };
}
