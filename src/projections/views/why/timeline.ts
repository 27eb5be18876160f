import semver from 'semver';
import { type Sliced, slice } from '../../../shared/base/slices.ts';
import { isServing, isTakenAsUp } from '../../../shared/replicated/conditions.ts';
import type { Instance, RegistryEvent } from '../../../shared/replicated/machine.ts';
import { statedVersion } from '../../../shared/replicated/nodes/instance-names.ts';
import { isFlapping } from '../../roster/crash-loops.ts';
import { isRemoval } from '../../roster/observations.ts';
import { Replay } from '../../roster/replay.ts';
import type { Roster } from '../../roster/roster.ts';
import { listingOf, type PastListing } from '../past-listing.ts';
import type { Covers } from '../subject.ts';
import {
  changesVersion,
  isFailureKind,
  isOnlyStarting,
  isSwitch,
  isUnknownKind,
  kindOfChange,
  kindOfState,
  type Loss,
  type LossKind,
  type Moment,
} from './losses.ts';
import { type Census, counting, type ServicePast, stepsOf } from './past-rosters.ts';

/** A change counts as "shortly before" an outage for this long. A release that ran well for longer is no cause. */
export const shortlyMs = 600_000;

/** Reading a roster costs as much as it has vacancies. With more than this many, a burst of events is only sampled. */
const manyVacancies = 100;
const burstGapMs = 60_000;

/** A time in which an instance served with one version. An open span lasts to the end of the known past. */
export interface Span {
  instance: Instance;
  readonly fromMs: number;
  untilMs: number;
  isOpen: boolean;
}

/** A period in which no instance served, or in which one vacancy raised an alarm. */
export interface Downtime {
  /** The first loss, or a later loss that says more about the cause. */
  loss: Loss;
  /** The loss with which the downtime began. */
  readonly first: Loss;
  /** It is absent if the downtime began before the events that were read. */
  readonly begin: RegistryEvent | undefined;
  end?: Moment;
  /** The latest failure of an instance that started during the downtime, or that failed again. */
  laterFailure?: Loss | undefined;
}

/** Replays the events of a service, and notes when its instances stopped serving. All lists have the oldest item first. */
export class Timeline {
  readonly losses: Loss[] = [];
  readonly downtimes: Downtime[] = [];
  readonly alarms: Downtime[] = [];
  readonly spans: Span[] = [];
  /** What the rosters said at the time of the question. */
  census: Census = { serving: 0, usual: 0, vacancies: [], alarming: [] };
  /** The crash loops that the rosters have found. The key is the time of the first failure, and the value that of the latest. */
  readonly loops = new Map<number, number>();
  /** The latest known instance, whose registration names the dependencies even if the service is gone. */
  latest: Instance | undefined;
  readonly covers: Covers;
  /** The number of ids that serve after the events that were replayed. */
  serving = 0;
  readonly #open = new Map<string, Loss>();
  readonly #last = new Map<string, Loss>();
  readonly #openAlarms = new Map<string, Downtime>();
  readonly #openSpans = new Map<string, Span>();
  readonly #replay = new Replay();
  readonly #past: ServicePast;
  /** It is absent if some instances are unknown, so that each id counts. */
  #listing: PastListing | undefined;
  readonly #instancesOfVersion = new Map<string, number>();
  /** A release stays suspect while its instances keep failing. */
  readonly #suspects = new Map<string, { readonly release: RegistryEvent; untilMs: number }>();
  #version: string | undefined;

  constructor(past: ServicePast, covers: Covers) {
    this.#past = past;
    this.covers = covers;
  }

  /** Returns whether the question is about an instance. */
  readonly includes = ({ registration }: Instance): boolean => this.covers(registration.metadata.environment);

  *replaying(askedMs: number): Sliced<this> {
    const { service, events, initial, unseen, untilMs } = this.#past;
    yield* this.#replay.beginning(service, initial, events[0]?.atMs ?? untilMs);
    this.serving = unseen;
    this.#listing = unseen > 0 ? undefined : listingOf(initial, initial.length);
    for (const instance of initial) {
      if (slice.isOver()) yield;
      if (!this.includes(instance)) continue;
      this.latest = instance;
      this.#version = instance.registration.version;
      this.#count(instance, 1);
      const kind = kindOfState(instance);
      if (kind) this.#begin(kind, instance, undefined);
      else this.#noteSpan(instance, true, instance.registeredAtMs);
    }
    const loss = this.losses.at(-1);
    if (loss && this.serving === 0) this.downtimes.push({ loss, first: loss, begin: undefined });
    this.census = yield* this.#readingRosters({ atMs: events[0]?.atMs ?? untilMs, revision: 0 });
    yield* this.#following(askedMs);
    return this;
  }

