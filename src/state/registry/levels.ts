/** Says which feature level a command needs, and whether this member supports a level. `feature-levels.ts` has the table of levels. */

import { nodeLimitOf } from '../../shared/replicated/access/node-limits.ts';
import { environmentSpelled, isFurther } from '../../shared/replicated/environment-names.ts';
import { levelFor } from '../../shared/replicated/feature-levels.ts';
import type { Command } from '../../shared/replicated/machine.ts';
import { codecOf } from './command-table.ts';
import { boundaryOf } from './environment-boundary.ts';

/** Returns the lowest feature level at which every member can apply the command. */
export function levelOf(command: Command): number {
  const { level, levelOfContent } = codecOf(command.type);
  return Math.max(
    level,
    levelOfContent?.(command) ?? level,
    boundaryOf(command) ? levelFor.environmentLimits : level,
    nodeLimitOf(command) ? levelFor.nodeLimits : level,
    storesFurtherEnvironment(command) ? levelFor.furtherEnvironments : level,
  );
}

/** The limit of the caller does not count. It is not stored, and older members find nothing inside a name that they lack. */
function storesFurtherEnvironment(command: Command): boolean {
  switch (command.type) {
    case 'register':
      return isFurther(command.registration.metadata.environment);
    case 'change-source':
      return command.puts.some(({ registration }) => isFurther(registration.metadata.environment));
    case 'claim-lock':
    case 'revoke-lock':
    case 'expect':
      return isFurther(command.environment);
    case 'create-token':
    case 'update-token':
    case 'invite-nodes':
      return command.environments?.some((pattern) => !environmentSpelled(pattern)) ?? false;
    default:
      return false;
  }
}

export class UnsupportedLevelError extends Error {}

/**
 * Checks that this member can apply the log of a cluster at `level`. Otherwise it must stop, because skipping unknown
 * commands would make its state differ from that of the other members.
 * @param supported the greatest level that this member supports
 * @throws UnsupportedLevelError
 */
export function checkLevel(level: number, supported: number): void {
  if (level <= supported) return;
  throw new UnsupportedLevelError(
    `The cluster has feature level ${level}, and this release supports levels up to ${supported}. Install the release that the ` +
      'other members run, and start this member again. It keeps its data.',
  );
}
