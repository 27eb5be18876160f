import type { Logger } from 'pino';
import type { Clock, Random } from '../../base/clock.ts';
import type { Scheduler } from '../../base/runtime/scheduler.ts';
import type { EventArchive } from '../../history/archive/event-archive.ts';
import type { Probes } from '../../model/checks/probes.ts';
import type { Storage } from '../../storage/storage.ts';
import type { Transport } from '../../transport/transport.ts';
import type { MemberMetrics } from './member-metrics.ts';

/** The outside world as a member sees it. The simulator hands in its own; production uses the system's. */
export interface MemberEnvironment {
  readonly clock: Clock;
  readonly random: Random;
  readonly storage: Storage;
  readonly transport: Transport;
  readonly logger: Logger;
  readonly metrics: MemberMetrics;
  /** Shared with the APIs, which queue heartbeats before the member sees them. If absent, the member has its own. */
  readonly scheduler?: Scheduler | undefined;
  /** Without it, no check has a result. */
  readonly probes?: Probes | undefined;
  /** Events beyond those in memory; none if absent. */
  readonly archive?: EventArchive | undefined;
  /** Memory that this process uses; `null` if unknown. */
  readonly memoryBytes?: (() => number | null) | undefined;
  /** Free space under the data directory; `null` if unknown. */
  readonly freeDiskBytes?: (() => number | null) | undefined;
  /** Files that were deleted from the data directory, and that the next start needs. */
  readonly missingFiles?: (() => readonly string[]) | undefined;
  /** Whether scheduled backups fail. */
  readonly areBackupsFailing?: (() => boolean) | undefined;
}
