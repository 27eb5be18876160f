import { diskReserveBytes } from '../../consensus/storage/disk-reserve.ts';
import { delay } from '../../shared/base/clock.ts';
import type { MemberFacilities } from '../context/facilities.ts';

const retryAfterMs = 10_000;

/** A postponed snapshot that nobody has tried again for this long is no longer needed. */
const forgetAfterMs = 120_000;

/**
 * Decides whether a snapshot fits on the disk. A snapshot may use all of the reserve, because it replaces the last
 * snapshot and frees the log. It is postponed only if writing it would fail, and so stop the member.
 */
export class SnapshotRoom {
  readonly #facilities: MemberFacilities;
  #postponed = { sizeBytes: 0, atMs: Number.NEGATIVE_INFINITY };

  constructor(facilities: MemberFacilities) {
    this.#facilities = facilities;
  }

  /** The size of the snapshot that waits for free space, or 0. */
  get #postponedBytes(): number {
    return this.#waitedMs < forgetAfterMs ? this.#postponed.sizeBytes : 0;
  }

  get mayRetry(): boolean {
    return this.#waitedMs >= retryAfterMs;
  }

  get reserveBytes(): number {
    return diskReserveBytes(Math.max(this.#facilities.storage.currentSnapshot()?.sizeBytes ?? 0, this.#postponedBytes));
  }

  /** Whether the disk is so full that the next snapshot must be measured before it is written. */
  get isScarce(): boolean {
    return this.#freeBytes < this.reserveBytes;
  }

  /** Whether a snapshot of this size may be written now. If not, it counts as postponed. */
  admits(sizeBytes: number): boolean {
    const { clock, logger } = this.#facilities;
    const freeBytes = this.#freeBytes;
    if (sizeBytes < freeBytes) return true;
    if (this.#postponedBytes === 0)
      logger.warn({ sizeBytes, freeBytes }, 'a snapshot does not fit on the disk and is postponed; free some space');
    this.#postponed = { sizeBytes, atMs: clock.monotonicMs() };
    return false;
  }

  /** Like `admits`, for a snapshot of unknown size. The pause after each chunk lets requests and heartbeats run. */
  async admitsChunks(chunks: Iterable<Uint8Array>): Promise<boolean> {
    let sizeBytes = 0;
    for (const chunk of chunks) {
      sizeBytes += chunk.length;
      await delay(this.#facilities.clock, 0);
    }
    return this.admits(sizeBytes);
  }

  get #freeBytes(): number {
    return this.#facilities.freeDiskBytes?.() ?? Number.POSITIVE_INFINITY;
  }

  get #waitedMs(): number {
    return this.#facilities.clock.monotonicMs() - this.#postponed.atMs;
  }
}
