/** The rules for instances that do not serve because a rollout starts or stops them. Such an instance has not failed. */

import { type Sliced, slice } from '../../base/slices.ts';
import type { LocalEvents } from '../../history/local-events.ts';
import type { Instance } from '../../model/machine.ts';

/** An instance that is still not ready after this time has failed. Kubernetes gives a rollout the same time. */
export const startingMs = 600_000;

/** Returns whether the source of an instance reports that it drains, as Kubernetes does for a pod that terminates. */
export function isTerminating({ registration: { reported } }: Instance): boolean {
  return reported?.draining === true && !reported.maintenance;
}

/** Finds the ids of the instances that registered a short time ago, and have never been up. */
export function* findingStarting(service: string, history: LocalEvents, nowMs: number): Sliced<ReadonlySet<string>> {
  const starting = new Set<string>();
  const wereUp = new Set<string>();
  for (const { instance, previous, atMs } of history.ofService(service)) {
    if (slice.isOver()) yield;
    if (atMs <= nowMs - startingMs) break;
    const { id } = instance.registration;
    if (instance.status === 'up' || previous?.status === 'up') wereUp.add(id);
    else if (previous === null && !wereUp.has(id)) starting.add(id);
  }
  return starting;
}
