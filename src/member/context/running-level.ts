/**
 * A running cluster has at least one fixed feature level, so a member never asks for a capability up to that level. Only
 * old data and the first entries of a log are below it (docs/internals/architecture.md#feature-levels).
 */

import { latestLevel } from '../../shared/replicated/feature-levels.ts';
import type { Command } from '../../shared/replicated/machine.ts';
import { levelOf } from '../../state/registry/levels.ts';
import type { MemberContext } from './member-context.ts';
import type { MemberSettings } from './settings.ts';

/** The level of the oldest release that can be a peer. The advice `peer-too-old` names that release. */
export const lowestRunningLevel = 16;

type Context = Pick<MemberContext, 'settings' | 'state'>;

export function supportedLevelOf({ featureLevel = latestLevel }: MemberSettings): number {
  return featureLevel;
}

/** Returns the level that a member needs of its cluster and its peers. It cannot need more than it supports. */
export function neededLevelOf(settings: MemberSettings): number {
  return Math.min(lowestRunningLevel, supportedLevelOf(settings));
}

/** Whether the member has applied the entry that raises its state to the needed level. Until then it writes nothing. */
export function isRaised({ settings, state }: Context): boolean {
  return state.position.featureLevel >= neededLevelOf(settings);
}

/** Whether all members can apply the command. A state that is not raised yet counts as raised, because writes wait for that. */
export function allowsCommand({ settings, state }: Context, command: Command): boolean {
  return levelOf(command) <= Math.max(state.position.featureLevel, neededLevelOf(settings));
}
