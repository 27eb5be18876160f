/**
 * A program such as Patroni marks its instance as the primary while it holds a lock. Once its node has lost that lock, a
 * presumption would give the instance traffic beside its successor. The registry cannot tell which service a lock is for,
 * so the doubt applies to each instance of the node, unless callers have no other instance of that service.
 */

import type { Sliced } from '../../shared/base/slices.ts';
import { isProbed } from '../../shared/replicated/checks/checks.ts';
import { isServing, isTakenAsUp } from '../../shared/replicated/conditions.ts';
import type { InstanceHeader } from '../../shared/replicated/instance-header.ts';
import { unpackRegistration } from '../../shared/replicated/instance-header.ts';
import { electionOf } from '../../shared/replicated/locks/election-groups.ts';
import { isNodeInstance } from '../../shared/replicated/nodes/nodes.ts';
import type { Registration } from '../../shared/replicated/records.ts';
import type { ReadonlyCatalog } from './catalog/catalog.ts';
import { sliceInstances } from './instance-changes.ts';
import { type LostLocks, sessionNodesOf } from './locks/lost-locks.ts';

/**
 * Returns the lease ids of the instances that must not be presumed up.
 * @param isColdStart whether the instances that are still `up` are about to be presumed
 */
export function* findingFormerPrimaries(
  catalog: ReadonlyCatalog,
  lostLocks: LostLocks,
  leaseMs: number,
  isColdStart: boolean,
): Sliced<ReadonlySet<number>> {
  if (lostLocks.size === 0) return new Set();
  const isDoubted = (instance: InstanceHeader): boolean => {
    const { presumed, leaderToken } = instance;
    if (!(presumed || isColdStart) || !isTakenAsUp(instance)) return false;
    const registration = unpackRegistration(instance.registration);
    // A leader still holds its own election, the locks of a source's instances are in another system, and nobody calls a node.
    if (leaderToken !== undefined || registration.source || isNodeInstance(registration)) return false;
    const fromMs = leaseMs - unobservedMs(registration);
    return sessionNodesOf(registration).some((node) => lostLocks.isLostSince(node, instance, fromMs));
  };
  const services = new Set<string>();
  let count = 0;
  // Only an unknown instance has a presumption, so on an ordinary day the expiry of a session needs no search.
  for (const instance of isColdStart ? catalog.headers() : catalog.possiblyUnknown()) {
    const { name } = instance.registration;
    if (!services.has(name) && isDoubted(instance)) services.add(name);
    if (++count % sliceInstances === 0) yield;
  }
  const doubted: InstanceHeader[] = [];
  const served = new Set<string>();
  for (const instance of catalog.byService([...services])) {
    if (isDoubted(instance)) doubted.push(instance);
    else if (isServing(instance)) served.add(groupOf(instance));
    if (++count % sliceInstances === 0) yield;
  }
  return new Set(doubted.filter((instance) => served.has(groupOf(instance))).map(({ leaseId }) => leaseId));
}

function groupOf({ registration: { name, metadata } }: InstanceHeader): string {
  return `${name} ${electionOf(metadata.environment)}`;
}

/** A passing probe is not in the log, but an instance that is still up this long after a loss was observed since. */
function unobservedMs({ ttl, checks = [] }: Registration): number {
  const ofProbes = checks
    .filter(isProbed)
    .map(({ interval, timeout, failures_before_critical }) => (interval + timeout) * (failures_before_critical || 1));
  return Math.max(ttl.unhealthy_after, ...ofProbes) * 1_000;
}
