import type { Logger } from 'pino';
import type { NodeId } from '../../consensus/raft/types.ts';
import type { Storage } from '../../consensus/storage/storage.ts';
import type { PeerMessage, Transport } from '../../consensus/transport/transport.ts';
import type { EventArchive } from '../../projections/history/archive/event-archive.ts';
import type { Clock, Random } from '../../shared/base/clock.ts';
import type { Scheduler } from '../../shared/base/runtime/scheduler.ts';
import type { Probes } from '../../shared/model/checks/probes.ts';
import type { MemberMetrics } from './member-metrics.ts';

/**
 * Everything outside the process that a member uses. The simulator injects fakes, and production injects the real
 * system.
 */
export interface MemberFacilities {
  readonly clock: Clock;
  readonly random: Random;
  readonly storage: Storage;
  readonly transport: Transport;
  readonly logger: Logger;
  readonly metrics: MemberMetrics;
  /**
   * The scheduler that the member shares with the APIs, which queue heartbeats before the member sees them. If it is
   * absent, the member creates its own.
   */
  readonly scheduler?: Scheduler | undefined;
  /** Is called once, when the member has caught up with its leader for the first time since its start. */
  readonly caughtUp?: (() => void) | undefined;
  /** Decides whether a member with an empty log handles a message. It throws if the member must not join at all. */
  readonly admitsWhileEmpty?: ((from: NodeId, message: PeerMessage) => boolean) | undefined;
  /** Runs the probes of health checks. If it is absent, no check gets a result. */
  readonly probes?: Probes | undefined;
  /** Stores the history on disk. If it is absent, the member has only the recent events in memory. */
  readonly archive?: EventArchive | undefined;
  /** Returns the memory that this process uses; `null` if it is unknown. */
  readonly memoryBytes?: (() => number | null) | undefined;
  /** Returns the free space on the disk of the data directory; `null` if it is unknown. */
  readonly freeDiskBytes?: (() => number | null) | undefined;
  /** Returns the files that were deleted from the data directory although the next start needs them. */
  readonly missingFiles?: (() => readonly string[]) | undefined;
  /** Whether scheduled backups are deleted early for lack of space. */
  readonly keepsFewerBackups?: (() => boolean) | undefined;
  /** Whether scheduled backups fail. */
  readonly areBackupsFailing?: (() => boolean) | undefined;
}
