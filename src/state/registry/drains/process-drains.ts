/** Says which parts of a drain the ids of one process share. `shared/replicated/drains/processes.ts` says which ids those are. */

import type { Capabilities } from '../../../shared/replicated/feature-levels.ts';
import type { InstanceHeader } from '../../../shared/replicated/instance-header.ts';
import type { CheckReport, ExpiryItem, Instance } from '../../../shared/replicated/machine.ts';
import { type DrainHolder, holdersOf, inService } from '../../../shared/replicated/maintenance.ts';
import { checkTargetsKey, replacingTargets } from '../../../shared/replicated/nodes/hosted-checks.ts';
import { isSilence } from '../../../shared/replicated/nodes/nodes.ts';
import type { Registration } from '../../../shared/replicated/records.ts';
import type { ReadonlyCatalog } from '../catalog/catalog.ts';
import { heldOnlyBy, without } from './holders.ts';
import { type ProcessIds, wasListedBefore } from './process-ids.ts';

const sharedMaintenanceNote = 'another id of this process is in maintenance';

export const isHeldBy = ({ maintenance }: InstanceHeader, holder: DrainHolder): boolean =>
  holdersOf(maintenance).includes(holder);

export const isNamed = ({ maintenance }: InstanceHeader): boolean => maintenance?.isNamed === true;

const beginOf = ({ maintenance }: InstanceHeader): number => maintenance?.drainedAtMs ?? 0;

/**
 * Returns whether an earlier id has an operator's drain of its own, which outlasts that of `named`. A copy of a drain is never older
 * than that drain.
 */
export function hasOwnDrain(instance: InstanceHeader, named: Instance): boolean {
  if (!isHeldBy(instance, 'operator') || isHeldBy(instance, 'restart')) return false;
  return !isHeldBy(named, 'operator') || beginOf(instance) < beginOf(named);
}

/**
 * Whether a host agent is registering this instance again with a stored maintenance, as after a restore. That maintenance
 * may have been meant for an earlier process, so it does not reach the other ids.
 */
export function resumesMaintenance({ registration, checks: [ofAgent] = [] }: Instance): boolean {
  return registration.compat?.consul.hosted !== undefined && ofAgent?.status === 'critical' && !isSilence(ofAgent);
}

/**
 * Returns the part of a drain that a new id takes from the other ids of its process. Consul's maintenance is no such part:
 * programs begin it before they stop, and never end it, because Consul gives the next id traffic at once. Scripts use a plain
 * drain in the same way, so it passes on only during a restart, or to an id that replaces the others. A drain from before
 * the capability `processes` was meant for one id. Such a drain has no named id, and its run has no server.
 */
export function drainForNewId(
  { metadata }: Registration,
  own: Instance['maintenance'],
  others: readonly Instance[],
): Instance['maintenance'] {
  const restarting = others.find(({ maintenance }) => maintenance?.run?.server);
  const named = restarting || metadata[checkTargetsKey] === replacingTargets ? others.find(isNamed) : undefined;
  const isParked = named !== undefined && others.every((each) => isHeldBy(each, 'operator'));
  const drain = (restarting ?? named)?.maintenance;
  const holders = holdersOf(drain).filter(
    (each) =>
      ((each === 'restart' && restarting) || (each === 'operator' && isParked)) && !holdersOf(own).includes(each),
  );
  return drain && heldOnlyBy({ ...withoutSharedNote(drain), isNamed: undefined }, holders);
}

/**
 * Returns the settings of an id when a newer id of its process begins a maintenance. A host agent would end the maintenance
 * of every id that it does not know to be in one, so the other ids get a holder of their own.
 */
export function withSharedMaintenance(stored: Instance['maintenance'], wallMs: number): Instance['maintenance'] {
  const holders = holdersOf(stored);
  if (holders.includes('other-id')) return stored;
  const begun = { ...inService, note: sharedMaintenanceNote, drainedAtMs: wallMs, ...stored };
  return heldOnlyBy(begun, [...holders, 'other-id']);
}

