import { type Sliced, slice } from '../../shared/base/slices.ts';
import { isTakenAsUp } from '../../shared/replicated/conditions.ts';
import { eventHeaderOf } from '../../state/registry/catalog/packed-events.ts';
import { instanceOf } from '../../state/registry/catalog/packed-registration.ts';
import type { LocalEvents } from '../history/local-events.ts';
import { unhealthySince } from '../roster/failures.ts';

/**
 * Finds since when instances have been failing across restarts of the registry. A restart erases the results of all
 * checks, so the state of a check that fails again shows only the time after the restart. The instance of a source
 * stores no such time at all.
 * @returns the times by lease id, for the instances that have not been up since
 */
export function* findingFailuresBeforeRestart(
  service: string,
  history: LocalEvents,
): Sliced<ReadonlyMap<number, number>> {
  const sinceMs = new Map<number, number>();
  const recovered = new Set<number>();
  for (const event of history.ofService(service)) {
    const { instance, previous, atMs } = eventHeaderOf(event);
    if (slice.isOver()) yield;
    const hasFailed = !isTakenAsUp(instance) && (previous === null || isTakenAsUp(previous));
    if (instance.registration.source && hasFailed && !sinceMs.has(instance.leaseId))
      sinceMs.set(instance.leaseId, atMs);
    if (!instance.checks || recovered.has(instance.leaseId)) continue;
    if ((previous && isTakenAsUp(previous)) || isTakenAsUp(instance)) recovered.add(instance.leaseId);
    else if (previous?.status === 'unhealthy' && instance.status === 'unknown') {
      sinceMs.set(instance.leaseId, unhealthySince(instanceOf(previous)));
    }
  }
  return sinceMs;
}
