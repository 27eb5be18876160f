/** Says who holds a drain, and which parts of it a command ends. An instance drains while it has a holder. */

import type { Instance, SetMaintenanceCommand } from '../../../shared/replicated/machine.ts';
import {
  type DrainHolder,
  defaultWeight,
  holdersOf,
  type StoredMaintenance,
  storedMaintenance,
} from '../../../shared/replicated/maintenance.ts';

/**
 * What a command is meant for: one instance, one instance whose holders are all told apart because it has a host agent or a
 * run, or all instances of a node.
 */
export type DrainScope = 'instance' | 'hosted' | 'node';

/** The holders whose parts end when a holder ends its drain. An operator can always repair a restart that has failed. */
const endedBy: Readonly<Record<DrainHolder, readonly DrainHolder[]>> = {
  operator: ['operator', 'restart', 'node', 'node-restart', 'successor'],
  restart: ['restart'],
  node: ['node', 'node-restart'],
  'node-restart': ['node-restart'],
  maintenance: ['maintenance'],
  successor: ['successor'],
  'other-id': ['other-id'],
};

export function holderOf({ holder, restart }: SetMaintenanceCommand, scope: DrainScope): DrainHolder {
  if (holder) return holder;
  if (scope === 'node') return restart ? 'node-restart' : 'node';
  return restart ? 'restart' : 'operator';
}

export function holdersAfter(
  command: SetMaintenanceCommand,
  before: readonly DrainHolder[],
  scope: DrainScope,
): readonly DrainHolder[] {
  if (command.draining === undefined) return before;
  const holder = holderOf(command, scope);
  if (command.draining) return before.includes(holder) ? before : [...before, holder];
  // Without a host agent, the end of Consul's maintenance and the undo of an operator are the same command.
  if (scope === 'instance' && holder !== 'restart') return [];
  return before.filter((each) => !endedBy[holder].includes(each));
}

/** Returns the settings with only some of their holders. The `reason` belongs to the maintenance, and the `note` to the others. */
export function heldOnlyBy(stored: StoredMaintenance, holders: readonly DrainHolder[]): Instance['maintenance'] {
  const others = holders.filter((each) => each !== 'maintenance');
  return storedMaintenance({
    draining: holders.length > 0,
    weight: stored.weight,
    reason: holders.includes('maintenance') ? stored.reason : undefined,
    note: others.length > 0 ? stored.note : undefined,
    drainedAtMs: holders.length > 0 ? stored.drainedAtMs : undefined,
    holders: others,
    run: stored.run,
    nodeRun: stored.nodeRun,
    isNamed: stored.isNamed,
  });
}

export function without(stored: Instance['maintenance'], holder: DrainHolder): Instance['maintenance'] {
  const holders = holdersOf(stored).filter((each) => each !== holder);
  return stored && heldOnlyBy(stored, holders);
}

/** Returns the settings of a new instance that takes over a drain. It keeps its own weight. */
export function withDrain(own: Instance['maintenance'], drain: Instance['maintenance']): Instance['maintenance'] {
  if (!drain?.draining) return own;
  const holders = [...holdersOf(drain), ...holdersOf(own)];
  return heldOnlyBy({ nodeRun: own?.nodeRun, ...drain, weight: own?.weight ?? defaultWeight }, holders);
}

/** Keeps the first place of each holder, which `withDrain` repeats if both drains have it. */
export function withDistinctHolders(stored: Instance['maintenance']): Instance['maintenance'] {
  const holders = new Set(holdersOf(stored));
  return stored && holders.size < holdersOf(stored).length ? heldOnlyBy(stored, [...holders]) : stored;
}

/**
 * Returns the drain that outlasts the removal of an instance: that of a restart, and an operator's drain from before the
 * restart. A later one ends as usual, because a service may drain itself when it stops.
 */
export function drainAfterRemoval(stored: Instance['maintenance']): Instance['maintenance'] {
  const holders = holdersOf(stored);
  if (!stored || !holders.includes('restart')) return undefined;
  const isParked = holders.slice(0, holders.indexOf('restart')).includes('operator');
  return heldOnlyBy({ ...stored, weight: defaultWeight }, isParked ? ['operator', 'restart'] : ['restart']);
}
