/**
 * The one table that says which instances get traffic through which interface. The interfaces, `test/server/api/traffic.gate.test.ts` and
 * `docs/failures.md` all follow it. A new interface adds a column to `TrafficRow`, and the compiler then asks for the rest.
 */

import type { CheckState, CheckStatus } from './checks/checks.ts';
import type { InstanceHeader } from './instance-header.ts';
import { isEngineSilent } from './nodes/engine-check.ts';
import type { InstanceRecord, Presumption } from './records.ts';

/** An interface returns the instances with the lowest number that a service has. So 2 is a fallback for 1, and 3 for both. */
export type Choice = number;

export const firstChoice: Choice = 1;

/** The interface does not return the instance, even if the service has no other one. */
export const never: Choice = Number.POSITIVE_INFINITY;

export interface TrafficRow {
  /** The TypeScript client and the Python client, when a program asks for one instance. */
  readonly clients: Choice;
  readonly dns: Choice;
  /** xDS also sends the fallbacks, with a lower priority, so that a client can use them if it cannot reach the others. */
  readonly xds: Choice;
  /** Consul's API lists every instance with a status, and `?passing` returns only those that are `passing`. */
  readonly consul: Exclude<CheckStatus, 'unknown'>;
  /** Prometheus scrapes every instance, because the metrics of a failing instance matter most. */
  readonly prometheus: Choice;
  /** The tools `find_capability` and `wait_for`, and the MCP registry's list of servers. */
  readonly mcp: Choice;
}

export type TrafficInterface = keyof TrafficRow;

/**
 * - `warning`: the instance is `up`, and one of its checks has a warning, or its source reports one.
 *   It also applies while such an instance is presumed after a restart of the cluster.
 * - `presumed`: the instance was `up` until a restart of the cluster made it `unknown`, and its next heartbeat or result is
 *   not overdue yet. The grace of a mass silence and a silent container engine have the same effect.
 * - `unknown`: the instance was observed before, but nothing shows that it still runs.
 * - `unchecked`: the instance is `unknown`, because one of its checks has never had a result.
 * - `unhealthy`: the instance has this status, or is presumed to be unhealthy after a restart of the cluster.
 */
export type HealthState = 'up' | 'warning' | 'presumed' | 'unknown' | 'unchecked' | 'unhealthy';

/** `maintenance` is a drain through Consul's API. Consul never returns an instance in maintenance, not even the last one. */
export type DrainState = 'draining' | 'maintenance';

export type TrafficState = HealthState | DrainState;

export const traffic: Readonly<Record<TrafficState, TrafficRow>> = {
  up: { clients: 1, dns: 1, xds: 1, consul: 'passing', prometheus: 1, mcp: 1 },
  warning: { clients: 1, dns: 1, xds: 1, consul: 'warning', prometheus: 1, mcp: 1 },
  presumed: { clients: 1, dns: 1, xds: 1, consul: 'passing', prometheus: 1, mcp: 1 },
  unknown: { clients: 3, dns: 2, xds: 2, consul: 'warning', prometheus: 1, mcp: never },
  unchecked: { clients: 3, dns: never, xds: never, consul: 'critical', prometheus: 1, mcp: never },
  unhealthy: { clients: 4, dns: never, xds: never, consul: 'critical', prometheus: 1, mcp: never },
  draining: { clients: 2, dns: 3, xds: 3, consul: 'critical', prometheus: 1, mcp: 2 },
  maintenance: { clients: 2, dns: never, xds: never, consul: 'critical', prometheus: 1, mcp: 2 },
};

/** What an instance means for the verdict, the guard of drains and every report. */
export interface Standing {
  readonly serves: boolean;
  /** A warning does not count, because Consul's `?passing` omits the instance. A presumption is too weak to allow a drain. */
  readonly countsTowardsMinimum: boolean;
  /** Only the history shows whether such an instance has failed after it served, or is still starting. */
  readonly hasFailed: boolean;
}

/** These columns of the table belong to no interface. */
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

/** The names of the interfaces in the manual and in messages. */
export const interfaceNames: Readonly<Record<TrafficInterface, string>> = {
  clients: "Manifest's clients",
  dns: 'DNS',
  xds: 'xDS',
  consul: "Consul's API",
  prometheus: 'Prometheus',
  mcp: 'MCP',
};

export const trafficInterfaces = Object.keys(interfaceNames) as readonly TrafficInterface[];

/** The rows of the table that apply to one instance. */
export interface Condition {
  readonly health: HealthState;
  readonly drain: DrainState | null;
}

/** Returns the number of an instance at an interface. An instance that drains and is not up comes after each of these alone. */
export function choiceOf({ health, drain }: Condition, through: TrafficInterface): Choice {
  const byHealth = cellOf(health, through);
  if (drain === null) return byHealth;
  const byDrain = cellOf(drain, through);
  return Math.max(byHealth, byDrain) + (Math.min(byHealth, byDrain) > firstChoice ? 0.5 : 0);
}

function cellOf(state: TrafficState, through: TrafficInterface): Choice {
  if (through !== 'consul') return traffic[state][through];
  return traffic[state].consul === 'passing' ? firstChoice : never;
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
  return { health: presumed ?? status, drain };
}

/** Returns whether an instance or a record is `up`, or keeps the traffic that it had before a restart of the cluster. */
export function isTakenAsUp({ status, presumed }: { status: string; presumed?: Presumption | undefined }): boolean {
  return status === 'up' || (status === 'unknown' && (presumed === 'up' || presumed === 'warning'));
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
  presumed: Presumption | undefined,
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

/** Returns the records of one service that get traffic through an interface, in their given order. */
export function chosenRecords(records: readonly InstanceRecord[], through: TrafficInterface): InstanceRecord[] {
  const choices = records.map((record) => choiceOf(conditionOfRecord(record), through));
  const best = choices.reduce((lowest, choice) => Math.min(lowest, choice), never);
  return best === never ? [] : records.filter((_, position) => choices[position] === best);
}
