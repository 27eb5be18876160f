/** The steps that `snapshot restore`, `recover` and `setup --restore` share. */

import { rmSync, statSync } from 'node:fs';
import { basename, dirname, resolve } from 'node:path';
import { reasonsOf } from '../../consensus/storage/failures.ts';
import { DiskFiles } from '../../consensus/storage/files.ts';
import { makeDirectory } from '../../consensus/storage/make-directory.ts';
import { StorageFailedError } from '../../consensus/storage/storage.ts';
import { restoreInto } from '../../member/backup/backup-files.ts';
import type { Removal } from '../../member/backup/later-removals.ts';
import { markUnfinished, unfinishedMarkIn } from '../../member/backup/restore-file.ts';
import { filesIn, type RestoreSource, readRestoreSource } from '../../member/backup/restore-source.ts';
import { ownerGuard } from '../../server/config/owner-rights.ts';
import { writingAsOwner } from '../../server/config/owner-writes.ts';
import { syncDirectory } from '../../shared/base/runtime/sync-directory.ts';
import { formatDuration, formatList } from '../../shared/base/text/formats.ts';
import { formatTimestamp } from '../../state/registry/catalog/views.ts';
import { restorePauseMs } from '../../state/registry/locks/locks.ts';
import { CommandError, exitCodes, usageError } from '../terminal/exit-codes.ts';

export function refusePipe(path: string): void {
  if (statSync(path, { throwIfNoEntry: false })?.isFIFO())
    throw usageError(`"${path}" is a pipe. Write the backup to a file first.`);
}

/**
 * Reads and verifies what is to be restored. Newer data may be beside it, in the data directory, in the directories to
 * which earlier data was moved, and in the member's folder for backups.
 */
export function readSource(path: string, dataDir: string, backupDir: string | undefined): Promise<RestoreSource> {
  refusePipe(path);
  const data = resolve(dataDir);
  const moved = filesIn(dirname(data)).filter((each) => basename(each).startsWith(`${basename(data)}.old`));
  return readRestoreSource(path, [data, ...moved, ...(backupDir ? [backupDir] : [])], ownerGuard);
}

interface Steps<T> {
  /** Empties the data directory, except for the mark of the unfinished restore. */
  readonly clear?: () => Promise<void>;
  /** Writes the options and secrets of the member. */
  readonly store: () => Promise<T>;
}

/** Writes a restore. No member starts with the data directory until all steps have succeeded. @throws CommandError */
export async function writeRestore<T>(source: RestoreSource, dataDir: string, { clear, store }: Steps<T>): Promise<T> {
  try {
    await writingAsOwner(dataDir, async (directory) => {
      await makeDirectory(directory);
      await markUnfinished(directory);
    });
    await clear?.();
    await writingAsOwner(dataDir, (directory) => restoreInto(new DiskFiles(directory), source.file, Date.now()));
    const result = await store();
    await writingAsOwner(dataDir, async (directory) => {
      rmSync(unfinishedMarkIn(directory));
      await syncDirectory(directory);
    });
    return result;
  } catch (error) {
    // The advice of a storage error is to start the member, so only its cause is shown.
    const cause = error instanceof StorageFailedError ? error.cause : error;
    if (cause === error && !(error as NodeJS.ErrnoException).syscall) throw error;
    throw new CommandError(
      `nothing was restored: ${reasonsOf(cause)}`,
      exitCodes.failure,
      `check the free space and the permissions of ${dataDir}, and run this command again. Other members that start without the backup begin an empty cluster`,
    );
  }
}

const removalTitles: Readonly<Record<Removal['kind'], string>> = {
  token: 'These tokens were deleted later, or kept none of their rights, and are not restored',
  rights: 'These tokens keep their reduced rights',
  invitation: 'These invitations stay ended',
  drain: 'These drains stay ended',
};

/** Lists how the restored cluster differs from the lost one. */
export function differencesOf({ file, backup, damage, removals, knownUntilMs, skipped }: RestoreSource): string {
  const { wallMs } = backup.header;
  const age = formatDuration(Math.max(0, Date.now() - wallMs) / 1_000);
  const removed = Object.entries(removalTitles).flatMap(([kind, title]) => {
    const names = removals.filter((each) => each.kind === kind).map(({ name }) => name);
    return names.length === 0 ? [] : `${title}: ${formatList(names, { most: 10 })}.`;
  });
  const lines = [
    ...(damage ? [damage] : []),
    `The data is from ${formatTimestamp(wallMs)}, ${age} ago (${file.path}). Later keys, tokens and drains are lost.`,
    ...skipped.map((each) => `${each} is newer, but cannot be read.`),
    ...removed,
    `If you have deleted or limited a token, or ended a drain, after ${formatTimestamp(knownUntilMs)}, do so again.`,
    `All locks, sessions and leaderships have ended. The cluster grants no lock for its first ${restorePauseMs / 1_000} s, and a lock that was held waits for its ttl.`,
  ];
  return `What differs from before:\n${lines.map((line) => `- ${line}\n`).join('')}`;
}