  *#following(askedMs: number): Sliced<void> {
    let [taken, skipped] = [0, 0];
    for (const step of stepsOf(this.#replay, this.#past)) {
      const size = Math.max(this.#open.size, this.#listing?.hasEarlierIds ? this.#listing.size : 0);
      if (slice.isOver(1 + size / manyVacancies)) yield;
      if (step.instance) {
        this.#apply(step);
        taken++;
      }
      const nextMs = this.#past.events[taken]?.atMs ?? Number.POSITIVE_INFINITY;
      const isInBurst = nextMs < step.atMs + burstGapMs && (nextMs <= askedMs || askedMs < step.atMs);
      if (size > manyVacancies && isInBurst && ++skipped < size / 10) continue;
      skipped = 0;
      const census = yield* this.#readingRosters(step);
      if (step.atMs <= askedMs) this.census = census;
    }
  }

  get #rosters(): readonly Roster[] {
    return this.#replay.rosters.of(this.#past.service);
  }

  /** Reads rosters beside the instances that are listed after the events that were replayed. */
  counting(rosters: readonly Roster[], atMs: number, unseen = 0): Sliced<Census> {
    return counting(rosters, { covers: this.covers, serving: this.serving, unseen, listing: this.#listing, atMs });
  }

  *#readingRosters(now: Moment): Sliced<Census> {
    const census = yield* this.counting(this.#rosters, now.atMs, this.#past.unseen);
    for (const { failureSeries } of this.#rosters)
      for (const series of failureSeries)
        if (isFlapping(series) && this.covers(series.environment))
          this.loops.set(series.sinceMs, series.failures.at(-1)?.atMs ?? 0);
    const alarming = new Set(census.alarming.map(({ of }) => of.id));
    for (const [id, alarm] of this.#openAlarms) if (!alarming.has(id) && this.#openAlarms.delete(id)) alarm.end = now;
    for (const [id, loss] of this.#open) {
      if (slice.isOver()) yield;
      if (alarming.has(id)) this.#noteAlarm(id, loss);
      else if (hasLeft(loss) && !this.#rosters.some(({ vacancies, notes }) => vacancies.get(id) ?? notes.get(id)))
        this.#end(loss, now);
    }
    return census;
  }

  #noteAlarm(id: string, loss: Loss): void {
    const alarm = this.#openAlarms.get(id) ?? { loss, first: loss, begin: loss.event };
    if (!this.#openAlarms.has(id)) this.alarms.push(alarm);
    this.#openAlarms.set(id, alarm);
    if (loss !== alarm.loss) prolong(alarm, loss);
  }

  #noteSpan(instance: Instance, serves: boolean, atMs: number): void {
    const { id, version } = instance.registration;
    const open = this.#openSpans.get(id);
    const continues = serves && open?.instance.registration.version === version;
    if (open) Object.assign(open, continues ? { instance } : { untilMs: atMs, isOpen: false });
    if (!serves) this.#openSpans.delete(id);
    if (!serves || continues) return;
    const span = { instance, fromMs: atMs, untilMs: this.#past.untilMs, isOpen: true };
    this.spans.push(span);
    this.#openSpans.set(id, span);
  }

  /** Returns the alarm of an instance's vacancy. The replay can lack it, because it knows only a part of the past. */
  alarmOf(id: string): Downtime | undefined {
    const loss = this.#last.get(id);
    return this.#openAlarms.get(id) ?? (loss && { loss, first: loss, begin: loss.event });
  }

  #apply(event: RegistryEvent): void {
    const { instance } = event;
    this.#listing?.set(instance.registration.id, isRemoval(event) ? null : instance);
    const before = event.previous && this.includes(event.previous) ? event.previous : null;
    const isIncluded = this.includes(instance);
    if (!before && !isIncluded) return;
    const after = isIncluded && !isRemoval(event) ? instance : null;
    this.latest = instance;
    if (before) this.#count(before, -1);
    if (after && after.registration.version !== before?.registration.version) this.#noteVersion(event);
    if (after) this.#count(after, 1);
    // An instance that moves to another environment has left this one.
    const kind = isIncluded ? kindOfChange(event) : 'stop';
    const loss = kind ? this.#lose(kind, event, isServing(before)) : undefined;
    const open = this.#open.get(instance.registration.id);
    if (open && !kind) this.#end(open, event);
    if (open && !after && open.event !== event) open.removal = event;
    this.#noteSpan(instance, !kind, event.atMs);
    this.#noteDowntime(event, loss);
  }

  #count(instance: Instance, change: 1 | -1): void {
    const { version } = instance.registration;
    this.#instancesOfVersion.set(version, (this.#instancesOfVersion.get(version) ?? 0) + change);
    if (isServing(instance)) this.serving += change;
  }

  #noteVersion(event: RegistryEvent): void {
    const { version } = event.instance.registration;
    const previousVersion = this.#version;
    const instances = this.#instancesOfVersion.get(version);
    // A version that has kept running becomes the current one again when its successor is rolled back.
    if (!instances || !this.#instancesOfVersion.get(previousVersion ?? '')) this.#version = version;
    if (instances || previousVersion === undefined || previousVersion === version || !statedVersion(version)) return;
    const isRollback =
      instances === 0 && semver.valid(previousVersion) && semver.parse(version)?.compare(previousVersion) === -1;
    if (isRollback) this.#suspects.delete(version);
    else this.#suspects.set(version, { release: event, untilMs: event.atMs + shortlyMs });
  }

  /** Returns the loss that the event begins, or `undefined` if the event only continues an earlier loss. */
  #lose(kind: LossKind, event: RegistryEvent, hasServed: boolean): Loss | undefined {
    const { instance } = event;
    const open = this.#open.get(instance.registration.id);
    if (!open) {
      const loss = this.#begin(kind, instance, event);
      // A new instance that waits for its first check has not failed.
      return hasServed || kind !== 'unchecked' ? loss : undefined;
    }
    if (isUnknownKind(kind)) return undefined;
    // After a boot, the drain only waits for the checks, so their failure is the cause.
    const failsAfterBoot = isFailureKind(kind) && instance.maintenance?.nodeRun?.hasBooted;
    const isUndrained = open.kind === 'drain' && (!instance.maintenance?.draining || failsAfterBoot);
    const isDrainLeft = kind === 'drain' && isTakenAsUp(instance) && open.kind !== 'drain';
    // An instance that stays silent after a restart may have lost the registry, so the restart remains the cause.
    // Likewise, the deletion of a stale source is not what began the outage.
    const isSequel =
      (open.kind === 'restart' && kind === 'heartbeats') || (open.kind === 'unconfirmed' && kind === 'stop');
    const saysMore = isUnknownKind(open.kind) && !isSequel;
    // The drain of the last instance stays the cause of the downtime, unless the next process fails.
    const failsInDrain = open.kind === 'drain' && isFailureKind(kind) && (this.serving > 0 || isNewProcess(open.event));
    if (!isNewProcess(event) && !isUndrained && !isDrainLeft && !saysMore && !failsInDrain && !hasLeft(open))
      return undefined;
    this.#end(open, event);
    return this.#begin(kind, instance, event);
  }

  #begin(kind: LossKind, instance: Instance, event: RegistryEvent | undefined): Loss {
    const suspect = this.#suspects.get(instance.registration.version);
    const isSuspect = event && suspect && isFailureKind(kind) && event.atMs <= suspect.untilMs;
    if (isSuspect) suspect.untilMs = event.atMs + shortlyMs;
    const { id } = instance.registration;
    const isAwaited = this.#rosters.some((each) => each.isStarting(id) || each.vacancies.get(id)?.kind === 'awaited');
    const isStart = isAwaited && kind !== 'drain' && !(event && isRemoval(event));
    const loss = { kind, instance, event, release: isSuspect ? suspect.release : undefined, isStart };
    this.losses.push(loss);
    this.#last.set(id, loss);
    this.#open.set(id, loss);
    return loss;
  }

  #end(loss: Loss, event: Moment): void {
    loss.end = event;
    this.#open.delete(loss.instance.registration.id);
  }

