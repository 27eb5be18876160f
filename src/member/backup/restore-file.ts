import { closeSync, existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { ReadGuard } from '../../consensus/storage/guarded-file.ts';
import { syncDirectory } from '../../shared/base/runtime/sync-directory.ts';
import type { RecordedOptions } from './backup.ts';

/**
 * This file has the options that a backup would record. Without it, `recover` or a restart could turn a protected
 * cluster into an open cluster.
 */
export const restoreFileIn = (directory: string): string => join(directory, 'restore.json');

/** Returns `undefined` if an earlier release wrote the directory, or if the file is damaged. The restore then warns. */
export function forRestoreIn(directory: string, guard?: ReadGuard): RecordedOptions | undefined {
  let descriptor: number | undefined;
  try {
    descriptor = guard?.open(restoreFileIn(directory));
    return JSON.parse(readFileSync(descriptor ?? restoreFileIn(directory), 'utf8'));
  } catch {
    return undefined;
  } finally {
    if (descriptor !== undefined) closeSync(descriptor);
  }
}

/** This file exists while a restore writes into the data directory. It is empty, so that it fits on a full disk. */
export const unfinishedMarkIn = (directory: string): string => join(directory, 'restore-unfinished');

export async function markUnfinished(directory: string): Promise<void> {
  if (!existsSync(unfinishedMarkIn(directory))) writeFileSync(unfinishedMarkIn(directory), '', { flag: 'wx' });
  await syncDirectory(directory);
}

/** @throws Error if the member could begin without the backup, or without the options that protect it */
export function refuseUnfinishedRestore(directory: string): void {
  if (!existsSync(unfinishedMarkIn(directory))) return;
  throw new Error(
    `A restore into ${directory} has not finished, so this member could begin an empty cluster. Repeat the restore. To start without the backup instead, empty the directory.`,
  );
}
