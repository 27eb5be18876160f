/** Says which parts of a drain the ids of one process share. `shared/replicated/drains/processes.ts` says which ids those are. */

import { owningNodeOf } from '../../../shared/replicated/access/node-limits.ts';
import { isInMaintenance } from '../../../shared/replicated/conditions.ts';
import { isCompared, processOf } from '../../../shared/replicated/drains/processes.ts';
import type { Instance } from '../../../shared/replicated/machine.ts';
import { type DrainHolder, holdersOf, inService } from '../../../shared/replicated/maintenance.ts';
import { checkTargetsKey, replacingTargets } from '../../../shared/replicated/nodes/hosted-checks.ts';
import { isSilence } from '../../../shared/replicated/nodes/nodes.ts';
import type { Registration } from '../../../shared/replicated/records.ts';
import type { ReadonlyCatalog } from '../catalog/catalog.ts';
import { instanceOf } from '../catalog/packed-registration.ts';
import { heldOnlyBy, without } from './holders.ts';

const sharedMaintenanceNote = 'another id of this process is in maintenance';

export const isHeldBy = ({ maintenance }: Instance, holder: DrainHolder): boolean =>
  holdersOf(maintenance).includes(holder);

export const isNamed = ({ maintenance }: Instance): boolean => maintenance?.isNamed === true;

const beginOf = ({ maintenance }: Instance): number => maintenance?.drainedAtMs ?? 0;

/** Whether `one` was first registered before `other`. A later registration of the same id keeps that time. */
export function isOlder(one: Instance, other: Instance): boolean {
  return (one.registeredAtMs - other.registeredAtMs || one.leaseId - other.leaseId) < 0;
}

/** Returns the listed instances of the process of `own`, without the id of `own`. */
export function findOtherIds(catalog: ReadonlyCatalog, own: Registration): Instance[] {
  const [process, node] = [processOf(own), owningNodeOf(own)];
  if (process === undefined) return [];
  const others = [...(catalog.service(own.name)?.headers() ?? [])]
    .filter(({ registration }) => registration.owningNode === node && registration.id !== own.id)
    .map(instanceOf)
    .filter((each) => processOf(each.registration) === process);
  return isCompared(own) || others.some(({ registration }) => isCompared(registration)) ? others : [];
}

/** Returns whether a newer id of the process is listed. */
export function isEarlierId(instance: Instance, ids: readonly Instance[]): boolean {
  return ids.some((each) => isOlder(instance, each));
}

/**
 * Returns whether an earlier id has an operator's drain of its own, which outlasts that of `named`. A copy of a drain is never older
 * than that drain.
 * @param ids all ids of the process
 */
export function isSetAside(instance: Instance, named: Instance, ids: readonly Instance[]): boolean {
  if (!isHeldBy(instance, 'operator') || isHeldBy(instance, 'restart') || !isEarlierId(instance, ids)) return false;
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

/** Returns the settings of an id after the end of a maintenance of its process. They stay if a newer id is still in one. */
export function afterSharedMaintenance(instance: Instance, others: readonly Instance[]): Instance['maintenance'] {
  const lasts = others.some((each) => isInMaintenance(each) && isOlder(instance, each));
  return lasts ? instance.maintenance : withoutSharedMaintenance(instance.maintenance);
}

export function withoutSharedMaintenance(stored: Instance['maintenance']): Instance['maintenance'] {
  return stored && holdersOf(stored).includes('other-id') ? without(withoutSharedNote(stored), 'other-id') : stored;
}

/**
 * Returns the settings of an id that has turned out to be another process, without the drains that it has only copied.
 * @param parted the ids that are no longer of its process
 * @param staying the other ids that still are
 */
export function withoutCopiedDrains(
  instance: Instance,
  parted: readonly Instance[],
  staying: readonly Instance[],
): Instance['maintenance'] {
  const stored = afterSharedMaintenance(instance, staying);
  const hasOriginal = parted.some((each) => isNamed(each) && beginOf(each) <= beginOf(instance));
  const isCopy = hasOriginal && ![instance, ...staying].some(isNamed) && isHeldBy(instance, 'operator');
  return isCopy ? without(stored, 'operator') : stored;
}

/** Whether an id has got the drain of a restart only by registering beside one of these older ids. */
export function hasJoinedRun(instance: Instance, others: readonly Instance[]): boolean {
  const run = instance.maintenance?.run;
  if (!run || instance.registeredAtMs <= run.startedAtMs) return false;
  return others.some((each) => each.maintenance?.run?.id === run.id && isOlder(each, instance));
}

function withoutSharedNote<Stored extends { readonly note?: string | undefined }>(stored: Stored): Stored {
  return stored.note === sharedMaintenanceNote ? { ...stored, note: undefined } : stored;
}
