import type { NodeId, ReadState } from '../../consensus/raft/types.ts';
import type { ForwardCommands, ForwardRejected } from '../../consensus/transport/transport.ts';
import type { Clock, Random } from '../../shared/base/clock.ts';
import type { Backlog } from '../../shared/base/runtime/backlog.ts';
import type { RegistryError } from '../../shared/replicated/errors.ts';
import type { CommandResult, RenewedLease } from '../../shared/replicated/machine.ts';
import type { ClientCommand } from '../../state/registry/commands.ts';
import type { CallLimits, LogProgress } from './call-types.ts';
import { HeartbeatBatches } from './heartbeat-batches.ts';
import { PendingReads } from './pending-reads.ts';
import { PendingWrites } from './pending-writes.ts';
import { type AppliedWrite, upToDateMs } from './replicated-log.ts';

/** A member that has not been up to date for this long counts as failed, and no longer as overloaded. */
const failedAfterMs = 15_000;

/**
 * All writes, heartbeats and reads that wait for consensus. This class sends nothing itself: `Replica` takes what is to
 * be sent in each iteration, and reports what happened. Every caller gets a result or an error in time.
 */
export class PendingCalls {
  readonly #clock: Clock;
  readonly #reads: PendingReads;
  readonly #writes: PendingWrites;
  readonly #heartbeats: HeartbeatBatches;
  #closed: RegistryError | null = null;

  /** @param wake schedules an iteration. Without it, heartbeats that wait for the pace leave in the next tick */
  constructor(
    position: LogProgress,
    limits: CallLimits,
    clock: Clock,
    random: Random,
    backlog: Backlog,
    wake = (): void => {},
  ) {
    this.#clock = clock;
    this.#reads = new PendingReads(position, clock, random);
    this.#writes = new PendingWrites(position, limits, clock, random);
    this.#heartbeats = new HeartbeatBatches({
      clock,
      backlog,
      wake,
      send: (command, caller) => {
        this.#writes.hurry();
        this.#writes.add(command, limits.requestTimeoutMs, caller);
      },
      isLeader: () => position.isLeader,
      isLoadToBlame: () => position.leaderId !== null && this.isKeepingUp,
    });
  }

  get caughtUpAtMs(): number | null {
    return this.#reads.caughtUpAtMs;
  }

  /**
   * Whether this member has been up to date recently. Otherwise it counts as failed, and its heartbeats do not slow the
   * lease clock.
   */
  get isKeepingUp(): boolean {
    return this.caughtUpAtMs !== null && this.#clock.monotonicMs() - this.caughtUpAtMs <= failedAfterMs;
  }

  /** Whether the next iteration has something to do. */
  get hasCallers(): boolean {
    return this.#reads.mayAsk || this.#heartbeats.isDue || this.#writes.maySend;
  }

  get areHeartbeatsAlmostDue(): boolean {
    return this.#heartbeats.isAlmostDue;
  }

  // Calls arrive. `ReplicatedLog` describes them.

  write(command: ClientCommand, timeoutMs: number, requestId?: string): Promise<CommandResult> {
    if (this.#closed) return Promise.reject(this.#closed);
    return new Promise((resolve, fail) => this.#writes.add(command, timeoutMs, { resolve, fail }, requestId));
  }

  renew(
    leaseIds: readonly number[],
    client: string,
    harmlessMs = 0,
    sender?: string,
  ): Promise<readonly (RenewedLease | null)[]> {
    return this.#closed ? Promise.reject(this.#closed) : this.#heartbeats.renew(leaseIds, client, harmlessMs, sender);
  }

  read(timeoutMs: number, leaderWaitMs: number): Promise<void> {
    return this.#closed ? Promise.reject(this.#closed) : this.#reads.add(timeoutMs, leaderWaitMs);
  }

  /**
   * A read with which the member checks that it is up to date. With a shorter timeout, a member that applies entries
   * late would never pass.
   */
  confirm(): Promise<void> {
    return this.read(upToDateMs, upToDateMs);
  }

  // `Replica` takes what is to be sent. `PendingWrites` and `PendingReads` describe the methods below.

  takeWrites(): ForwardCommands[] {
    this.#heartbeats.flush();
    return this.#writes.take();
  }

  takeRead(isBusy = false): number | null {
    return this.#reads.take(isBusy);
  }

  // `Replica` reports what happened.

  rejected(message: ForwardRejected): void {
    this.#writes.rejected(message);
  }

  dropped(message: ForwardCommands): void {
    this.#writes.dropped(message);
  }

  unreachable(peer: NodeId): void {
    this.#writes.unreachable(peer);
  }

  restored(): void {
    this.#writes.restored();
  }

  applied(write: AppliedWrite): number | null {
    return this.#writes.applied(write);
  }

  confirmed(state: ReadState): void {
    this.#reads.confirmed(state);
  }

  endReads(): void {
    this.#reads.endApplied();
  }

  tick(): void {
    this.#reads.tick();
    this.#writes.tick();
  }

  /** Fails all waiting calls, and all later calls. */
  close(error: RegistryError): void {
    this.#closed = error;
    this.#heartbeats.failAll(error);
    this.#reads.failAll(error);
    this.#writes.failAll(error);
  }
}
