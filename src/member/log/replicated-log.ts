import type { Entry } from '../../consensus/raft/types.ts';
import type { Sliced } from '../../shared/base/slices.ts';
import type { Command, CommandResult, RenewedLease } from '../../shared/replicated/machine.ts';
import type { ClientCommand } from '../../state/registry/commands.ts';
import type { StoredState } from './stored-state.ts';

/**
 * All that the registry's calls need of consensus. `Replica` provides it with Raft.
 * Calls fail with `service_unavailable` if they certainly had no effect, and otherwise with `outcome_unknown`.
 */
export interface ReplicatedLog {
  /**
   * Resolves when the command is committed, and applied on this member.
   * @param requestId the same for all copies of a write; a new one by default
   */
  write(command: ClientCommand, timeoutMs: number, requestId?: string): Promise<CommandResult>;
  /**
   * Renews leases. It resolves at the same point as `write`, but many heartbeats share one log entry, and their clients
   * are served round-robin.
   * @param harmlessMs the heartbeats slow the lease clock only when they have waited for longer than this
   * @param sender lets the heartbeats wait for the pace, unless this sender renews its leases one after another
   * @returns the leases in the same order, with `null` for a lease that is no longer listed
   */
  renew(
    leaseIds: readonly number[],
    client: string,
    harmlessMs?: number,
    sender?: string,
  ): Promise<readonly (RenewedLease | null)[]>;
  /**
   * Resolves when this member has applied all writes that were acknowledged before the call.
   * @param leaderWaitMs without a leader, or while this member catches up after an absence, the read fails sooner: other
   *   members can respond
   */
  read(timeoutMs: number, leaderWaitMs: number): Promise<void>;
  /**
   * A time on the monotonic clock at which this member's state was as new as that of the cluster; `null` if no read has
   * shown this since the process started (reads before catch-up).
   */
  readonly caughtUpAtMs: number | null;
  /** See `LagDetector`. */
  readonly isFarBehind: boolean;
  /** The state from this member's disk. It matters only while `caughtUpAtMs` is `null`. */
  readonly stored: Pick<StoredState, 'isUsable' | 'maxAgeMs' | 'refusal'>;
}

/** All that consensus needs of the registry. */
export interface StateMachine {
  readonly appliedIndex: number;
  /** While this is false, committed entries wait for a later tick. */
  readonly mayApply: boolean;
  /** Applies the next committed entry, in slices. @returns `null` for an entry that no client has requested */
  applying(entry: Entry): Sliced<AppliedWrite | null>;
  /**
   * Passes the changes of consecutive registrations together to the history and the watches. Call it after `applying`,
   * before anybody else can read the state.
   */
  settle(): void;
  /** Replaces the state by the current snapshot. */
  restore(): Promise<void>;
}

export interface AppliedWrite {
  readonly requestId: string;
  readonly command: Command;
  readonly result: CommandResult;
}

/** How long a confirmed read shows that a member is up to date. */
export const upToDateMs = 4_000;

/** A member that is not up to date is unhealthy, and ends its watches and long polls. */
export function isUpToDate(caughtUpAtMs: number | null, nowMs: number): boolean {
  return caughtUpAtMs !== null && nowMs - caughtUpAtMs <= upToDateMs;
}

/** Whether a member may serve its own copy of the state: to stale reads and their watches, to DNS and to xDS. */
export function hasUsableState(log: ReplicatedLog): boolean {
  if (log.isFarBehind) return false;
  return log.caughtUpAtMs !== null || log.stored.isUsable;
}
