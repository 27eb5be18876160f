/** Recognises a process that has restarted with a new id, while its earlier id has not failed yet. */

import { longStep, type Sliced, slice, sorting } from '../../base/slices.ts';
import { needsHeartbeats } from '../../model/checks/checks.ts';
import { siteOf } from '../../model/drains/addresses.ts';
import type { Instance } from '../../model/machine.ts';
import { standingOf } from '../../model/traffic.ts';

/**
 * Returns the ids that registered at the address of a listed instance which has been silent since. They add no capacity.
 * An address at which two instances have run at the same time, as behind a load balancer, shows no restart.
 * @param failed the failed instances, listed or removed
 */
export function* findingRestartsInPlace(
  listed: Iterable<{ readonly instance: Instance }>,
  failed: readonly { readonly instance: Instance }[],
): Sliced<ReadonlySet<string>> {
  const lives = new Map<number, { readonly instance: Instance; readonly hasFailed: boolean }>();
  for (const list of [failed, listed]) {
    for (const { instance } of list) {
      if (slice.isOver()) yield;
      if (needsHeartbeats(instance.registration))
        lives.set(instance.leaseId, { instance, hasFailed: list === failed || standingOf(instance).hasFailed });
    }
  }
  const oldestFirst = yield* sorting(
    [...lives.values()],
    (one, other) => one.instance.leaseId - other.instance.leaseId,
  );
  const latest = new Map<string, (typeof oldestFirst)[number]>();
  const shared = new Set<string>();
  const restarted = new Set<string>();
  for (const life of oldestFirst) {
    if (slice.isOver(longStep)) yield;
    const { registration, registeredAtMs } = life.instance;
    const site = siteOf(registration);
    if (site === undefined || shared.has(site)) continue;
    const earlier = latest.get(site);
    latest.set(site, life);
    if (!earlier) continue;
    if (earlier.instance.lastHeartbeatMs >= registeredAtMs) shared.add(site);
    else if (!earlier.hasFailed) restarted.add(registration.id);
  }
  return restarted;
}
