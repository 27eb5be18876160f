/** The rules for instances that do not serve because a rollout starts or stops them. Such an instance has not failed. */

import { type Sliced, slice } from '../../base/slices.ts';
import type { LocalEvents } from '../../history/local-events.ts';
import { minUpOf } from '../../model/drains/guard.ts';
import type { Instance } from '../../model/machine.ts';
import type { ListedService } from '../../registry/catalog/listed-service.ts';

/** An instance that is still not ready after this time has failed. Kubernetes gives a rollout the same time. */
export const startingMs = 600_000;

/** Returns whether the source of an instance reports that it drains, as Kubernetes does for a pod that terminates. */
export function isTerminating({ registration: { reported } }: Instance): boolean {
  return reported?.draining === true && !reported.maintenance;
}

/** Returns whether an instance drains under a minimum. The guard has made room for it, so it may stop for `startingMs`. */
export function mayRestart(instance: Instance | null | undefined): boolean {
  return instance?.maintenance?.draining === true && !!minUpOf(instance.registration.metadata);
}

/**
 * Finds the ids of the instances that a safe restart has stopped a short time ago, and of the instances that registered a
 * short time ago and have never been up. For a new instance, a failed check of Manifest's own is a recorded failure,
 * so it is excused only in a rollout, while the service has several versions.
 */
export function* findingStarting(
  service: ListedService,
  history: LocalEvents,
  nowMs: number,
): Sliced<ReadonlySet<string>> {
  const starting = new Set<string>();
  const isRollout = service.summary().versions.length > 1;
  const wereUp = new Set<string>();
  for (const { instance, previous, atMs } of history.ofService(service.name)) {
    if (slice.isOver()) yield;
    if (atMs <= nowMs - startingMs) break;
    const { id, source } = instance.registration;
    const stops = instance.status === 'unhealthy' && previous?.status !== 'unhealthy' && mayRestart(previous);
    if (stops && service.counts.up > 0 && mayRestart(service.find(id)?.instance)) starting.add(id);
    if (instance.status === 'up' || previous?.status === 'up') wereUp.add(id);
    else if (previous === null && !wereUp.has(id) && (source !== undefined || isRollout)) starting.add(id);
  }
  return starting;
}
