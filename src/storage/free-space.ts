import type { StatsFs } from 'node:fs';
import { statfs } from 'node:fs/promises';

/** Log segments, snapshots and the history need new files all the time. */
const minFreeInodes = 100;

export async function freeBytesIn(folder: string): Promise<number> {
  return usableBytes(await statfs(folder));
}

/** Without inodes, the free blocks cannot be used. File systems without a limit report 0 `files`. */
export function usableBytes({
  bavail,
  bsize,
  files,
  ffree,
}: Pick<StatsFs, 'bavail' | 'bsize' | 'files' | 'ffree'>): number {
  return files > 0 && ffree < minFreeInodes ? 0 : bavail * bsize;
}