  #noteDowntime(event: RegistryEvent, loss: Loss | undefined): void {
    const last = this.downtimes.at(-1);
    if (!last || last.end) {
      if (loss && this.serving === 0) this.downtimes.push({ loss, first: loss, begin: event });
    } else if (this.serving > 0) this.#endDowntime(last, event);
    else if (loss) prolong(last, loss);
  }

  /** When a new instance becomes ready, it turns out that the instances of its version were only starting. */
  #endDowntime(downtime: Downtime, event: RegistryEvent): void {
    const wasStarting = (loss: Loss | undefined) =>
      loss?.instance.registration.version === event.instance.registration.version && isOnlyStarting(loss, event.atMs);
    downtime.end = event;
    if (wasStarting(downtime.laterFailure)) downtime.laterFailure = undefined;
    if (wasStarting(downtime.loss)) downtime.loss = downtime.first;
    if (wasStarting(downtime.loss)) this.downtimes.pop();
  }
}

/** Returns whether the instance of a loss has been removed. */
export function hasLeft({ removal, event }: Loss): boolean {
  return removal !== undefined || (event !== undefined && isRemoval(event));
}

function isNewProcess(event: RegistryEvent | undefined): boolean {
  return event !== undefined && (event.previous === null || changesVersion(event));
}

function prolong(downtime: Downtime, loss: Loss): void {
  if (explainsBetter(loss, downtime)) downtime.loss = loss;
  else if (isFailureKind(loss.kind)) downtime.laterFailure = loss;
}

/** Returns whether a loss during a downtime is its real cause, such as a replacement that fails after a planned stop. */
function explainsBetter(later: Loss, { loss, begin }: Downtime): boolean {
  if (loss.kind === 'unchecked' || (later.release && isSwitch(loss))) return true;
  if (loss.kind === 'restart' || loss.kind === 'unconfirmed') return loss.end === later.event;
  const isSoon = begin !== undefined && (later.event?.atMs ?? 0) - begin.atMs <= shortlyMs;
  return !isFailureKind(loss.kind) && isFailureKind(later.kind) && isSoon;
}
