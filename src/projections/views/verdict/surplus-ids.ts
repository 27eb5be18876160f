import { environmentOf } from '../../../shared/model/drains/guard.ts';
import { findRepeatedProcesses } from '../../../shared/model/drains/processes.ts';
import { standingOf } from '../../../shared/model/traffic.ts';
import type { ListedService } from '../../../state/registry/catalog/listed-service.ts';
import type { Row } from '../../../state/registry/catalog/rows.ts';
import { append } from './calls.ts';

const none: ReadonlySet<string> = new Set();

/** Each change of a service raises its revision, except for a removal, which lowers its size. */
const cache = new WeakMap<ListedService, { revision: number; size: number; ids: ReadonlySet<string> }>();

/** Returns the ids that the guard of drains does not count, because another id stands for the same process. */
export function findSurplusIds(service: ListedService | undefined): ReadonlySet<string> {
  if (!service?.declaresMinimum || ![...service.profiles()].some(({ permanent }) => permanent)) return none;
  const { revision, size } = service;
  const known = cache.get(service);
  if (known?.revision === revision && known.size === size) return known.ids;
  const byEnvironment = new Map<string, Row[]>();
  for (const row of service.headers()) append(byEnvironment, environmentOf(row), row);
  const ids = new Set<string>();
  for (const process of [...byEnvironment.values()].flatMap((rows) => findRepeatedProcesses(rows))) {
    const counted = process.find((row) => standingOf(row).countsTowardsMinimum) ?? process[0];
    for (const row of process) if (row !== counted) ids.add(row.registration.id);
  }
  cache.set(service, { revision, size, ids });
  return ids;
}
