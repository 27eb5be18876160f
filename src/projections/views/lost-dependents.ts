import { type Sliced, slice } from '../../shared/base/slices.ts';
import type { ReadonlyCatalog } from '../../state/registry/catalog/catalog.ts';
import type { LocalEvents } from '../history/local-events.ts';
import type { ReadonlyRosters } from '../roster/rosters.ts';
import { removalOf } from './service-past.ts';
import { beyondPreviews } from './verdict/needs.ts';

/** Maps a service name to the services that depended on it until their own last instance crashed or expired. */
export type LostDependents = ReadonlyMap<string, ReadonlySet<string>>;

/**
 * Finds the dependencies of services whose last instance has crashed or expired. A service often fails because a
 * dependency has failed, but its list of dependencies leaves the catalog with its last instance. The overview needs that
 * list to point to the service that failed first.
 */
export function* findingLostDependents(
  catalog: ReadonlyCatalog,
  rosters: ReadonlyRosters,
  history: LocalEvents,
): Sliced<LostDependents> {
  const lost = new Map<string, Set<string>>();
  for (const dependent of rosters.notableServices()) {
    if (slice.isOver()) yield;
    if (beyondPreviews(catalog.service(dependent))) continue;
    const [last] = rosters.of(dependent).flatMap((roster) => (roster.last && removalOf(roster.last, history)) ?? []);
    if (!last) continue;
    for (const name of last.instance.registration.metadata.dependencies ?? []) {
      if (slice.isOver()) yield;
      if (name !== dependent) lost.set(name, (lost.get(name) ?? new Set<string>()).add(dependent));
    }
  }
  return lost;
}
