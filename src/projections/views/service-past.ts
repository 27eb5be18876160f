/** Reads the recent past of a service from the events in memory. */

import { atMost } from '../../shared/base/lazy-list.ts';
import { type Sliced, slice } from '../../shared/base/slices.ts';
import type { Problem } from '../../shared/model/overview.ts';
import { isServing, isTakenAsUp } from '../../shared/replicated/conditions.ts';
import { isPreview } from '../../shared/replicated/environment-names.ts';
import type { InstanceHeader } from '../../shared/replicated/instance-header.ts';
import type { RegistryEvent } from '../../shared/replicated/machine.ts';
import { eventHeaderOf } from '../../state/registry/catalog/packed-events.ts';
import { instanceOf } from '../../state/registry/catalog/packed-registration.ts';
import { formatTimestamp } from '../../state/registry/catalog/views.ts';
import type { LocalEvents } from '../history/local-events.ts';
import { unhealthySince } from '../roster/failures.ts';
import { type InstanceObservation, isRemoval } from '../roster/observations.ts';
import { isLost } from '../roster/roster.ts';
import type { PastListing } from './past-listing.ts';
import type { Covers } from './subject.ts';

const upHistoryMs = 1_800_000;
const maxUpChanges = 60;

/** `lastEventOf` cannot pause, so it gives up after this many events of other environments. */
const maxSkippedEvents = 1_000;

/** Returns the crash or the expiry of an instance with its whole record, if the history still has that event in memory. */
export function removalOf(seen: InstanceObservation, history: LocalEvents): RegistryEvent | null {
  const isKnown = seen.revision > history.startRevision && seen.revision <= history.lastRevision;
  return isLost(seen) && isKnown ? history.localAt(seen.revision) : null;
}

/** Returns the latest event of the covered instances of a service, among the events that are in memory. */
export function lastEventOf(service: string, history: LocalEvents, covers: Covers): RegistryEvent | undefined {
  for (const event of atMost(history.ofService(service), maxSkippedEvents))
    if (covers(eventHeaderOf(event).instance.registration.metadata.environment)) return event;
  return undefined;
}

/**
 * Reconstructs how many instances served over the last 30 minutes.
 * @param up the number of covered ids that served at `now.revision`; later events are ignored
 * @param listing has the instances of that revision, and is taken back in time. Without it, each id counts.
 */
export function* findingUpHistory(
  service: string,
  history: LocalEvents,
  now: { readonly revision: number; readonly wallMs: number },
  up: number,
  covers: Covers,
  listing?: PastListing,
): Sliced<Problem['up_history']> {
  const beginMs = Math.max(now.wallMs - upHistoryMs, history.startMs);
  const changes: { readonly atMs: number; readonly up: number }[] = [];
  let ids = up;
  let upThen = ids - (listing?.countRepeats(covers) ?? 0);
  for (const event of history.ofService(service)) {
    if (slice.isOver()) yield;
    if (event.revision > now.revision) continue;
    if (event.atMs <= beginMs || changes.length > maxUpChanges) break;
    const { instance, previous } = eventHeaderOf(event);
    listing?.set(instance.registration.id, previous);
    ids -= upChangeOf(event, covers);
    const upBefore = ids - (listing?.countRepeats(covers) ?? 0);
    if (upBefore !== upThen && changes.at(-1)?.atMs !== event.atMs) changes.push({ atMs: event.atMs, up: upThen });
    upThen = upBefore;
  }
  if (changes.length <= maxUpChanges) changes.push({ atMs: beginMs, up: upThen });
  return changes.reverse().map((change) => ({ at: formatTimestamp(change.atMs), up: change.up }));
}

/** Returns by how much an event has changed the number of the covered ids that serve. */
export function upChangeOf(event: RegistryEvent, covers: Covers): number {
  const { instance, previous } = eventHeaderOf(event);
  const serves = (each: InstanceHeader | null): boolean =>
    !!each && isServing(each) && covers(each.registration.metadata.environment);
  return Number(!isRemoval(event) && serves(instance)) - Number(serves(previous));
}

/**
 * Whether an event belongs to the past of the instances in an environment. An instance can move between other environments,
 * but a preview that uses the same id or address is always another process.
 */
export function isInPastOf(environment: string | undefined, event: RegistryEvent): boolean {
  const other = eventHeaderOf(event).instance.registration.metadata.environment;
  return other === environment || !(isPreview(environment) || isPreview(other));
}

/**
 * Finds since when instances have been failing across restarts of the registry. A restart erases the results of all
 * checks, so the state of a check that fails again shows only the time after the restart. The instance of a source
 * stores no such time at all.
 * @returns the times by lease id, for the instances that have not been up since
 */
export function* findingFailuresBeforeRestart(service: string, history: LocalEvents): Sliced<Map<number, number>> {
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
