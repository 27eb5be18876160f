/** The rules for instances that do not serve because a rollout starts or stops them. Such an instance has not failed. */

import { type Sliced, slice } from '../../base/slices.ts';
import type { LocalEvents } from '../../history/local-events.ts';
import { minUpOf } from '../../model/drains/guard.ts';
import type { Instance, RegistryEvent } from '../../model/machine.ts';
import { silentSince } from '../../model/nodes/nodes.ts';
import { standingOf } from '../../model/traffic.ts';
import type { ListedService } from '../../registry/catalog/listed-service.ts';

/** An instance that is still not ready after this time has failed. Kubernetes gives a rollout the same time. */
export const startingMs = 600_000;

/** Returns whether the source of an instance reports that it drains, as Kubernetes does for a pod that terminates. */
export function isTerminating({ registration: { reported } }: Instance): boolean {
  return reported?.draining === true && !reported.maintenance;
}

/** Returns whether an instance drains, and the agent of its node is silent, as it is during a planned reboot. */
export function isRebooting(instance: Instance): boolean {
  return !!instance.maintenance?.draining && silentSince(instance) !== undefined;
}

/** Returns whether an instance may be stopped for `startingMs`, because it drains under a minimum, or its node reboots. */
export function mayRestart(instance: Instance): boolean {
  return (
    (instance.maintenance?.draining === true && !!minUpOf(instance.registration.metadata)) || isRebooting(instance)
  );
}

/** Returns whether an instance became unhealthy during its drain, or returned unhealthy to the drain of its restart. */
export function stopsInDrain({ instance, previous }: RegistryEvent): boolean {
  const stops = standingOf(instance).hasFailed && !(previous && standingOf(previous).hasFailed);
  return stops && !!instance.maintenance?.draining && (previous === null || !!previous.maintenance?.draining);
}

/**
 * Finds the instances that are unhealthy during a planned restart, each with its first stop during the drain. Their time
 * counts from that stop, so that a release that keeps crashing gets no further time.
 */
export function* findingRestarting(
  service: ListedService,
  history: LocalEvents,
): Sliced<ReadonlyMap<string, RegistryEvent>> {
  const restarting = new Map<string, RegistryEvent>();
  /** The instances of which the search has yet to reach the start of the drain. */
  const open = new Set<string>();
  for (const { instance } of service.entries()) {
    if (slice.isOver()) yield;
    const hasRoom = service.counts.up > 0 || isRebooting(instance);
    if (hasRoom && mayRestart(instance) && standingOf(instance).hasFailed) open.add(instance.registration.id);
  }
  for (const event of history.ofService(service.name)) {
    if (open.size === 0) break;
    if (slice.isOver()) yield;
    const { id } = event.instance.registration;
    if (!open.has(id)) continue;
    if (!event.instance.maintenance?.draining) open.delete(id);
    else if (stopsInDrain(event)) restarting.set(id, event);
  }
  return restarting;
}
