/** Asks the verdict's rules whether new instances that were not ready left a service partly down at an earlier time. */

import { type Sliced, slice } from '../../base/slices.ts';
import type { RegistryEvent } from '../../model/machine.ts';
import { noFailures } from '../service-past.ts';
import { measuring } from '../verdict/capacity.ts';
import { servingChangeOf } from '../verdict/change.ts';
import { stateOf } from '../verdict/states.ts';
import { emptyTally } from '../verdict/tally.ts';
import type { Loss } from './losses.ts';
import type { Timeline } from './timeline.ts';

const none: ReadonlySet<never> = new Set();
const noOtherEvidence = {
  isUnserved: false,
  isBelowMinimum: false,
  hasOverdueRestart: false,
  fallsBack: false,
  flapping: none,
  abroad: undefined,
  isNeeded: false,
};

/** Returns the losses of the new instances that were not ready at a time, or nothing if the service could spare them. */
export function* findingStalled(timeline: Timeline, atMs: number): Sliced<readonly Loss[]> {
  const losses: Loss[] = [];
  const neverReady = new Map<string, RegistryEvent>();
  for (const loss of timeline.losses) {
    if (slice.isOver()) yield;
    const { isNew, instance, event, end, removal = end } = loss;
    if (!isNew || !event || event.atMs > atMs || (removal && removal.atMs <= atMs)) continue;
    losses.push(loss);
    neverReady.set(instance.registration.id, event);
  }
  if (losses.length === 0) return [];
  const tally = { ...emptyTally(), serving: timeline.serving, unhealthy: [...neverReady.keys()] };
  const earlier: RegistryEvent[] = [];
  for (const event of timeline.events.toReversed()) {
    if (slice.isOver()) yield;
    if (event.atMs > atMs) tally.serving -= servingChangeOf(event, timeline.includes);
    else earlier.push(event);
  }
  const capacity = yield* measuring(tally, timeline.includes, {
    failures: { ...noFailures, neverReady },
    restarting: new Map(),
    isRebooting: () => false,
    events: () => earlier,
    nowMs: atMs,
  });
  return stateOf({ ...noOtherEvidence, tally, capacity }).state === 'degraded' ? losses : [];
}
