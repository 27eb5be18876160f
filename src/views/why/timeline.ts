import { type Sliced, slice } from '../../base/slices.ts';
import type { Instance, RegistryEvent } from '../../model/machine.ts';
import { holdersOf } from '../../model/maintenance.ts';
import { statedVersion } from '../../model/nodes/instance-names.ts';
import { isTakenAsUp } from '../../model/traffic.ts';
import { isLoss, isRemoval } from '../../roster/sightings.ts';
import {
  isFailureKind,
  isOnlyStarting,
  isServing,
  isUnknownKind,
  kindOfChange,
  kindOfState,
  type Loss,
  type LossKind,
  mayRestart,
  type Release,
  stopsInDrain,
} from './losses.ts';

/** A change counts as "shortly before" an outage for this long. A release that ran well for longer is no cause. */
export const shortlyMs = 600_000;

/** The known past of one service. */
export interface ServicePast {
  /** Consecutive events of the service, oldest first. */
  readonly events: readonly RegistryEvent[];
  /** The instances that were listed before the first of the events. */
  readonly initial: readonly Instance[];
  /** The number of further instances that were listed then. They have no event here, and count as serving. */
  readonly unseen: number;
}

/** A period in which no instance served. */
export interface Downtime {
  /** The loss of the last instance that served, or a later loss that says more about the cause. */
  loss: Loss;
  /** The loss with which the downtime began. */
  readonly first: Loss;
  /** It is absent if the downtime began before the events that were read. */
  readonly begin: RegistryEvent | undefined;
  end?: RegistryEvent;
  /** The latest failure of an instance that started during the downtime, or that failed again. */
  laterFailure?: Loss | undefined;
}

/** Replays the events of a service, and notes when its instances stopped serving. All lists have the oldest item first. */
export class Timeline {
  readonly losses: Loss[] = [];
  readonly downtimes: Downtime[] = [];
  readonly releases: Release[] = [];
  /** The latest known instance, whose registration names the dependencies even if the service is gone. */
  latest: Instance | undefined;
  /** Returns whether the question is about an instance. */
  readonly includes: (instance: Instance) => boolean;
  events: readonly RegistryEvent[] = [];
  /** The number of instances that serve after the events that were replayed. */
  serving = 0;
  readonly #open = new Map<string, Loss>();
  readonly #last = new Map<string, Loss>();
  /** The removed instances that had stopped normally or had never served. They are missed only until a new instance serves. */
  readonly #withdrawn: Loss[] = [];
  /** The ids of new instances that have not served yet. */
  readonly #starting = new Set<string>();
  /** When each draining instance first stopped during its drain. */
  readonly #stoppedMs = new Map<string, number>();
  readonly #instancesOfVersion = new Map<string, number>();
  /** A release stays suspect while its instances keep failing. */
  readonly #suspects = new Map<string, { readonly release: Release; untilMs: number }>();
  #version: string | undefined;

  constructor(isIncluded: (instance: Instance) => boolean) {
    this.includes = isIncluded;
  }

  *replaying({ events, initial, unseen }: ServicePast): Sliced<this> {
    this.events = events;
    this.serving = unseen;
    for (const instance of initial) {
      if (slice.isOver()) yield;
      if (!this.includes(instance)) continue;
      this.latest = instance;
      this.#version = instance.registration.version;
      this.#count(instance, 1);
      const kind = kindOfState(instance);
      if (kind) this.#begin(kind, instance, undefined);
    }
    const loss = this.losses.at(-1);
    if (loss && this.serving === 0) this.downtimes.push({ loss, first: loss, begin: undefined });
    for (const event of events) {
      if (slice.isOver()) yield;
      this.#apply(event);
    }
    return this;
  }

  lastLossOf(id: string): Loss | undefined {
    return this.#last.get(id);
  }

  isStarting(id: string): boolean {
    return this.#starting.has(id);
  }

  #apply(event: RegistryEvent): void {
    const { instance } = event;
    const before = event.previous && this.includes(event.previous) ? event.previous : null;
    const isIncluded = this.includes(instance);
    if (!before && !isIncluded) return;
    const after = isIncluded && !isRemoval(event) ? instance : null;
    this.latest = instance;
    if (after && after.registration.version !== before?.registration.version) this.#noteVersion(event);
    if (before) this.#count(before, -1);
    if (after) this.#count(after, 1);
    if (!before) this.#starting.add(instance.registration.id);
    const { id } = instance.registration;
    if (!instance.maintenance?.draining) this.#stoppedMs.delete(id);
    else if (stopsInDrain(event) && !this.#stoppedMs.has(id)) this.#stoppedMs.set(id, event.atMs);
    // An instance that moves to another environment has left this one.
    const kind = isIncluded ? kindOfChange(event) : 'stop';
    const loss = kind ? this.#lose(kind, event, isServing(before)) : this.#serve(event);
    // As in the verdict, a repair ends a partial outage when it is ready, although its restart still keeps it drained.
    if (loss?.kind === 'drain' && isTakenAsUp(instance) && this.#starting.has(id) && this.serving > 0)
      this.#endWithdrawn(event);
    if (!after) this.#remove(event);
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
    if (instances) return;
    this.#version = version;
    if (previousVersion === undefined || previousVersion === version || !statedVersion(version)) return;
    const release = { event, previousVersion };
    this.releases.push(release);
    const isRollback = instances === 0 && version.localeCompare(previousVersion, 'en', { numeric: true }) < 0;
    if (isRollback) this.#suspects.delete(version);
    else this.#suspects.set(version, { release, untilMs: event.atMs + shortlyMs });
  }

  #serve(event: RegistryEvent): undefined {
    const { id } = event.instance.registration;
    const isNew = this.#starting.delete(id);
    const own = this.#open.get(id);
    if (own) this.#end(own, event);
    if (isNew) this.#endWithdrawn(event);
  }

