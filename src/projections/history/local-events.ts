/**
 * The history also has the changes of copies from other regions, because watches and searches can ask for them. The
 * views describe only this region, so they get the history as `LocalEvents`, which has no way to a copy's event.
 */

import { servesInState } from '../../shared/replicated/conditions.ts';
import type { RegistryEvent } from '../../shared/replicated/machine.ts';
import { eventHeaderOf } from '../../state/registry/catalog/packed-events.ts';
import { isRemoval } from '../roster/observations.ts';

export function isLocalEvent(event: RegistryEvent): boolean {
  return eventHeaderOf(event).instance.registration.datacenter === undefined;
}

/** A `calm` event registers or updates a local instance that serves, so it neither begins nor ends a failure. */
export type EventClass = 'copy' | 'calm' | 'notable';

export function classOf(event: RegistryEvent): EventClass {
  if (!isLocalEvent(event)) return 'copy';
  const isCalm = event.type !== 'status' && !isRemoval(event) && servesInState(eventHeaderOf(event).instance);
  return isCalm ? 'calm' : 'notable';
}

/** The events in memory, without those of copies. */
export interface LocalEvents {
  /** The history knows everything that happened after this revision. */
  readonly startRevision: number;
  /** The time of `startRevision`, by the leader's wall clock. */
  readonly startMs: number;
  readonly lastRevision: number;
  /** Yields the events of one service, latest first. It stops at events that were dropped during the iteration. */
  ofService(name: string): Iterable<RegistryEvent>;
  /** Yields the revisions of the events of `ofService` that came after a revision. It reads no event. */
  revisionsOf(name: string, after?: number): Iterable<number>;
  /**
   * Returns the event of a revision, or `null` if that revision changed a copy.
   * @throws RangeError if the history does not have the revision
   */
  localAt(revision: number): RegistryEvent | null;
  /** Returns `undefined` if the history does not have the revision. This is much faster than reading the event. */
  classAt(revision: number): EventClass | undefined;
  /** @throws RangeError if the history does not have the revision */
  timeOf(revision: number): number;
}
