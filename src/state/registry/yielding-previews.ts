/**
 * An instance outside the previews always wins against one inside, whatever their tokens are (docs/environments.md). It
 * gets an id that both use, as happens if they share a deployment file, and its node drains without the preview.
 */

import { isPreview } from '../../shared/replicated/environment-names.ts';
import { displacesPreview, type EnvironmentRefusal } from '../../shared/replicated/environment-refusals.ts';
import type { Capabilities } from '../../shared/replicated/feature-levels.ts';
import type { RegistrationHeader } from '../../shared/replicated/instance-header.ts';
import type { Command } from '../../shared/replicated/machine.ts';
import { standsForNodes } from '../../shared/replicated/nodes/nodes.ts';
import type { InstanceKey } from '../../shared/replicated/queries/catalog-queries.ts';
import type { Elections } from './locks/elections.ts';
import type { Tombstones } from './memories.ts';
import type { ReadonlyCopies } from './sources/copies.ts';

/** The history gives this reason for the removal of a preview's instance that has lost its id. */
export const lostIdReason = 'an instance outside the previews was registered with the same id';

/** A listed instance, a copy, or what a removed instance has left behind. */
export type Holder = Pick<RegistrationHeader, 'metadata'>;

type Claimant = InstanceKey & Holder;

/** Whether the holder of an id belongs to a preview, and must give the id up without any right of the claimant on it. */
export function yieldsTo(holder: Holder | undefined, { name, metadata }: Claimant, has: Capabilities): boolean {
  if (!holder || !has.yieldingPreviews) return false;
  // The name of a node has its own rules, which no environment may bypass.
  return displacesPreview(holder.metadata.environment, metadata.environment) && !standsForNodes(name);
}

/** Works like `yieldsTo`. Only a registration claims an id, so a holder yields to no update and to no other command. */
export function yieldsToCommand(holder: Holder | undefined, command: Command, has: Capabilities): boolean {
  const isClaim = command.type === 'register' && command.updatesRevision === undefined;
  return isClaim && yieldsTo(holder, command.registration, has);
}

/** Whether an instance belongs to a preview, and so must not hold up the drain of its node. */
export function yieldsToNode({ name, metadata }: Claimant, has: Capabilities): boolean {
  return has.yieldingPreviews && isPreview(metadata.environment) && !standsForNodes(name);
}

interface UnlistedHolders {
  readonly has: Capabilities;
  readonly copies: Pick<ReadonlyCopies, 'find'>;
  readonly elections: Pick<Elections, 'handoversOf'>;
}

/**
 * Refuses a preview an id that is not listed, but that another environment still needs: for the drain of a restart, for a
 * former leader that must confirm its handover, or for a copy from another region.
 */
export function refusalOfReservedId(
  { name, id, metadata }: Claimant,
  { has, copies, elections }: UnlistedHolders,
  tombstones: Pick<Tombstones, 'find'>,
): EnvironmentRefusal | null {
  if (!has.yieldingPreviews || !isPreview(metadata.environment)) return null;
  const tombstone = tombstones.find(name, id);
  const holders = [
    tombstone?.drain ?? tombstone?.kept,
    copies.find(name, id)?.registration,
    ...elections.handoversOf({ name, id }),
  ];
  const isReserved = holders.some((holder) => holder && !isPreview(holder.metadata.environment));
  return isReserved ? { name, id, cause: 'reserved-id' } : null;
}