  #endWithdrawn(event: RegistryEvent): void {
    for (const loss of this.#withdrawn.splice(0)) if (!loss.end) this.#end(loss, event);
  }

  /** Returns the loss that the event begins, or `undefined` if the event only continues an earlier loss. */
  #lose(kind: LossKind, event: RegistryEvent, hasServed: boolean): Loss | undefined {
    const { instance, previous } = event;
    const open = this.#open.get(instance.registration.id);
    // A new instance that waits for its first check has not failed.
    if (!open) return hasServed || kind !== 'unchecked' ? this.#begin(kind, instance, event) : undefined;
    if (isUnknownKind(kind)) return undefined;
    const isNewProcess = previous === null || previous.registration.version !== instance.registration.version;
    // After a boot, the drain only waits for the checks, so their failure is the cause.
    const failsAfterBoot = isFailureKind(kind) && instance.maintenance?.nodeRun?.hasBooted;
    const isUndrained = open.kind === 'drain' && (!instance.maintenance?.draining || failsAfterBoot);
    const isDrainLeft = kind === 'drain' && isTakenAsUp(instance) && open.kind !== 'drain';
    // An instance that stays silent after a restart may have lost the registry, so the restart remains the cause.
    // Likewise, the deletion of a stale source is not what began the outage.
    const isSequel =
      (open.kind === 'restart' && kind === 'heartbeats') || (open.kind === 'unconfirmed' && kind === 'stop');
    const saysMore = isUnknownKind(open.kind) && !isSequel;
    // The drain of the last instance stays the cause of the downtime. Beside other instances, only the failure matters.
    const failsInDrain = open.kind === 'drain' && isFailureKind(kind) && this.serving > 0;
    if (!isNewProcess && !isUndrained && !isDrainLeft && !saysMore && !failsInDrain && !hasLeft(open)) return undefined;
    this.#end(open, event);
    return this.#begin(kind, instance, event);
  }

  #begin(kind: LossKind, instance: Instance, event: RegistryEvent | undefined): Loss {
    const suspect = this.#suspects.get(instance.registration.version);
    const isSuspect = event && suspect && isFailureKind(kind) && event.atMs <= suspect.untilMs;
    if (isSuspect) suspect.untilMs = event.atMs + shortlyMs;
    const isNew = (kind === 'check' || kind === 'reported') && this.#starting.has(instance.registration.id);
    const stoppedMs = this.#stoppedMs.get(instance.registration.id);
    const restarts = isFailureKind(kind) && this.serving > 0 && stoppedMs !== undefined && mayRestart(instance);
    // After a boot, the checks fail until the services have started.
    const reboots = isFailureKind(kind) && holdersOf(event?.previous?.maintenance).includes('node-restart');
    const isStart = (isNew || restarts || reboots) && !(event && isRemoval(event));
    const loss = { kind, instance, event, release: isSuspect ? suspect.release : undefined, isStart, isNew, stoppedMs };
    this.losses.push(loss);
    this.#last.set(instance.registration.id, loss);
    this.#open.set(instance.registration.id, loss);
    return loss;
  }

  #end(loss: Loss, event: RegistryEvent): void {
    loss.end = event;
    this.#open.delete(loss.instance.registration.id);
  }

  #remove(event: RegistryEvent): void {
    const { instance } = event;
    const loss = this.#open.get(instance.registration.id);
    const isNew = this.#starting.delete(instance.registration.id);
    if (!loss) return;
    if (loss.event !== event) loss.removal = event;
    const isPlanned = !isLoss(event) || loss.kind === 'drain';
    if (this.serving > 0 && isPlanned) this.#end(loss, event);
    else if (isPlanned || isNew) this.#withdrawn.push(loss);
  }

  #noteDowntime(event: RegistryEvent, loss: Loss | undefined): void {
    const last = this.downtimes.at(-1);
    if (!last || last.end) {
      if (loss && this.serving === 0) this.downtimes.push({ loss, first: loss, begin: event });
    } else if (this.serving > 0) this.#endDowntime(last, event);
    else if (loss && explainsBetter(loss, last)) last.loss = loss;
    else if (loss && isFailureKind(loss.kind)) last.laterFailure = loss;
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

/** Returns whether a loss during a downtime is its real cause, such as a replacement that fails after a planned stop. */
function explainsBetter(later: Loss, { loss, begin }: Downtime): boolean {
  if (loss.kind === 'unchecked') return true;
  if (loss.kind === 'restart' || loss.kind === 'unconfirmed') return loss.end === later.event;
  const isSoon = begin !== undefined && (later.event?.atMs ?? 0) - begin.atMs <= shortlyMs;
  return !isFailureKind(loss.kind) && isFailureKind(later.kind) && isSoon;
}
