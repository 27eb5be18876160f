/** Says which feature level a command needs, and whether this member supports a level. `feature-levels.ts` has the table of levels. */

import type { Command } from '../../shared/replicated/machine.ts';
import { codecOf } from './command-table.ts';

/**
 * Returns the feature level that a running cluster needs for the command. The result can be too low for content that every
 * running cluster accepts, so the replay of an old log must not depend on it.
 */
export function levelOf(command: Command): number {
  const { level, levelOfContent } = codecOf(command.type);
  return Math.max(level, levelOfContent?.(command) ?? level);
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
