import { payloadBytes } from '../../consensus/raft/log.ts';
import type { Entry, LogWrite, NodeId, RaftCore, Ready, SnapshotMeta } from '../../consensus/raft/types.ts';
import { memoryBudget } from '../../shared/base/runtime/memory-budget.ts';
import type { Sliced } from '../../shared/base/slices.ts';
import { adviceOf } from '../../shared/model/advice/findings.ts';
import type { RegistryError } from '../../shared/replicated/errors.ts';
import type { CommandResult, RenewedLease } from '../../shared/replicated/machine.ts';
import type { ClientCommand } from '../../state/registry/commands.ts';
import type { MemberContext } from '../context/member-context.ts';
import { isRaised } from '../context/running-level.ts';
import { unavailable } from './call-errors.ts';
import type { LogProgress } from './call-types.ts';
import { LagDetector } from './lag-detector.ts';
import type { OutgoingSnapshots } from './outgoing-snapshots.ts';
import { PendingCalls } from './pending-calls.ts';
import type { Proposals } from './proposals.ts';
import { type AppliedWrite, type ReplicatedLog, type StateMachine, upToDateMs } from './replicated-log.ts';
import type { SnapshotKeeper } from './snapshot-keeper.ts';
import { type FoundingState, StoredState } from './stored-state.ts';

/**
 * These limit the phases of one iteration. They are checked between two pieces of work, so a single piece can exceed them.
 */
const maxReceiveMs = 5;
const maxConsensusRounds = 8;
const maxApplyMs = 5;

interface ReplicaParts {
  readonly machine: StateMachine;
  readonly proposals: Pick<Proposals, 'receive' | 'flush'>;
  readonly snapshots: Pick<SnapshotKeeper, 'takeIfDue'> & { readonly outgoing: Pick<OutgoingSnapshots, 'wanted'> };
  readonly founding: FoundingState & { readonly isFounded: boolean; hasLeft(id: NodeId): boolean };
  readonly load: { synced(durationMs: number): void; written(result: CommandResult, durationMs: number): void };
}

/**
 * Implements the replicated log with Raft. A call, a message or a completed write to the disk is only noted, and
 * schedules an iteration. An iteration does all the work, in phases that have time limits, so that sockets and timers never wait
 * long.
 */
export class Replica implements ReplicatedLog, LogProgress {
  readonly calls: PendingCalls;
  readonly stored: StoredState;
  readonly lag = new LagDetector();
  readonly #context: MemberContext;
  readonly #parts: ReplicaParts;
  readonly #raft: RaftCore;
  readonly #machine: StateMachine;
  /** Only one write to the disk runs at a time. Meanwhile the Raft core collects the entries for the next write. */
  #diskWrite: Promise<void> | null = null;
  #diskWriteBeganMs = 0;
  #lastWriteMs = 0;
  /** Applies the latest committed entries step by step. It is `null` when all of them are applied. */
  #applying: Sliced<void> | null = null;
  /** The writes that were applied in this iteration. Their callers get the results at its end. */
  #appliedWrites: AppliedWrite[] = [];
  #isIterationPlanned = false;
  #isClosed = false;

  constructor(context: MemberContext, parts: ReplicaParts) {
    const { settings, facilities, raft, scheduler } = context;
    this.#context = context;
    this.#parts = parts;
    this.#raft = raft;
    this.#machine = parts.machine;
    const limits = { ...settings, maxPendingBytes: memoryBudget(settings.heapLimitBytes).pendingWrites };
    this.calls = new PendingCalls(this, limits, facilities.clock, facilities.random, scheduler.backlog, () =>
      this.wake(),
    );
    this.stored = new StoredState(context, parts.founding);
  }

