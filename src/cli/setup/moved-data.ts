/**
 * Moves the contents of a data directory aside. The directory itself stays, because it can be a mount point. A whole copy
 * exists at every moment, so the command may be killed at any time. System programs do the work, because they follow no
 * link that the member's user has placed.
 */

import { mkdirSync, renameSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { memberPath } from '../../consensus/storage/member-file.ts';
import { unfinishedMarkIn } from '../../member/backup/restore-file.ts';
import { secretFileIn } from '../../server/config/secret-files.ts';
import { movingAway } from '../../server/member-files.ts';
import { syncDirectoryNow } from '../../shared/base/runtime/sync-directory.ts';
import { CommandError, exitCodes } from '../terminal/exit-codes.ts';
import { entriesOf, run } from './service.ts';

/** The files by which a repetition recognises the data come last. */
function contentsOf(dataDir: string): readonly string[] {
  const last = [basename(secretFileIn(dataDir)), memberPath];
  return entriesOf(dataDir)
    .toSorted((one, other) => last.indexOf(one) - last.indexOf(other))
    .map((name) => join(dataDir, name))
    .filter((path) => path !== unfinishedMarkIn(dataDir));
}

function runOrFail(command: readonly string[]): void {
  const { ok, output } = run(command);
  if (ok) return;
  throw new CommandError(
    `nothing was restored, because the old data could not be moved aside: ${output}`,
    exitCodes.failure,
    'check the free space and the permissions, and repeat this command',
  );
}

/** Returns the directory with the copy, or `undefined` if there is nothing to keep. @throws CommandError */
export function copyAside(dataDir: string): string | undefined {
  const contents = contentsOf(dataDir);
  if (contents.length === 0) return undefined;
  const [draft, { target }] = [`${dataDir}.moving`, movingAway(dataDir)];
  const newDraft = () => {
    runOrFail(['rm', '-rf', draft]);
    mkdirSync(draft, { mode: 0o700 });
  };
  newDraft();
  // Hard links need no space, but work only within one file system.
  if (!run(['cp', '-al', ...contents, draft]).ok) {
    newDraft();
    runOrFail(['cp', '-a', ...contents, draft]);
    runOrFail(['sync', '-f', draft]);
  }
  renameSync(draft, target);
  syncDirectoryNow(dirname(target));
  return target;
}

/** Keeps only the mark of an unfinished restore. @throws CommandError */
export function emptyDirectory(dataDir: string): void {
  const contents = contentsOf(dataDir);
  if (contents.length > 0) runOrFail(['rm', '-rf', ...contents]);
}
