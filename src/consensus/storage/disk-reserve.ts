/** Even a small registry needs this much for its log, its next snapshot and its newest history. */
const minReserveBytes = 256 * 1024 ** 2;

/**
 * Returns the reserve: the free space that the data disk needs for the log and the next snapshot. Backups and the history
 * leave it free, and a disk with less free space counts as almost full. The next snapshot is written while the last one
 * still exists, and until then both the state and the log can grow by half of a snapshot.
 */
export function diskReserveBytes(snapshotBytes: number): number {
  return Math.max(minReserveBytes, 2 * snapshotBytes);
}
