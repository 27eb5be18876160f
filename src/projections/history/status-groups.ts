import type { StatusGroupEvent } from '../../shared/model/queries/grouped-watch.ts';
import { shownPresumption } from '../../shared/replicated/conditions.ts';
import type { InstanceHeader } from '../../shared/replicated/instance-header.ts';
import type { InstanceFilter } from '../../shared/replicated/queries/catalog-queries.ts';
import { eventHeaderOf } from '../../state/registry/catalog/packed-events.ts';
import type { NextEvents } from './history.ts';
import { isStatusOnly, matchesHeader } from './watching.ts';

/** This keeps a group far below the size that clients accept for an event, even with the longest ids. */
const maxChanges = 500;

/**
 * Combines the events of a watch from the place `first` on, for as long as they give instances of one service the same
 * status. A group skips no event of its watch, so the watch can resume at the revision of the group.
 * @returns `null` if fewer than two events can be combined
 */
export function statusGroupAt(next: NextEvents, first: number, filter: InstanceFilter): StatusGroupEvent | null {
  const opening = groupableAt(next, first, filter);
  if (!opening) return null;
  const { status, presumed } = opening;
  const { name } = opening.registration;
  const ids: string[] = [];
  const last_heartbeats_ms: number[] = [];
  let instance: typeof opening | null = opening;
  while (instance?.registration.name === name && instance.status === status && instance.presumed === presumed) {
    ids.push(instance.registration.id);
    last_heartbeats_ms.push(instance.lastHeartbeatMs);
    instance = ids.length < maxChanges ? groupableAt(next, first + ids.length, filter) : null;
  }
  if (ids.length < 2) return null;
  const revisions = next.revisions.slice(first, first + ids.length);
  const shown = shownPresumption(opening);
  const group = { name, status, ...(shown && { presumed: shown }), ids, revisions, last_heartbeats_ms };
  return { type: 'statuses', revision: revisions.at(-1) ?? 0, group };
}

/** Returns the instance after an event, if a `StatusGroup` can say all that the watcher does not know of it. */
function groupableAt({ revisions, eventOf }: NextEvents, at: number, filter: InstanceFilter): InstanceHeader | null {
  const revision = revisions[at];
  const event = revision === undefined ? undefined : eventOf(revision);
  if (event?.type !== 'status') return null;
  const { instance, previous } = eventHeaderOf(event);
  if (!previous || !isStatusOnly(instance, previous) || instance.registration.datacenter !== undefined) return null;
  // The event concerns the watch, so only a condition on the status can exclude one of the two versions.
  return filter.status === undefined || (matchesHeader(instance, filter) && matchesHeader(previous, filter))
    ? instance
    : null;
}
