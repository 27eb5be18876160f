/**
 * An instance outside the previews always wins against one inside, whatever their tokens are (docs/environments.md). It
 * gets an id that both use, as happens if they share a deployment file, and its node drains without the preview.
 */

import { isPreview } from '../../shared/replicated/environment-names.ts';
import { displacesPreview, type EnvironmentRefusal } from '../../shared/replicated/environment-refusals.ts';
import type { RegistrationHeader } from '../../shared/replicated/instance-header.ts';
import type { Command } from '../../shared/replicated/machine.ts';
import { standsForNodes } from '../../shared/replicated/nodes/nodes.ts';
import type { InstanceKey } from '../../shared/replicated/queries/catalog-queries.ts';
import type { Elections } from './locks/elections.ts';
import type { Tombstones } from './memories.ts';
import type { ReadonlyCopies } from './sources/copies.ts';

/** This feature level stops a preview from keeping the id of another environment, and from holding up a node's drain. */
export const yieldingPreviewsLevel = 15;

/** The history gives this reason for the removal of a preview's instance that has lost its id. */
export const lostIdReason = 'an instance outside the previews was registered with the same id';

/** A listed instance, a copy, or what a removed instance has left behind. */
export type Holder = Pick<RegistrationHeader, 'metadata'>;

type Claimant = InstanceKey & Holder;

/** Whether the holder of an id belongs to a preview, and must give the id up without any right of the claimant on it. */
export function yieldsTo(holder: Holder | undefined, { name, metadata }: Claimant, featureLevel: number): boolean {
  if (!holder || featureLevel < yieldingPreviewsLevel) return false;
  // The name of a node has its own rules, which no environment may bypass.
  return displacesPreview(holder.metadata.environment, metadata.environment) && !standsForNodes(name);
}

/** Works like `yieldsTo`. Only a registration claims an id, so a holder yields to no update and to no other command. */
export function yieldsToCommand(holder: Holder | undefined, command: Command, featureLevel: number): boolean {
  const isClaim = command.type === 'register' && command.updatesRevision === undefined;
  return isClaim && yieldsTo(holder, command.registration, featureLevel);
}

/** Whether an instance belongs to a preview, and so must not hold up the drain of its node. */
export function yieldsToNode({ name, metadata }: Claimant, featureLevel: number): boolean {
  return featureLevel >= yieldingPreviewsLevel && isPreview(metadata.environment) && !standsForNodes(name);
}

interface UnlistedHolders {
  readonly featureLevel: number;
  readonly copies: Pick<ReadonlyCopies, 'find'>;
  readonly elections: Pick<Elections, 'handoversOf'>;
}

/**
 * Refuses a preview an id that is not listed, but that another environment still needs: for the drain of a restart, for a
 * former leader that must confirm its handover, or for a copy from another region.
 */
export function refusalOfReservedId(
  { name, id, metadata }: Claimant,
  { featureLevel, copies, elections }: UnlistedHolders,
  tombstones: Pick<Tombstones, 'find'>,
): EnvironmentRefusal | null {
  if (featureLevel < yieldingPreviewsLevel || !isPreview(metadata.environment)) return null;
  const tombstone = tombstones.find(name, id);
  const holders = [
    tombstone?.drain ?? tombstone?.kept,
    copies.find(name, id)?.registration,
    ...elections.handoversOf({ name, id }),
  ];
  const isReserved = holders.some((holder) => holder && !isPreview(holder.metadata.environment));
  return isReserved ? { name, id, cause: 'reserved-id' } : null;
}
