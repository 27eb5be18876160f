/** Computes whether an instance is draining, and its weight, after a command. */

import type { Instance, SetMaintenanceCommand } from '../model/machine.ts';
import {
  defaultWeight,
  inService,
  type Maintenance,
  maxWeight,
  orDefault,
  type StoredMaintenance,
  storedMaintenance,
} from '../model/maintenance.ts';
import type { Registration } from '../model/records.ts';
import { causesLevel, extendedChecksLevel } from './levels.ts';

interface MaintenanceChange {
  /** The settings that the caller is told. */
  readonly maintenance: Maintenance;
  /** The settings as the instance stores them, with the reason and the note of a drain. */
  readonly stored: Instance['maintenance'];
  readonly isChanged: boolean;
}

export type ChangeOfMaintenance = typeof maintenanceAfter;

export function maintenanceAfter(
  { draining, weight, reason, note }: SetMaintenanceCommand,
  previous: Instance['maintenance'],
  featureLevel: number,
): MaintenanceChange {
  const before = previous ?? inService;
  const maintenance = { draining: draining ?? before.draining, weight: weight ?? before.weight };
  const isSame = maintenance.draining === before.draining && maintenance.weight === before.weight;
  // A drain keeps its first reason. From level 9 on, a drain without a reason can get one, which makes it Consul's maintenance.
  const earlier = previous?.draining ? previous.reason : reason;
  const why = maintenance.draining && (earlier ?? (featureLevel >= extendedChecksLevel ? reason : undefined));
  const addsReason = Boolean(why) && previous?.reason === undefined;
  // The note of a drain stays until the drain ends, or until another request to drain brings a new note.
  const kept = maintenance.draining ? (draining && featureLevel >= causesLevel && note) || previous?.note : undefined;
  const ongoing = maintenance.draining ? previous : undefined;
  const stored = storedMaintenance({ ...ongoing, ...maintenance, reason: why || undefined, note: kept });
  return { maintenance, stored, isChanged: !isSame || addsReason || kept !== previous?.note };
}

const operatorsNote = 'an operator drains this instance too';

/**
 * The maintenance of a host agent and the drain of an operator can overlap, and the end of the first must not undo the
 * second. The commands of the agent have a `reason`, even the one that ends its maintenance. While both apply, the
 * instance has a note.
 */
export function hostedMaintenanceAfter(
  command: SetMaintenanceCommand,
  previous: Instance['maintenance'],
  featureLevel: number,
  untilBoot = false,
): MaintenanceChange {
  const change = overlappingAfter(command, previous, featureLevel);
  if (!command.draining || command.reason !== undefined || !change.stored) return change;
  // A drain that lasts through a reboot is never shortened by a later one that would end with it.
  const wasLasting = isOperatorsDrain(previous) && !previous?.untilBoot;
  const stored = storedMaintenance({ ...change.stored, untilBoot: (untilBoot && !wasLasting) || undefined });
  return { ...change, stored, isChanged: change.isChanged || stored?.untilBoot !== previous?.untilBoot };
}

/** Returns the change of each instance of a node. The end of an operator's drain keeps the maintenance of the agent. */
export function nodeMaintenanceAfter(untilBoot: boolean): ChangeOfMaintenance {
  return (command, previous, featureLevel) => {
    if (command.draining || command.reason !== undefined || !previous)
      return hostedMaintenanceAfter(command, previous, featureLevel, untilBoot);
    const stored = withoutOperatorsDrain(previous);
    const maintenance = { draining: stored?.draining ?? false, weight: previous.weight };
    return { maintenance, stored, isChanged: isOperatorsDrain(previous) };
  };
}

/** Returns the settings of a host agent's instance without the drain of an operator, but with the agent's maintenance. */
export function withoutOperatorsDrain({ weight, reason, drainedAtMs }: StoredMaintenance): Instance['maintenance'] {
  const ofAgent = reason !== undefined && { draining: true, reason, drainedAtMs };
  return storedMaintenance({ draining: false, weight, ...ofAgent });
}

export function isOperatorsDrain(stored: Instance['maintenance']): boolean {
  return stored?.draining === true && (stored.reason === undefined || stored.note !== undefined);
}

function overlappingAfter(
  command: SetMaintenanceCommand,
  previous: Instance['maintenance'],
  featureLevel: number,
): MaintenanceChange {
  if (!previous?.draining) return maintenanceAfter(command, previous, featureLevel);
  const { reason, ...ofOperator } = previous;
  const [isOfAgent, wasOfAgent] = [command.reason !== undefined, reason !== undefined];
  if (command.draining === false && isOfAgent && (!wasOfAgent || previous.note !== undefined))
    return { maintenance: { draining: true, weight: previous.weight }, stored: ofOperator, isChanged: wasOfAgent };
  const overlaps = command.draining === true && isOfAgent !== wasOfAgent;
  const note = command.note ?? previous.note ?? operatorsNote;
  return maintenanceAfter(overlaps ? { ...command, note } : command, previous, featureLevel);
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
