import { collecting, mapped } from '../../../shared/base/lazy-list.ts';
import type { Sliced } from '../../../shared/base/slices.ts';
import { filtering, finding, slice } from '../../../shared/base/slices.ts';
import { isWithin, type Placed, reachOf } from '../../../shared/model/selector/reach.ts';
import { isLoss } from '../../../shared/replicated/causes/recorded-reasons.ts';
import { isPreview } from '../../../shared/replicated/environment-names.ts';
import type { InstanceHeader } from '../../../shared/replicated/instance-header.ts';
import type { RegistryEvent } from '../../../shared/replicated/machine.ts';
import { assumedEnvironment, type Environment } from '../../../shared/replicated/records.ts';
import type { Roster } from '../../roster/roster.ts';
import { claimsFor, placeOf, type ReachFacts } from '../reach.ts';
import type { Covers } from '../subject.ts';
import { covering } from '../subject.ts';
import { inReportOrder } from '../verdict/needs.ts';
import {
  earliestMsOf,
  environmentOf,
  isFailureKind,
  isOnlyStarting,
  isUnknownKind,
  type Loss,
  type Moment,
  probedMsOf,
} from './losses.ts';
import type { ServicePast } from './past-rosters.ts';
import { type Downtime, hasLeft, shortlyMs, Timeline } from './timeline.ts';

/** People give times in whole seconds, so an outage that began within the given second counts. */
const roundingMs = 999;

/** Each environment takes a replay of the history, so a question that names none examines only this many. */
const maxExamined = 20;

/** A period in which a service had no serving instance, or had lost some of its instances. */
export interface Outage {
  readonly isPartial: boolean;

  /** The loss that explains the outage best. */
  readonly loss: Loss;
  /** The losses of all instances that did not serve when the outage began, oldest first. */
  readonly losses: readonly Loss[];
  /** It is absent if the outage began before the events that were read. */
  readonly begin: RegistryEvent | undefined;
  readonly end: Moment | undefined;
  /** True if the outage lasted at the time that was asked for. */
  readonly isCurrent: boolean;
  /** The number of failures in a crash loop, and the latest of them with the event that began its outage. */
  readonly loop?:
    | { readonly failures: number; readonly latest: Loss; readonly latestBegin: Outage['begin'] }
    | undefined;
  readonly laterFailure?: Loss | undefined;
  readonly timeline: Timeline;
}

export interface OutageQuery {
  /** A question without a time is about the current or latest outage. */
  readonly atMs: number | undefined;
  readonly nowMs: number;
  readonly environment: Environment | undefined;
  /** Selects the instances of the verdict that the question is about. Without it, they are those that a caller has reached. */
  readonly covers?: Covers | undefined;
  /** If true, a question without an environment is about the instances that a caller without an environment reaches. */
  readonly isForDependent?: boolean | undefined;
  /** The present rosters of the service. Only a question about the present has them. */
  readonly rosters?: readonly Roster[] | undefined;
}

export interface FoundOutage {
  /** The environment of the question, or else the one that the history has selected. */
  readonly environment: Environment | undefined;
  readonly outage: Outage | undefined;
  readonly timeline: Timeline;
}

/** Finds the outage that a question is about. If it names no environment, the first one with such an outage is selected. */
export function* findingOutage(facts: ReachFacts, past: ServicePast, question: OutageQuery): Sliced<FoundOutage> {
  const instances = yield* collecting([past.initial, mapped(past.events, ({ instance }) => instance)]);
  const places = yield* findingPlaces(facts, instances);
  const { environment, isForDependent, atMs, nowMs, rosters } = question;
  function* findingAmong(covers: Covers, selected: Environment | undefined): Sliced<FoundOutage> {
    const timeline = yield* new Timeline(past, covers).replaying((atMs ?? nowMs) + roundingMs);
    if (rosters) timeline.census = yield* timeline.counting(rosters, nowMs);
    const found = yield* atMs === undefined ? findingLatest(timeline) : findingAt(timeline, atMs, isForDependent);
    return { environment: selected, timeline, outage: found && { ...found, timeline } };
  }
  if (question.covers) return yield* findingAmong(question.covers, environment);
  if (environment || isForDependent) {
    const claims = environment ? [] : claimsFor(facts, past.service, environment);
    const reach = reachOf(environment ?? 'plain', [...places.values()], claims);
    const placeOfOwn = (own: Environment | undefined): Placed =>
      places.get(own) ?? { environment: own, sharedWith: undefined, claimsProduction: false };
    return yield* findingAmong((own) => isWithin(reach, placeOfOwn(own)), environment);
  }
  const all = inReportOrder(new Set(Array.from(places.keys(), (each) => each ?? assumedEnvironment)));
  // A preview counts only if the service has run nowhere else.
  const [first = assumedEnvironment, ...others] = all.every(isPreview) ? all : all.filter((each) => !isPreview(each));
  const ofFirst = yield* findingAmong(covering(first), first);
  for (const each of ofFirst.outage ? [] : others.slice(0, maxExamined)) {
    const found = yield* findingAmong(covering(each), each);
    if (found.outage) return found;
  }
  return ofFirst;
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

type Found = Omit<Outage, 'timeline'>;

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
  const later = alarms.filter(({ begin, end }) => end && (begin?.revision ?? 0) > (real?.end?.revision ?? -1));
  // The instances that repair an outage lack while they start, which must not take the place of that outage.
  const failures = later.filter(({ loss }) => loss.removal || !isOnlyStarting(loss, Number.POSITIVE_INFINITY));
  const ended = real || failures.length > 0 ? failures : later;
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
  return {
    first,
    last,
    loop: first === last ? undefined : { failures: all.length, latest: last.loss, latestBegin: last.begin },
  };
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
      loss.removal?.type === 'deregistered' && !isLoss(loss.removal) && loss.removal.revision < revision;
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
