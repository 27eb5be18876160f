/** The options of a founder name no other member. Without its data, it would therefore found a second, empty cluster. */

import { existsSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { memberPath } from '../../consensus/storage/member-file.ts';
import type { MemberOptions } from '../../server/config/options.ts';
import { optionsFileIn } from '../../server/member-files.ts';
import { CommandError, exitCodes } from '../terminal/exit-codes.ts';

/** This file says that `setup` has installed the member. It is separate, so that no edit of the configuration loses it. */
export const setupMarkBeside = (config: string): string => join(dirname(config), 'written-by-setup');

/** This file marks a data directory in which `setup` founds a cluster. */
export const planFileIn = (dataDir: string): string => join(dataDir, 'setup.json');

/** @throws CommandError if the member would found a cluster that neither `setup` nor a restore has prepared */
export function refuseSecondFounding(config: string, { dataDir, peers }: MemberOptions): void {
  const signs = [join(dataDir, memberPath), planFileIn(dataDir), optionsFileIn(dataDir)];
  if (peers.size === 1 && !signs.some(existsSync)) throw lostData(config, dataDir);
}

export function lostData(config: string, dataDir: string): CommandError {
  return new CommandError(
    `this machine was a member of a cluster, but its data is missing from ${dataDir}`,
    exitCodes.failure,
    'mount its disk. If the data is lost, run "chora-manifest member replace" on another member, or "chora-manifest setup --restore BACKUP" here if no member has data. ' +
      `To found a new, empty cluster instead, delete ${config} and ${setupMarkBeside(config)}, and run "chora-manifest setup"`,
  );
}
