/**
 * Finds the service that a mistyped name means. The names are sorted, so neighbours share the work on their common
 * beginning, and a binary search skips all names with a beginning that is too far off.
 */

import { longStep, type Sliced, slice } from '../../../shared/base/slices.ts';
import { lowerBound } from '../../../shared/replicated/collections/sorted-keys.ts';
import { distancesAfter, firstDistances } from '../../../shared/replicated/validation/nearest-name.ts';
import type { ReadonlyCatalog } from '../../../state/registry/catalog/catalog.ts';

/** One search compares at most this many names, which matters only if few of them begin alike. */
const maxComparedNames = 20_000;

/** It sorts after every character of a name. */
const lastCharacter = '\uffff';

type Names = Pick<ReadonlyCatalog, 'names'>;

/** Returns the nearest name of a service, or `null` if none is close. */
export function* findingSimilar(catalog: Names, name: string): Sliced<string | null> {
  // Two swapped letters have a distance of 2.
  const maxDistance = Math.max(name.length > 3 ? 2 : 1, Math.floor(name.length / 3));
  // Most mistakes are small, and a small distance skips far more names.
  for (const distance of new Set([1, Math.min(2, maxDistance), maxDistance])) {
    const found = yield* findingWithin(catalog, name, distance);
    if (found !== null) return found;
  }
  return null;
}

function* findingWithin(catalog: Names, name: string, maxDistance: number): Sliced<string | null> {
  let best: string | null = null;
  let [allowed, compared, from] = [maxDistance, '', ''];
  /** The distances for each beginning of `compared`. */
  const rows = [firstDistances(name)];
  for (let left = maxComparedNames; left > 0; left--) {
    if (slice.isOver(longStep / 4)) yield;
    // The names can change during a pause, so the position is a name and not an index.
    const candidate = catalog.names[lowerBound(catalog.names, from)];
    if (candidate === undefined) break;
    while (!candidate.startsWith(compared)) compared = compared.slice(0, -1);
    rows.length = compared.length + 1;
    let row = rows.at(-1) ?? [];
    while (compared !== candidate && Math.min(...row) <= allowed) {
      row = distancesAfter(row, candidate.charAt(compared.length), name);
      rows.push(row);
      compared = candidate.slice(0, compared.length + 1);
    }
    const distance = row.at(-1) ?? 0;
    if (distance <= allowed) [best, allowed] = [candidate, distance - 1];
    from = compared + (Math.min(...row) > allowed ? lastCharacter : '\0');
  }
  return best;
}
