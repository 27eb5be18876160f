/** Computes whether an instance is draining, and its weight, after a command. */

import type { Capabilities } from '../../shared/replicated/feature-levels.ts';
import type { Instance, SetMaintenanceCommand } from '../../shared/replicated/machine.ts';
import {
  defaultWeight,
  holdersOf,
  inService,
  maxWeight,
  orDefault,
  type StoredMaintenance,
  storedMaintenance,
} from '../../shared/replicated/maintenance.ts';
import type { Registration } from '../../shared/replicated/records.ts';
import { type DrainScope, holderOf, holdersAfter } from './drains/holders.ts';
import { adaptMaintenance } from './legacy/older-drains.ts';

interface MaintenanceChange {
  /** The settings as the instance stores them, with the reason and the note of a drain. */
  readonly stored: Instance['maintenance'];
  readonly isChanged: boolean;
}

export function maintenanceAfter(
  command: SetMaintenanceCommand,
  previous: Instance['maintenance'],
  has: Capabilities,
  scope: DrainScope = 'instance',
): MaintenanceChange {
  const { draining, weight, reason } = command;
  const before = previous ?? inService;
  const holders = holdersAfter(command, holdersOf(previous), scope);
  const maintenance = { draining: holders.length > 0, weight: weight ?? before.weight };
  // A drain keeps its first reason. A drain without a reason can get one, which makes it Consul's maintenance.
  const earlier = previous?.draining ? previous.reason : undefined;
  const why = holders.includes('maintenance') && (earlier ?? reason);
  const others = holders.filter((each) => each !== 'maintenance');
  const bringsNote = draining && maySetNote(command, previous, scope);
  // The note of a drain stays until the drain ends, or until another request to drain brings a new note.
  const keepsNote = draining === false ? others.length > 0 : maintenance.draining;
  const settings: StoredMaintenance = {
    ...maintenance,
    reason: why || undefined,
    note: keepsNote ? (bringsNote && command.note) || previous?.note : undefined,
    drainedAtMs: maintenance.draining ? previous?.drainedAtMs : undefined,
    holders: others,
    run: previous?.run,
    nodeRun: previous?.nodeRun,
    isNamed: previous?.isNamed,
  };
  const stored = storedMaintenance(adaptMaintenance(settings, previous, has));
  const isSame =
    maintenance.draining === before.draining &&
    maintenance.weight === before.weight &&
    stored?.reason === previous?.reason &&
    stored?.note === previous?.note &&
    stored?.holders?.join() === previous?.holders?.join();
  return { stored, isChanged: !isSame };
}

/** A restart, or the drain of a node, does not overwrite why somebody else has drained the instance. */
function maySetNote(command: SetMaintenanceCommand, previous: Instance['maintenance'], scope: DrainScope): boolean {
  if (command.restart) return !previous?.draining;
  return holderOf(command, scope) !== 'node' || !holdersOf(previous).includes('operator');
}

/**
 * Returns the maintenance settings after a registration through Consul's API, which includes a weight. A weight that an
 * operator has set stays until the client registers with a different weight than before.
 */
export function withWeightOf({ compat }: Registration, before: Instance | undefined): Instance['maintenance'] {
  const passing = compat?.consul.weights.passing ?? 1;
  if (passing === before?.registration.compat?.consul.weights.passing) return before.maintenance;
  return orDefault({ ...(before?.maintenance ?? inService), weight: Math.min(passing * defaultWeight, maxWeight) });
}
