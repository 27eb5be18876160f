import type { StatsFs } from 'node:fs';
import { statfs } from 'node:fs/promises';

/** Log segments, snapshots and the history need new files all the time. */
const minFreeInodes = 100;

export async function freeBytesIn(folder: string): Promise<number> {
  return usableBytes(await statfs(folder));
}

interface Space extends Pick<StatsFs, 'bavail' | 'bsize' | 'files' | 'ffree'> {
  /** The unit of `bavail`. Older releases of Node.js report only `bsize`, which is larger on virtiofs. */
  readonly frsize?: number | undefined;
}

/** Without inodes, the free blocks cannot be used. File systems without a limit report 0 `files`. */
export function usableBytes({ bavail, bsize, frsize, files, ffree }: Space): number {
  return files > 0 && ffree < minFreeInodes ? 0 : bavail * (frsize || bsize);
}
