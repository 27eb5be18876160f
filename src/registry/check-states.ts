import { type Check, type CheckResult, type CheckState, isProbed } from '../model/checks/checks.ts';
import type { Instance, Stamp } from '../model/machine.ts';
import type { Registration } from '../model/records.ts';

/** When a check changes, and the revision that the change gets. */
export interface Moment extends Stamp {
  readonly revision: number;
}

export const noResult: CheckResult = { status: 'unknown', output: '' };
export const heartbeatArrived: CheckResult = { status: 'passing', output: '' };
export const heartbeatsMissing: CheckResult = { status: 'critical', output: 'TTL expired' };

/** Of the check that heartbeats pass; -1 without one. */
export function positionOfTtl({ checks = [] }: Registration): number {
  return checks.findIndex((check) => !isProbed(check));
}

/** The same object if nothing changes. */
export function withResult(before: CheckState | undefined, { status, output }: CheckResult, now: Moment): CheckState {
  if (before?.status !== status)
    return { status, output, sinceMs: now.wallMs, sinceLeaseMs: now.leaseMs, revision: now.revision };
  return before.output === output ? before : { ...before, output, revision: now.revision };
}

/** The checks of a new registration. Those that the instance had before keep their result. */
export function firstStates(
  { checks, compat }: Registration,
  before: Instance | undefined,
  now: Moment,
): CheckState[] | undefined {
  return checks?.map((check, position) => {
    const given = compat?.consul.checks[position]?.status;
    if (!given && !isProbed(check)) return withResult(undefined, heartbeatArrived, now);
    const earlier = before?.checks?.[before.registration.checks?.findIndex((each) => isSame(each, check)) ?? -1];
    return earlier
      ? registeredAgain(earlier, now)
      : withResult(undefined, given ? { status: given, output: '' } : noResult, now);
  });
}

/** A process that has started again gets the whole time until its removal. */
export function registeredAgain(state: CheckState, { leaseMs }: Pick<Stamp, 'leaseMs'>): CheckState {
  return { ...state, sinceLeaseMs: leaseMs };
}

function isSame(one: Check, other: Check): boolean {
  return one.id === other.id && one.type === other.type && one.target === other.target;
}

/** On the lease clock: from when on this check removes its instance. Infinite unless it is critical. */
export function removalByCheck({ registration, checks, leaseRenewedAtMs }: Instance, position: number): number {
  const [check, state] = [registration.checks?.[position], checks?.[position]];
  if (!check || state?.status !== 'critical') return Number.POSITIVE_INFINITY;
  const ownMs = state.sinceLeaseMs + (check.remove_after ?? Number.POSITIVE_INFINITY) * 1_000;
  if (registration.permanent) return ownMs;
  // A process that sends heartbeats would only register again.
  const aliveMs = Math.max(leaseRenewedAtMs, isProbed(check) ? state.sinceLeaseMs : 0);
  return Math.min(ownMs, aliveMs + registration.ttl.remove_after * 1_000);
}
