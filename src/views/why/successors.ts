/** Applies the verdict's rule for replacements to any period of the history, so that `--at` agrees with the verdict of that time. */

import { type Sliced, slice, sorting } from '../../base/slices.ts';
import type { RegistryEvent } from '../../model/machine.ts';
import { weighingFailedStarts } from '../verdict/change.ts';
import { isLoss, wasRetired } from '../verdict/endings.ts';
import { findingLives } from '../verdict/lives.ts';
import { findingNotReplaced } from '../verdict/replacements.ts';

/**
 * Maps the removal of each replaced instance, or its failure if it is still listed, to the change with which its
 * successor became ready.
 * @param events the events of one service, oldest first
 * @param hasFailed returns whether a listed instance is a failure after the last of the events
 */
export function* findingSuccessors(
  events: readonly RegistryEvent[],
  hasFailed: (id: string) => boolean,
): Sliced<ReadonlyMap<RegistryEvent, RegistryEvent>> {
  const expired: RegistryEvent[] = [];
  const changes: RegistryEvent[] = [];
  for (const { start, ready, failure, end } of yield* findingLives(events.toReversed())) {
    if (slice.isOver()) yield;
    if (start && !ready) continue;
    if (start && ready) changes.push({ ...ready, type: 'registered', previous: null });
    // The removal of an instance that was drained and stopped only tidies up, so the stop is what needs a successor.
    if (end && failure && !isLoss(end) && wasRetired(failure) && end.instance.status === 'unhealthy') {
      expired.push(failure);
      continue;
    }
    if (end) changes.push(end);
    if (end && isLoss(end)) expired.push(end);
    else if (!end && failure && hasFailed(failure.instance.registration.id)) expired.push(failure);
  }
  const startsAndStops = yield* sorting(changes, (one, other) => one.revision - other.revision);
  const successors = new Map<RegistryEvent, RegistryEvent>();
  yield* findingNotReplaced({ expired, startsAndStops }, undefined, successors);
  return successors;
}

/**
 * Returns the crashes and expiries of instances that were never ready, and had taken the place of no other instance.
 * @param events the events of one service, oldest first
 */
export function* findingExtras(events: readonly RegistryEvent[]): Sliced<ReadonlySet<RegistryEvent>> {
  const latestFirst = events.toReversed();
  const ends = new Set<RegistryEvent>();
  for (const { start, ready, end } of yield* findingLives(latestFirst)) {
    if (slice.isOver()) yield;
    if (start && !ready && end && isLoss(end)) ends.add(end);
  }
  const weighed = yield* weighingFailedStarts(latestFirst, ends);
  return new Set(weighed.filter(({ wasExtra }) => wasExtra).map(({ end }) => end));
}
