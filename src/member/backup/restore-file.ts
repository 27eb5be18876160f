import { closeSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { ReadGuard } from '../../consensus/storage/guarded-file.ts';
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