export function withoutSharedMaintenance(stored: Instance['maintenance']): Instance['maintenance'] {
  return stored && holdersOf(stored).includes('other-id') ? without(withoutSharedNote(stored), 'other-id') : stored;
}

/** What the ids that stay in a process have, when other ids turn out to be another process. */
export interface StayingIds {
  readonly hasNamed: boolean;
  hasNewerInMaintenance(instance: Instance): boolean;
}

/** Reads the other ids once, so that the result can be used for each of many ids. */
export function describeStaying(ids: ProcessIds): StayingIds {
  const newest = ids.newestOf(ids.others('inMaintenance'));
  const hasNamed = ids.others('namedOrRestarting').some(isNamed);
  return { hasNamed, hasNewerInMaintenance: (instance) => ids.isOlder(instance, newest) };
}

/**
 * Returns the settings of an id that has turned out to be another process, without the drains that it has only copied.
 * @param parted the ids that are no longer of its process
 */
export function withoutCopiedDrains(
  instance: Instance,
  parted: readonly Instance[],
  staying: StayingIds,
): Instance['maintenance'] {
  const { maintenance } = instance;
  const stored = staying.hasNewerInMaintenance(instance) ? maintenance : withoutSharedMaintenance(maintenance);
  const hasOriginal = parted.some((each) => isNamed(each) && beginOf(each) <= beginOf(instance));
  const isCopy = hasOriginal && !isNamed(instance) && !staying.hasNamed && isHeldBy(instance, 'operator');
  return isCopy ? without(stored, 'operator') : stored;
}

/**
 * Returns the settings of an earlier id that has registered again, as after a rollback. Like a new id, it takes neither the
 * maintenance nor the plain drain of another id, except during a restart. A drain that has named this id stays.
 */
export function afterRollback(instance: Instance, ids: ProcessIds): Instance['maintenance'] {
  const stored = withoutSharedMaintenance(instance.maintenance);
  if (!isHeldBy(instance, 'operator') || isHeldBy(instance, 'restart') || isNamed(instance)) return stored;
  // The time of a drain is that of its first holder, so it can be older than the copy of an operator's drain.
  const hasOwnTime = holdersOf(instance.maintenance)[0] === 'operator';
  const isOriginal = (newer: InstanceHeader): boolean =>
    isHeldBy(newer, 'operator') && (!hasOwnTime || beginOf(newer) <= beginOf(instance));
  return ids.hasNewerThan(instance, 'all', isOriginal) ? without(stored, 'operator') : stored;
}

/** Whether an id has got the drain of a restart only by registering beside one of these older ids. */
export function hasJoinedRun(instance: Instance, others: readonly Instance[]): boolean {
  const run = instance.maintenance?.run;
  if (!run || instance.registeredAtMs <= run.startedAtMs) return false;
  return others.some((each) => each.maintenance?.run?.id === run.id && wasListedBefore(each, instance));
}

/**
 * Returns the items of an entry in the order in which they apply. The removal of the newest id of a process passes its
 * drain on, and reads all other ids for that. So a batch that began with the newest id would take quadratic time.
 */
export function inOrderOfRemoval<Item extends ExpiryItem | CheckReport>(
  items: readonly Item[],
  catalog: ReadonlyCatalog,
  has: Capabilities,
): readonly Item[] {
  const removesDrained = (item: Item): boolean =>
    ('to' in item ? item.to === 'removed' : item.removes) &&
    !!catalog.headerOfLease(item.leaseId)?.maintenance?.draining;
  return has.orderedRemovals && items.some(removesDrained)
    ? items.toSorted((one, other) => one.leaseId - other.leaseId)
    : items;
}

function withoutSharedNote<Stored extends { readonly note?: string | undefined }>(stored: Stored): Stored {
  return stored.note === sharedMaintenanceNote ? { ...stored, note: undefined } : stored;
}
