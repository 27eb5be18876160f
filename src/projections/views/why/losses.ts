import { graceMs } from '../../../shared/model/grace.ts';
import { isLoss, readReason } from '../../../shared/replicated/causes/recorded-reasons.ts';
import { isServing, standingOf } from '../../../shared/replicated/conditions.ts';
import type { InstanceHeader } from '../../../shared/replicated/instance-header.ts';
import type { Instance, RegistryEvent } from '../../../shared/replicated/machine.ts';
import { failingCheckOf } from '../../roster/failures.ts';
import { fateAfter, isRemoval } from '../../roster/observations.ts';

/**
 * Why an instance does not serve. Besides the kinds that are also causes:
 *
 * - `stop`: it was deregistered, and nothing indicates a crash.
 * - `restart`: a restart of the registry made its status `unknown`, and the instance did not keep its traffic.
 * - `unchecked`: one of its checks has no result.
 * - `reported`: its source reported it as unhealthy.
 * - `unconfirmed`: its source was not renewed, or reported its status as unknown.
 */
export type LossKind =
  'crash' | 'check' | 'heartbeats' | 'drain' | 'stop' | 'restart' | 'unchecked' | 'reported' | 'unconfirmed';

/** A period in which one instance did not serve. */
export interface Loss {
  readonly kind: LossKind;
  readonly instance: Instance;
  /** The change that began the loss. It is absent if the loss began before the events that were read. */
  readonly event: RegistryEvent | undefined;
  /** The first registration of the instance's version, if that replaced another version and the instance failed soon. */
  readonly release?: RegistryEvent | undefined;
  /** True if the roster still waited for the instance, which was new, or in a restart. */
  readonly isStart?: boolean;
  /** `restart` or `reboot` if the departed instance should have returned from one. */
  readonly awaited?: string | undefined;
  /** The removal of the instance, if it came later than `event`. */
  removal?: RegistryEvent;
  /** When the instance served again, the roster forgot it, or another loss took over. */
  end?: Moment;
}

/** An event of the service, or a time at which its roster changed without one. */
export type Moment =
  RegistryEvent | { readonly atMs: number; readonly revision: number; readonly instance?: undefined };

export const nameOf = ({ instance }: Loss): string => instance.registration.name;

export const idOf = ({ registration }: InstanceHeader): string => registration.id;

export const environmentOf = ({ registration }: InstanceHeader) => registration.metadata.environment;

/** Returns whether the instance itself failed, as opposed to an act of an operator or a problem of the registry. */
export function isFailureKind(kind: LossKind | null): boolean {
  return kind === 'crash' || kind === 'check' || kind === 'heartbeats' || kind === 'reported';
}

/** Returns whether the registry only lacks knowledge about the instance, which may well be running. */
export function isUnknownKind(kind: LossKind): boolean {
  return kind === 'restart' || kind === 'unchecked' || kind === 'unconfirmed';
}

/** Returns whether the registry made this change because the holder of the instance's source had stopped renewing it. */
export function isSourceExpiry({ type, instance, reason }: RegistryEvent): boolean {
  const { source } = instance.registration;
  return source !== undefined && (type === 'expired' || readReason(reason)?.kind === 'source-not-renewed');
}

/** Returns why a listed instance does not serve, or `null` if it serves. */
export function kindOfState(instance: Instance): LossKind | null {
  return kindOfChange({ type: 'updated', revision: instance.revision, atMs: 0, instance, previous: instance });
}

/** Refines the fate that the roster gives an instance after an event. The result is `null` if the instance serves. */
export function kindOfChange(event: RegistryEvent): LossKind | null {
  const { instance } = event;
  if (!isRemoval(event) && isServing(instance)) return null;
  const fate = fateAfter(event);
  if (fate === 'crashed' || fate === 'stopped') return fate === 'crashed' ? 'crash' : 'stop';
  if (isSourceExpiry(event)) return 'unconfirmed';
  if (fate === 'drained') return 'drain';
  if (fate === 'expired' || standingOf(instance).hasFailed)
    return instance.registration.source ? 'reported' : failingCheckOf(instance) ? 'check' : 'heartbeats';
  return instance.maintenance?.draining ? 'drain' : kindOfUnknown(event);
}

