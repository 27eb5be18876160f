/**
 * Classifies an instance by its health and its drain, and says whether it serves and counts towards a minimum. The
 * state machine refuses drains by these rules. `model/traffic.ts` says what each interface does with each state.
 */

import type { CheckState } from './checks/checks.ts';
import type { InstanceHeader } from './instance-header.ts';
import { isEngineSilent } from './nodes/engine-check.ts';
import type { InstanceRecord, Presumption, StoredPresumption } from './records.ts';

/**
 * - `warning`: the instance is `up`, and one of its checks has a warning, or its source reports one.
 *   It also applies while such an instance is presumed after a restart of the cluster.
 * - `presumed`: the instance was `up` until a restart of the cluster made it `unknown`, and its next heartbeat or result is
 *   not overdue yet. A silent container engine has the same effect.
 * - `unknown`: the instance was observed before, but nothing shows that it still runs.
 * - `unchecked`: the instance is `unknown`, because one of its checks has never had a result.
 * - `unhealthy`: the instance has this status, or is presumed to be unhealthy after a restart of the cluster.
 */
export type HealthState = 'up' | 'warning' | 'presumed' | 'unknown' | 'unchecked' | 'unhealthy';

/** `maintenance` is a drain through Consul's API. Consul never returns an instance in maintenance, not even the last one. */
export type DrainState = 'draining' | 'maintenance';

export type TrafficState = HealthState | DrainState;

/** What an instance means for the verdict, the guard of drains and every report. */
export interface Standing {
  readonly serves: boolean;
  /** A warning does not count, because Consul's `?passing` omits the instance. A presumption is too weak to allow a drain. */
  readonly countsTowardsMinimum: boolean;
  /** Only the history shows whether such an instance has failed after it served, or is still starting. */
  readonly hasFailed: boolean;
}

const standings: Readonly<Record<TrafficState, Standing>> = {
  up: { serves: true, countsTowardsMinimum: true, hasFailed: false },
  warning: { serves: true, countsTowardsMinimum: false, hasFailed: false },
  presumed: { serves: true, countsTowardsMinimum: false, hasFailed: false },
  unknown: { serves: false, countsTowardsMinimum: false, hasFailed: false },
  unchecked: { serves: false, countsTowardsMinimum: false, hasFailed: false },
  unhealthy: { serves: false, countsTowardsMinimum: false, hasFailed: true },
  draining: { serves: false, countsTowardsMinimum: false, hasFailed: false },
  maintenance: { serves: false, countsTowardsMinimum: false, hasFailed: false },
};

/** Classifies an instance or its record. A drain does not hide a failure. */
export function standingOf(instance: InstanceHeader | InstanceRecord): Standing {
  const { health, drain } = conditionOfAny(instance);
  return standings[drain && !standings[health].hasFailed ? drain : health];
}

export function conditionOfAny(instance: InstanceHeader | InstanceRecord): Condition {
  return 'registration' in instance ? conditionOf(instance) : conditionOfRecord(instance);
}

/** The states that apply to one instance. */
export interface Condition {
  readonly health: HealthState;
  readonly drain: DrainState | null;
}

export function conditionOf(instance: InstanceHeader): Condition {
  const { status, presumed, checks, maintenance } = instance;
  const drain = !maintenance?.draining ? null : isInMaintenance(instance) ? 'maintenance' : 'draining';
  if (isTakenAsUp(instance)) {
    const hasWarning = checks ? checks.some(isWarning) : instance.registration.reported?.warning;
    return { health: runningState(presumed, hasWarning, checks), drain };
  }
  if (status === 'unknown' && !presumed && checks?.some((check) => isUnchecked(check, instance)))
    return { health: 'unchecked', drain };
  return { health: shownPresumption(instance) ?? status, drain };
}

export function shownPresumption({ presumed }: Pick<InstanceHeader, 'presumed'>): Presumption | undefined {
  return presumed === 'grace' ? 'up' : presumed;
}

/** Returns whether an instance or a record is `up`, or keeps the traffic that it had before a restart of the cluster. */
export function isTakenAsUp({
  status,
  presumed,
}: {
  status: string;
  presumed?: StoredPresumption | undefined;
}): boolean {
  return status === 'up' || (status === 'unknown' && presumed !== undefined && presumed !== 'unhealthy');
}

/** Returns whether an instance is taken as up and does not drain. */
export function isServing(instance: InstanceHeader | InstanceRecord | null | undefined): boolean {
  return !!instance && standingOf(instance).serves;
}

/** Works like `isServing`. It needs no registration, because a warning does not decide whether an instance serves. */
export function servesInState(state: Pick<InstanceHeader, 'status' | 'presumed' | 'maintenance'>): boolean {
  return isTakenAsUp(state) && !state.maintenance?.draining;
}

type CheckResult = Pick<CheckState, 'status' | 'output'>;

function runningState(
  presumed: StoredPresumption | undefined,
  hasWarning: boolean | undefined,
  checks: readonly CheckResult[] | undefined,
): HealthState {
  if (hasWarning || presumed === 'warning') return 'warning';
  return presumed || checks?.some(isEngineSilent) ? 'presumed' : 'up';
}

/** Returns whether an instance drains because of Consul's maintenance mode. Only such a drain has a `reason`. */
export function isInMaintenance({ maintenance }: InstanceHeader): boolean {
  return maintenance?.reason !== undefined;
}

function isWarning(check: CheckResult): boolean {
  return check.status === 'warning' && !isEngineSilent(check);
}

/** Returns whether a check has never had a result, or none since it was critical before a restart of the cluster. */
export function isUnchecked({ status, sinceMs }: CheckState, { registeredAtMs, presumed }: InstanceHeader): boolean {
  // The times alone would mislead if the wall clock has gone back during a restart of the cluster.
  return status === 'unknown' && (presumed === undefined || presumed === 'unhealthy') && sinceMs <= registeredAtMs;
}

/** Returns the same as `conditionOf` does for the instance, so that clients and members choose alike. */
export function conditionOfRecord(record: InstanceRecord): Condition {
  const { status, presumed, draining, maintenance, warning, checks, registered_at } = record;
  const drain = !draining ? null : maintenance ? 'maintenance' : 'draining';
  if (isTakenAsUp(record)) return { health: runningState(presumed, warning || checks?.some(isWarning), checks), drain };
  const isNew = checks?.some((check) => check.status === 'unknown' && check.since <= registered_at);
  if (status === 'unknown' && presumed === undefined && isNew) return { health: 'unchecked', drain };
  return { health: status === 'unknown' && presumed !== 'unhealthy' ? status : 'unhealthy', drain };
}