  write(command: ClientCommand, timeoutMs: number, requestId?: string): Promise<CommandResult> {
    if (!isRaised(this.#context))
      return this.#untilRaised(timeoutMs).then(() => this.write(command, timeoutMs, requestId));
    this.wake();
    return this.calls.write(command, timeoutMs, requestId);
  }

  renew(
    leaseIds: readonly number[],
    client: string,
    harmlessMs?: number,
    sender?: string,
  ): Promise<readonly (RenewedLease | null)[]> {
    if (!isRaised(this.#context))
      return this.#untilRaised().then(() => this.renew(leaseIds, client, harmlessMs, sender));
    const renewed = this.calls.renew(leaseIds, client, harmlessMs, sender);
    // A heartbeat that waits for the pace needs no iteration, because the timer of the pace schedules one.
    if (this.calls.hasCallers) this.wake();
    return renewed;
  }

  /**
   * A leader of this release raises the level with its first entry, so a write only has to wait for that entry.
   * @throws RegistryError `service_unavailable` without a leader, or if the leader has not raised the level
   */
  async #untilRaised(timeoutMs = this.#context.settings.requestTimeoutMs): Promise<void> {
    await this.read(timeoutMs, this.#context.settings.leaderWaitMs);
    if (isRaised(this.#context)) return;
    throw unavailable(adviceOf(this.#parts.founding.findings) ?? 'The cluster is being upgraded. Retry in a moment.');
  }

  read(timeoutMs: number, leaderWaitMs: number): Promise<void> {
    this.wake();
    return this.calls.read(timeoutMs, leaderWaitMs);
  }

  /** Schedules an iteration, which runs after the data that has arrived in the sockets was read. */
  wake(): void {
    if (this.#isIterationPlanned || this.#isClosed) return;
    this.#isIterationPlanned = true;
    this.#context.facilities.clock.after(0, () => {
      this.#isIterationPlanned = false;
      this.#guarded(() => this.iterate());
    });
  }

  iterate(): void {
    if (!this.#parts.founding.isFounded) return;
    const hasCommandsLeft = this.#receive();
    for (let round = 0; round < maxConsensusRounds && !this.#isClosed && this.#raft.hasReady(); round++) {
      const ready = this.#raft.takeReady();
      // The messages are sent before the write begins, so that the network and the disk work at the same time.
      this.#send(ready);
      if (ready.write) this.#store(ready.write);
      this.#takeCommitted(ready);
    }
    this.#apply();
    this.#respond();
    const appliesMore = this.#applying !== null && this.#machine.mayApply;
    if (hasCommandsLeft || appliesMore || this.#raft.hasReady() || this.calls.hasCallers) this.wake();
    this.#context.noticeStanding();
    this.#parts.snapshots.takeIfDue();
  }

  /**
   * Sends new calls to the leader. If this member leads, it checks the commands of all members and appends them to its
   * log.
   * @returns whether commands are left for the next iteration. This happens after an election, when all waiting writes reach
   *   the new leader at once
   */
  #receive(): boolean {
    const { nodeId } = this.#context.settings;
    const { proposals } = this.#parts;
    const { leaderId } = this;
    for (const message of this.calls.takeWrites()) {
      if (leaderId === nodeId) proposals.receive(nodeId, message);
      else if (leaderId !== null && !this.#context.send(leaderId, message)) this.calls.dropped(message);
    }
    const isGathering = this.isLeader && this.calls.areHeartbeatsAlmostDue;
    const hasCommandsLeft = proposals.flush(this.#context.nowMs() + maxReceiveMs, isGathering);
    const readId = this.calls.takeRead(this.#context.scheduler.hasWaiting('request'));
    if (readId !== null) this.#raft.readIndex(readId);
    return hasCommandsLeft;
  }

  #send({ messages, snapshotsWanted }: Ready): void {
    for (const message of messages) this.#context.send(message.to, message);
    if (snapshotsWanted.length > 0) this.#parts.snapshots.outgoing.wanted(snapshotsWanted);
  }

  /** Begins a write to the disk. The Raft core withholds the messages that depend on it until it has completed. */
  #store(write: LogWrite): void {
    const { id, hardState, entries, snapshot } = write;
    if (hardState === null && entries.length === 0 && snapshot === null) {
      this.#raft.writeCompleted(id);
      return;
    }
    const { facilities } = this.#context;
    this.#diskWriteBeganMs = this.#context.nowMs();
    this.#diskWrite = this.#whenDone(facilities.storage.write(write), () => {
      const durationMs = this.writeAgeMs;
      this.#diskWrite = null;
      this.#lastWriteMs = durationMs;
      this.#parts.load.synced(durationMs);
      facilities.metrics.writeCompleted(durationMs, entries.length, payloadBytes(entries));
      this.#raft.writeCompleted(id);
    });
  }

  #takeCommitted({ restoreSnapshot, committedEntries, readStates }: Ready): void {
    if (restoreSnapshot) this.#restore(restoreSnapshot);
    if (committedEntries.length > 0) this.#applying = this.#applyingEach(committedEntries);
    for (const state of readStates) this.calls.confirmed(state);
  }

  #restore({ index }: SnapshotMeta): void {
    void this.#whenDone(this.#machine.restore(), () => {
      this.calls.restored();
      this.#raft.applied(index);
    });
  }

  /**
   * Applying is limited by time and not by size: a MiB of heartbeats renews half a million leases, but a MiB of
   * registrations adds only 2,000 instances.
   */
  #apply(): void {
    if (!this.#applying) return;
    const untilMs = this.#context.nowMs() + maxApplyMs;
    while (!this.#isClosed && this.#machine.mayApply) {
      if (this.#applying.next().done) this.#applying = null;
      if (!this.#applying || this.#context.nowMs() >= untilMs) break;
    }
    this.#machine.settle();
  }

  *#applyingEach(entries: readonly Entry[]): Sliced<void> {
    for (const entry of entries) {
      const write = yield* this.#machine.applying(entry);
      if (write) this.#appliedWrites.push(write);
      this.#raft.applied(entry.index);
      yield;
    }
  }

  /** Callers continue after this iteration. The APIs limit how many of them send their responses at once. */
  #respond(): void {
    for (const write of this.#appliedWrites) {
      const durationMs = this.calls.applied(write);
      if (durationMs !== null) this.#parts.load.written(write.result, durationMs);
    }
    this.#appliedWrites = [];
    this.calls.endReads();
  }

  /** Ends all calls, and takes nothing more from the core. Resolves when no write to the disk is in progress. */
  async close(error: RegistryError): Promise<void> {
    this.#isClosed = true;
    this.calls.close(error);
    await this.#diskWrite;
  }

  get leaderId(): NodeId | null {
    return this.#raft.standing().leaderId;
  }

  get isLeader(): boolean {
    return this.leaderId === this.#context.settings.nodeId;
  }

  get term(): number {
    return this.#raft.standing().term;
  }

  get appliedIndex(): number {
    return this.#machine.appliedIndex;
  }

  get hasLeft(): boolean {
    return this.#parts.founding.hasLeft(this.#context.settings.nodeId);
  }

  get caughtUpAtMs(): number | null {
    return this.calls.caughtUpAtMs;
  }

  get isFarBehind(): boolean {
    return this.lag.isFarBehind(this.appliedIndex, this.#context.nowMs());
  }

  /** Whether entries wait for a disk that is too slow to help a majority commit them in time. */
  get isDiskStalled(): boolean {
    if (Math.max(this.writeAgeMs, this.#lastWriteMs) <= upToDateMs) return false;
    const { stableIndex, lastIndex } = this.#raft.status();
    return stableIndex < lastIndex;
  }

  /** How long the current write to the disk has taken so far, or 0 if no write is in progress. */
  get writeAgeMs(): number {
    return this.#diskWrite === null ? 0 : this.#context.nowMs() - this.#diskWriteBeganMs;
  }

  #whenDone(work: Promise<void>, report: () => void): Promise<void> {
    return work.then(() => {
      this.#guarded(report);
      this.wake();
    }, this.#context.fail);
  }

  #guarded(work: () => void): void {
    if (this.#isClosed) return;
    try {
      work();
    } catch (error) {
      this.#context.fail(error);
    }
  }
}
