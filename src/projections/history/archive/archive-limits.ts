import { freeBytesIn } from '../../../consensus/storage/free-space.ts';
import type { Clock } from '../../../shared/base/clock.ts';
import { processBudget } from '../../../shared/base/runtime/memory-budget.ts';
import { processScheduler } from '../../../shared/base/runtime/scheduler.ts';
import { type Database, syncLogs } from './archive-pages.ts';

/** Nothing is written with less free space than this: after a failed write, LevelDB can refuse all later writes. */
export const minFreeBytes = 32 * 1024 ** 2;

export interface ArchiveLimits {
  readonly maxAgeMs: number;
  /** The size limit on disk. The archive also never takes more than is free, because a full disk stops the member. */
  readonly maxBytes: number;
  /**
   * The estimated heap for the cache of recently read pages. After a restart, thousands of watches resume from the same
   * pages.
   */
  readonly recentBytes: number;
  /** The limit for the estimated heap of replaced and removed registrations that wait to be stored. */
  readonly replacedBytes: number;
  /** The limit for the estimated heap of the changes that are omitted on disk, and that watches still get. */
  readonly omittedBytes: number;
  /** The most changes of status that are stored in a second, unless too many of them wait. */
  readonly statusEventsPerRound: number;
  /** Returns whether heartbeats wait for this member. It then stores fewer changes of status in a second. */
  readonly isBusy: () => boolean;
  /** How long the member may wait for the archive. A disk that hangs must not stop it. */
  readonly maxFullMs: number;
  readonly freeBytes: (folder: string) => Promise<number>;
  /** Returns the reserve of the disk, which the archive leaves free by deleting its oldest events. */
  readonly reserveBytes: () => number;
  /** The archive may keep this much within the reserve, so that watches can resume on a small disk too. */
  readonly newestBytes: number;
  /** Only the simulator replaces the clock and the sync. The timers must not keep the process alive. */
  readonly clock: Pick<Clock, 'wallMs' | 'after'>;
  readonly sync: (database: Database) => Promise<void>;
}

export const defaultLimits: ArchiveLimits = {
  maxAgeMs: 30 * 24 * 3_600_000,
  maxBytes: 1024 ** 3,
  recentBytes: processBudget.archive,
  replacedBytes: processBudget.unstoredEvents,
  omittedBytes: processBudget.unstoredEvents,
  statusEventsPerRound: 2_000,
  isBusy: () => processScheduler.backlog.isSlow,
  maxFullMs: 5_000,
  freeBytes: freeBytesIn,
  reserveBytes: () => 0,
  newestBytes: 8 * 1024 ** 2,
  clock: {
    wallMs: () => Date.now(),
    after(delayMs, callback) {
      const timer = setTimeout(callback, delayMs).unref();
      return () => clearTimeout(timer);
    },
  },
  sync: syncLogs,
};

/** Returns the size that an archive of `sizeBytes` may have. Nothing may be written unless the result is positive. */
export function allowedSize(limits: ArchiveLimits, sizeBytes: number, freeBytes: number): number {
  const besideReserve = Math.max(limits.newestBytes, sizeBytes + freeBytes - limits.reserveBytes());
  return Math.min(limits.maxBytes, freeBytes - minFreeBytes, besideReserve);
}
