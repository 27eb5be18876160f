import { findRepeatedProcesses, findStandIns, maxGroupedIds } from '../../../shared/replicated/drains/processes.ts';
import type { InstanceHeader } from '../../../shared/replicated/instance-header.ts';
import type { ListedService } from '../../../state/registry/catalog/listed-service.ts';

/** Maps each id that does not count to the id that stands for its process. */
export type SurplusIds = ReadonlyMap<string, string>;

/** The instances of a service, as the catalog lists them now or has listed them earlier. */
export interface ListedIds extends Pick<ListedService, 'size' | 'revision' | 'draining'> {
  headers(): Iterable<InstanceHeader>;
  headerOf(id: string): InstanceHeader | undefined;
  profiles(): Iterable<Pick<InstanceHeader['registration'], 'permanent'>>;
  /** Returns what `findRepeatedProcesses` would, if the listing knows that already. */
  repeatedProcesses?(): InstanceHeader[][];
}

const none: SurplusIds = new Map();

/** Each change of a service raises its revision, except for a removal, which lowers its size. */
const cache = new WeakMap<ListedIds, { revision: number; size: number; ids: SurplusIds }>();

/** Returns the ids that the guard of drains does not count, because another id stands for the same process. */
export function findSurplusIds(service: ListedService | undefined): SurplusIds {
  return service?.declaresMinimum && canHaveSurplusIds(service) ? groupIds(service) : none;
}

/** Returns the ids that no report counts, because another id stands for the same process. */
export function findEarlierIds(service: ListedIds | undefined): SurplusIds {
  const isGrouped = service && service.size > 1 && service.size <= maxGroupedIds && canHaveSurplusIds(service);
  return isGrouped ? groupIds(service) : none;
}

export function canHaveSurplusIds(service: ListedIds): boolean {
  for (const { permanent } of service.profiles()) if (permanent) return true;
  return false;
}

/** Works like `findSurplusIds` for any service. It reads the address of every instance, once for each revision. */
export function groupIds(service: ListedIds): SurplusIds {
  const { revision, size } = service;
  const known = cache.get(service);
  if (known?.revision === revision && known.size === size) return known.ids;
  const processes = service.repeatedProcesses?.() ?? findRepeatedProcesses([...service.headers()]);
  const ids = new Map<string, string>();
  for (const [earlier, chosen] of findStandIns(processes)) ids.set(earlier.registration.id, chosen.registration.id);
  cache.set(service, { revision, size, ids: ids.size > 0 ? ids : none });
  return ids;
}
