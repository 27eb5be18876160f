/** Finds the instances that got another version under the same id, and have failed their checks since. */

import { type Sliced, slice } from '../../base/slices.ts';
import type { RegistryEvent } from '../../model/machine.ts';
import { isTakenAsUp } from '../../model/traffic.ts';
import { failedNodeOf, lastFailedCheckOf } from '../../roster/failures.ts';

/** A check keeps its result through a change of the version. This close to the change, a result can be about either process. */
export const switchingMs = 30_000;

export function changesVersion({ instance, previous }: RegistryEvent): boolean {
  return previous !== null && previous.registration.version !== instance.registration.version;
}

/**
 * Returns the changes of version after which the instances have not become ready, with the latest first.
 * @param ids the ids of instances that do not serve now
 * @param events the events of their service, with the latest first
 */
export function* findingUnreadyVersions(
  ids: Iterable<string>,
  events: Iterable<RegistryEvent>,
): Sliced<readonly RegistryEvent[]> {
  const open = new Set(ids);
  const failedAtMs = new Map<string, number>();
  const changes: RegistryEvent[] = [];
  for (const event of events) {
    if (open.size === 0) break;
    if (slice.isOver()) yield;
    const { instance, previous, atMs } = event;
    const { id } = instance.registration;
    if (!open.has(id)) continue;
    const isUp = isTakenAsUp(instance);
    if (lastFailedCheckOf(instance) && failedNodeOf(instance) === undefined) failedAtMs.set(id, atMs);
    const failedMs = failedAtMs.get(id);
    if (!previous || failedMs === undefined || (isUp && (!isTakenAsUp(previous) || failedMs - atMs > switchingMs))) {
      open.delete(id);
    } else if (changesVersion(event)) {
      changes.push(event);
      open.delete(id);
    }
  }
  return changes;
}
