import { type Check, type CheckResult, type CheckState, isProbed } from '../../shared/replicated/checks/checks.ts';
import { conditionOf } from '../../shared/replicated/conditions.ts';
import type { InstanceHeader, RegistrationHeader } from '../../shared/replicated/instance-header.ts';
import type { Instance, Stamp } from '../../shared/replicated/machine.ts';
import type { Registration } from '../../shared/replicated/records.ts';

/** The time at which the state of a check changes, and the revision that this change gets. */
export interface CheckMoment extends Stamp {
  readonly revision: number;
}

export const noResult: CheckResult = { status: 'unknown', output: '' };
export const heartbeatArrived: CheckResult = { status: 'passing', output: '' };
/** Only the logs of earlier releases, whose leaders presumed silent instances to be up, lead to this result. */
export const heartbeatsExcused: CheckResult = { status: 'unknown', output: 'TTL expired during a mass silence' };
const lockLost: CheckResult = { status: 'unknown', output: 'The node has lost a lock since the last result' };

export function isExcused({ status, output }: CheckResult): boolean {
  return status === heartbeatsExcused.status && output === heartbeatsExcused.output;
}

/** Returns the position of the registration's `ttl` check, which heartbeats keep passing, or -1 if it has none. */
export function positionOfTtl({ checks = [] }: RegistrationHeader): number {
  return checks.findIndex(({ type }) => type === 'ttl');
}

/** Whether a registration that changes nothing makes the `ttl` check pass. For Consul's clients, it does not. */
export function countsAsHeartbeat({ compat }: Registration): boolean {
  return !compat;
}

/** Returns the state of a check after a new result. If nothing changes, it returns `before` itself. */
export function withResult(
  before: CheckState | undefined,
  { status, output }: CheckResult,
  now: CheckMoment,
): CheckState {
  if (before?.status !== status)
    return { status, output, sinceMs: now.wallMs, sinceLeaseMs: now.leaseMs, revision: now.revision };
  return before.output === output ? before : { ...before, output, revision: now.revision };
}

/**
 * Returns the initial check states of a new registration. A check that the instance already had keeps its result. The
 * `ttl` check of a native registration always passes, because the registration counts as a heartbeat.
 * @param marksFailures whether a new check of an instance that did not work is marked as never checked, as in `withoutResults`
 */
export function firstStates(
  { checks, compat }: Registration,
  before: Instance | undefined,
  now: CheckMoment,
  marksFailures: boolean,
): CheckState[] | undefined {
  const staysOut = marksFailures && before && ['unhealthy', 'unchecked'].includes(conditionOf(before).health);
  const sinceMs = staysOut ? Math.min(before.registeredAtMs, now.wallMs) : now.wallMs;
  return checks?.map((check, position) => {
    const given = compat?.consul.checks[position]?.status;
    if (!given && !isProbed(check)) return withResult(undefined, heartbeatArrived, now);
    const earlier = before?.checks?.[before.registration.checks?.findIndex((each) => isSame(each, check)) ?? -1];
    if (earlier) return registeredAgain(earlier, now);
    if (given) return withResult(undefined, { status: given, output: '' }, now);
    return { ...withResult(undefined, noResult, now), sinceMs };
  });
}

/**
 * Sets each check to `unknown` after a restart of the cluster, because its result is too old to trust. An `unknown`
 * instance can get traffic, unless it has never been checked. With `marksFailures`, a check that was critical is
 * therefore marked as never checked, by dating its `unknown` state back to the registration.
 * @param keepsOutputs whether a check that had failed keeps its output, so that the reports can still name the cause
 */
export function withoutResults(
  { checks = [], registeredAtMs }: InstanceHeader,
  now: CheckMoment,
  marksFailures: boolean,
  keepsOutputs: boolean,
): CheckState[] {
  return checks.map((state) => {
    const keepsOutput = keepsOutputs && (state.status === 'critical' || state.status === 'unknown');
    const unknown = withResult(state, keepsOutput ? { ...noResult, output: state.output } : noResult, now);
    return marksFailures && state.status === 'critical' ? { ...unknown, sinceMs: registeredAtMs } : unknown;
  });
}

/**
 * Marks each check without a result as never checked, as in `withoutResults`. Otherwise Consul's API would show only a
 * warning, and proxies such as Traefik use an instance with a warning. A critical result would end other sessions.
 */
export function afterLostLock({ checks = [], registeredAtMs }: InstanceHeader, now: CheckMoment): CheckState[] {
  return checks.map((state) => {
    if (state.status !== 'unknown') return state;
    return { ...(isExcused(state) ? state : withResult(state, lockLost, now)), sinceMs: registeredAtMs };
  });
}

/** Restarts the time for which a check has been failing, so that a restarted process is not removed too early. */
export function registeredAgain(state: CheckState, { leaseMs }: Pick<Stamp, 'leaseMs'>): CheckState {
  return { ...state, sinceLeaseMs: leaseMs };
}

function isSame(one: Check, other: Check): boolean {
  return one.id === other.id && one.type === other.type && one.target === other.target;
}

/**
 * Returns the time on the lease clock from which this check causes the removal of its instance. The time is infinite
 * unless the check is critical. The countdown starts over when the instance registers again or the whole cluster
 * restarts.
 */
export function removalByCheck({ registration, checks, leaseRenewedAtMs }: InstanceHeader, position: number): number {
  const [check, state] = [registration.checks?.[position], checks?.[position]];
  if (!check || state?.status !== 'critical') return Number.POSITIVE_INFINITY;
  const ownMs = state.sinceLeaseMs + (check.remove_after ?? Number.POSITIVE_INFINITY) * 1_000;
  if (registration.permanent) return ownMs;
  // Heartbeats postpone the removal, because a process that still sends them would just register again.
  const aliveMs = Math.max(leaseRenewedAtMs, isProbed(check) ? state.sinceLeaseMs : 0);
  return Math.min(ownMs, aliveMs + registration.ttl.remove_after * 1_000);
}
