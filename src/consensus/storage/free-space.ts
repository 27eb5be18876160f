import type { StatsFs } from 'node:fs';
import { statfs } from 'node:fs/promises';

/**
 * With fewer free inodes, a disk counts as full: log segments, snapshots and the history need new files all the time.
 */
const minFreeInodes = 100;

export async function freeBytesIn(folder: string): Promise<number> {
  return usableBytes(await statfs(folder));
}

type Space = Pick<StatsFs, 'bavail' | 'frsize' | 'files' | 'ffree'>;

/**
 * Returns the free bytes, or 0 if the inodes are almost used up. File systems without an inode limit report 0 `files`.
 * The unit of `bavail` is `frsize`, and not `bsize`, which is larger on virtiofs.
 */
export function usableBytes({ bavail, frsize, files, ffree }: Space): number {
  return files > 0 && ffree < minFreeInodes ? 0 : bavail * frsize;
}
