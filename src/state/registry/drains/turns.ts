/** Decides whether a drain gets its turn. It adds the rules that need a clock to those of `shared/replicated/drains/guard.ts`. */

import {
  countOf,
  environmentOf,
  isGuarded,
  type Shortfall,
  type SpelledHeader,
  shortfallOf,
} from '../../../shared/replicated/drains/guard.ts';
import { findRepeatedProcesses } from '../../../shared/replicated/drains/processes.ts';
import { type StoredRun, shortFailureMs } from '../../../shared/replicated/drains/runs.ts';
import { shortFailureOf } from '../../../shared/replicated/drains/short-failures.ts';
import type { Capabilities } from '../../../shared/replicated/feature-levels.ts';
import type { InstanceHeader } from '../../../shared/replicated/instance-header.ts';
import { unpackRegistration } from '../../../shared/replicated/instance-header.ts';
import type { Stamp } from '../../../shared/replicated/machine.ts';
import type { DrainGuard } from '../../../shared/replicated/records.ts';
import { formatTimestamp } from '../catalog/views.ts';
import { omitLabels, unitAt } from '../legacy/older-drains.ts';
import { hasLapsed, needsNewTurn, needsNoTurn } from './runs.ts';

export type Now = Stamp & { readonly has: Capabilities };

/** @param listed all instances of one service */
export function shortfallFor(
  guard: DrainGuard,
  listed: readonly SpelledHeader[],
  ids: readonly string[],
  now: Now,
): Shortfall | null {
  const { min_up, restart } = guard;
  const named = new Set(ids);
  const instances = withoutLapsedTurns(listed, named, guard, now);
  // Only a restart stops the process. Other drains spare its newer ids, so those still count.
  const unit = !restart && unitAt(now) === 'processes' ? 'ids' : unitAt(now);
  const shortfall = shortfallOf(instances, ids, min_up, unit, now.has);
  if (!now.has.restartRuns) return omitLabels(shortfall);
  if (shortfall || !restart) return shortfall;
  const own = instances.filter((each) => named.has(each.registration.id));
  // All instances of one environment and spelling get the same count, so it is not repeated for each worker.
  const spared = new Set<string>();
  for (const instance of withLongestFailures(own, now)) {
    const need = `${environmentOf(instance)} ${instance.consul_name}`;
    const failedMs = failedMsOf(instance, now);
    if (instance.maintenance?.draining || isGuarded(instance) || failedMs >= shortFailureMs || spared.has(need))
      continue;
    const count = countOf(unpackRegistration(instance.registration), instances, ids, min_up, unitAt(now), now.has);
    const refusal = shortFailureOf(instance.registration.id, failedMs, count, now.wallMs);
    if (refusal) return refusal;
    spared.add(need);
  }
  return null;
}

/** Keeps one id of each process: the one that has failed for longest. In a crash loop, the newest id has always just failed. */
function withLongestFailures(instances: readonly SpelledHeader[], now: Now): SpelledHeader[] {
  const surplus = (unitAt(now) === 'processes' ? findRepeatedProcesses(instances) : []).flatMap((process) =>
    process.toSorted((one, other) => failedMsOf(other, now) - failedMsOf(one, now)).slice(1),
  );
  const omitted = new Set(surplus);
  return instances.filter((each) => !omitted.has(each));
}

/**
 * Returns the instances as if other runs had not drained those with `ids`. If the request takes nothing more out of
 * traffic, it also ignores the drains of silent runs elsewhere. Otherwise the runs that take over would wait for each other.
 */
function withoutLapsedTurns(
  listed: readonly SpelledHeader[],
  ids: ReadonlySet<string>,
  guard: DrainGuard,
  now: Stamp,
): readonly SpelledHeader[] {
  const isOwn = ({ registration }: InstanceHeader): boolean => ids.has(registration.id);
  const stayDrained = listed
    .filter(isOwn)
    .every(({ maintenance }) => needsNoTurn(maintenance, guard) || hasLapsed(maintenance, guard, now));
  return listed.map((each) =>
    (isOwn(each) ? needsNewTurn(each.maintenance, guard) : stayDrained && hasLapsed(each.maintenance, guard, now))
      ? { ...each, maintenance: undefined }
      : each,
  );
}

/** Returns the refusal for an instance whose drain another run holds. */
export function heldBy(
  rival: StoredRun,
  subject: Parameters<typeof countOf>[0],
  instances: readonly InstanceHeader[],
  now: Now,
): Shortfall {
  const running = { id: subject.id, since: formatTimestamp(rival.startedAtMs) };
  const count = countOf(subject, instances, [subject.id], 0, unitAt(now), now.has);
  return { ...count, impossible: false, running, retry_in: secondsOf(rival.aliveUntilMs - now.leaseMs) };
}

/** Returns for how long an instance has been unhealthy, or has waited for its first results. */
function failedMsOf({ registration, checks, leaseRenewedAtMs }: InstanceHeader, { wallMs, leaseMs }: Stamp): number {
  // A source does not report since when an instance has failed, and a repair must stay possible.
  if (registration.source) return Number.POSITIVE_INFINITY;
  if (!checks) return Math.max(0, leaseMs - leaseRenewedAtMs - registration.ttl.unhealthy_after * 1_000);
  const times = checks.map(({ status, sinceMs, sinceLeaseMs }) => {
    // Each registration of a crash loop resets `sinceLeaseMs`, but not `sinceMs`.
    if (status === 'critical') return Math.max(wallMs - sinceMs, leaseMs - sinceLeaseMs);
    return status === 'unknown' ? leaseMs - sinceLeaseMs : 0;
  });
  return Math.max(0, ...times);
}

function secondsOf(ms: number): number {
  return Math.max(1, Math.ceil(ms / 1_000));
}