function kindOfUnknown({ type, instance: { registration, checks }, actor }: RegistryEvent): LossKind {
  // A status that the source has reported has the source as its actor.
  if (registration.source) return type === 'status' && !actor ? 'restart' : 'unconfirmed';
  // Only a restart erases the results of all checks. A member that cannot probe a check says why in the output.
  const isErased = type === 'status' && checks?.every(({ status, output }) => status === 'unknown' && output === '');
  return checks && !isErased ? 'unchecked' : 'restart';
}

/** Returns whether a new instance was only not ready yet, up to a time. Such an instance has not failed. */
export function isOnlyStarting({ isStart, event, removal, end }: Loss, atMs: number): boolean {
  if (!isStart || (removal && isLoss(removal))) return false;
  return Math.min(atMs, (removal ?? end)?.atMs ?? atMs) - (event?.atMs ?? 0) < graceMs;
}

/** Returns the earliest time at which the loss can have begun. Missing heartbeats are noticed much later. */
export function earliestMsOf({ kind, instance, event }: Loss): number {
  if (kind === 'heartbeats') return instance.lastHeartbeatMs;
  return event?.atMs ?? failingCheckOf(instance)?.sinceMs ?? Number.NEGATIVE_INFINITY;
}

/** Returns the time by which the loss had certainly begun. */
export function latestMsOf(loss: Loss): number {
  if (loss.kind !== 'heartbeats') return earliestMsOf(loss);
  const dueMs = loss.instance.lastHeartbeatMs + loss.instance.registration.ttl.heartbeat_interval * 1_000;
  return Math.min(dueMs, loss.event?.atMs ?? dueMs);
}

/** Returns whether the first loss began before the second, as far as the recorded times can show. */
export function cameFirst(one: Loss, other: Loss): boolean {
  const otherMs = one.kind === 'heartbeats' ? earliestMsOf(other) : latestMsOf(other);
  return (earliestMsOf(one) - otherMs || (one.event?.revision ?? 0) - (other.event?.revision ?? 0)) < 0;
}

/** A member or a host agent notices a failure only at a later probe. So the instance can have failed as early as this. */
export function probedMsOf(loss: Loss): number {
  const check = loss.kind === 'check' ? failingCheckOf(loss.instance) : undefined;
  const hasProbes = check !== undefined && check.type !== 'ttl';
  const seconds = hasProbes ? check.interval * (check.failures_before_critical ?? 1) + check.timeout : 0;
  return earliestMsOf(loss) - seconds * 1_000;
}

/**
 * Returns whether an event only carries on a drain that had begun before it, as when a check passes again or the next
 * process of a restart registers. The actor and the time of such an event are not those of the drain.
 */
export function continuesDrain({ instance, previous, atMs }: RegistryEvent): boolean {
  return previous ? !!previous.maintenance?.draining : (instance.maintenance?.drainedAtMs ?? atMs) < atMs;
}

export function changesVersion({ instance, previous }: RegistryEvent): boolean {
  return previous !== null && previous.registration.version !== instance.registration.version;
}

/** A check keeps its result through a change of the version. This close to the change, a result can be about either process. */
export const switchingMs = 30_000;

/** Returns whether a check failed only because the old process had stopped to make way for another version. */
export function isSwitch({ kind, event, end }: Loss): boolean {
  return kind === 'check' && !!event && !!end?.instance && changesVersion(end) && end.atMs - event.atMs <= switchingMs;
}

/** Returns whether an instance has failed while it was meant to serve. */
export function isUnplanned(loss: Loss): boolean {
  return isFailureKind(loss.kind) && !loss.isStart && !loss.instance.maintenance?.draining && !isSwitch(loss);
}
