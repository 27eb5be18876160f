import type { GuardedPart } from '../../shared/base/report-guard.ts';

/**
 * Counters and histograms that a member updates when something happens. Values that can be read at any time are gauges
 * over the member's status instead.
 */
export interface MemberMetrics {
  /** Records one synced write to the storage. */
  writeCompleted(durationMs: number, entries: number, sizeBytes: number): void;
  /** Records how much later than planned a timer tick ran. */
  eventLoopDelay(delayMs: number): void;
  expired(to: 'unhealthy' | 'removed', count: number): void;
  electionStarted(): void;
  leaderChanged(): void;
  snapshotTaken(durationMs: number, sizeBytes: number): void;
  /** Counts the commands that a follower forwarded to this member. */
  forwarded(count: number): void;
  /** Counts the errors that the `ReportGuard` has caught. */
  reportFailed(part: GuardedPart, count: number): void;
}
