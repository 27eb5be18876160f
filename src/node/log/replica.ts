import type { Backlog } from '../../base/runtime/backlog.ts';
import type { Sliced } from '../../base/slices.ts';
import type { RegistryError } from '../../model/errors.ts';
import type { CommandResult, RenewedLease } from '../../model/machine.ts';
import { payloadBytes } from '../../raft/log.ts';
import type { Entry, LogWrite, NodeId, RaftCore, Ready, SnapshotMeta } from '../../raft/types.ts';
import type { ClientCommand } from '../../registry/commands.ts';
import type { PeerMessage } from '../../transport/transport.ts';
import type { MemberEnvironment } from '../context/environment.ts';
import type { LoadMeter } from '../status/load-meter.ts';
import { type CallLimits, PendingCalls, type Position } from './pending-calls.ts';
import type { Proposals } from './proposals.ts';
import type { AppliedWrite, ReplicatedLog, StateMachine } from './replicated-log.ts';
import type { SnapshotKeeper } from './snapshot-keeper.ts';

/** The budgets of the phases of one turn. They are checked between two pieces of work, of which one may take longer. */
const maxReceiveMs = 5;
const maxConsensusRounds = 8;
const maxApplyMs = 5;

export interface ReplicaOptions {
  readonly nodeId: NodeId;
  readonly limits: CallLimits;
  readonly environment: Pick<MemberEnvironment, 'clock' | 'random' | 'storage' | 'metrics'>;
  readonly raft: RaftCore;
  readonly machine: StateMachine;
  readonly proposals: Pick<Proposals, 'receive' | 'flush'>;
  readonly snapshots: Pick<SnapshotKeeper, 'wanted' | 'takeIfDue'>;
  readonly load: Pick<LoadMeter, 'synced' | 'written'>;
  readonly backlog: Backlog;
  /** Before, there are no turns. */
  isFounded(): boolean;
  hasLeft(): boolean;
  send(to: NodeId, message: PeerMessage): void;
  /** A turn is over. The role, the leader or the members may have changed. */
  turned(): void;
  /** The store failed, or an invariant did: nothing more may be said or done. */
  failed(error: unknown): void;
}

/**
 * The replicated log on Raft. Calls, messages and completed writes to the disk are only noted, and plan a turn. A turn does
 * all the work, in phases with budgets, so that sockets and timers never wait long.
 */
export class Replica implements ReplicatedLog, Position {
  readonly calls: PendingCalls;
  readonly #options: ReplicaOptions;
  readonly #raft: RaftCore;
  readonly #machine: StateMachine;
  /** One at a time. Meanwhile the core collects the entries for the next one. */
  #diskWrite: Promise<void> | null = null;
  #diskWriteBeganMs = 0;
  /** The committed entries that the core handed out last; `null` when all are applied. */
  #applying: Sliced<void> | null = null;
  /** In this turn. */
  #appliedWrites: AppliedWrite[] = [];
  #isTurnPlanned = false;
  #isClosed = false;

  constructor(options: ReplicaOptions) {
    this.#options = options;
    this.#raft = options.raft;
    this.#machine = options.machine;
    const { clock, random } = options.environment;
    this.calls = new PendingCalls(this, options.limits, clock, random, options.backlog);
  }

  write(command: ClientCommand, timeoutMs: number, requestId?: string): Promise<CommandResult> {
    this.wake();
    return this.calls.write(command, timeoutMs, requestId);
  }

  renew(leaseIds: readonly number[], client: string): Promise<readonly (RenewedLease | null)[]> {
    this.wake();
    return this.calls.renew(leaseIds, client);
  }

  read(timeoutMs: number, leaderWaitMs: number): Promise<void> {
    this.wake();
    return this.calls.read(timeoutMs, leaderWaitMs);
  }

  /** Plans a turn, after all that has arrived in the sockets was read. */
  wake(): void {
    if (this.#isTurnPlanned || this.#isClosed) return;
    this.#isTurnPlanned = true;
    this.#options.environment.clock.after(0, () => {
      this.#isTurnPlanned = false;
      this.#guarded(() => this.turn());
    });
  }

  turn(): void {
    if (!this.#options.isFounded()) return;
    const hasCommandsLeft = this.#receive();
    for (let round = 0; round < maxConsensusRounds && !this.#isClosed && this.#raft.hasReady(); round++) {
      const ready = this.#raft.takeReady();
      // Before the write, so that the network works while the disk does.
      this.#send(ready);
      if (ready.write) this.#store(ready.write);
      this.#takeCommitted(ready);
    }
    this.#apply();
    this.#respond();
    const appliesMore = this.#applying !== null && this.#machine.mayApply;
    if (hasCommandsLeft || appliesMore || this.#raft.hasReady() || this.calls.hasCallers) this.wake();
    this.#options.turned();
    this.#options.snapshots.takeIfDue();
  }

  /**
   * New calls go to the leader. The leader checks the commands of all members, and appends them to its log.
   * @returns whether commands are left for the next turn: all writes that wait in the cluster reach a new leader at once
   */
  #receive(): boolean {
    const { nodeId, proposals, send } = this.#options;
    const { leaderId } = this;
    for (const message of this.calls.takeWrites()) {
      if (leaderId === nodeId) proposals.receive(nodeId, message);
      else if (leaderId !== null) send(leaderId, message);
    }
    const hasCommandsLeft = proposals.flush(this.#nowMs() + maxReceiveMs);
    const context = this.calls.takeRead();
    if (context !== null) this.#raft.readIndex(context);
    return hasCommandsLeft;
  }

  #send({ messages, snapshotsWanted }: Ready): void {
    for (const message of messages) this.#options.send(message.to, message);
    if (snapshotsWanted.length > 0) this.#options.snapshots.wanted(snapshotsWanted);
  }

  /** Only begins the write. The core withholds the messages that depend on it. */
  #store(write: LogWrite): void {
    const { id, hardState, entries, snapshot } = write;
    if (hardState === null && entries.length === 0 && snapshot === null) {
      this.#raft.writeCompleted(id);
      return;
    }
    const { environment, load } = this.#options;
    this.#diskWriteBeganMs = this.#nowMs();
    this.#diskWrite = this.#whenDone(environment.storage.write(write), () => {
      const durationMs = this.writeAgeMs;
      this.#diskWrite = null;
      load.synced(durationMs);
      environment.metrics.writeCompleted(durationMs, entries.length, payloadBytes(entries));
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

  /** Limited by time: a MiB of heartbeats renews half a million leases, a MiB of registrations adds 2,000 instances. */
  #apply(): void {
    if (!this.#applying) return;
    const untilMs = this.#nowMs() + maxApplyMs;
    while (!this.#isClosed && this.#machine.mayApply) {
      if (this.#applying.next().done) this.#applying = null;
      if (!this.#applying || this.#nowMs() >= untilMs) return;
    }
  }

  *#applyingEach(entries: readonly Entry[]): Sliced<void> {
    for (const entry of entries) {
      const write = yield* this.#machine.applying(entry);
      if (write) this.#appliedWrites.push(write);
      this.#raft.applied(entry.index);
      yield;
    }
  }

  /** Callers continue after this turn. The APIs limit how many of them send their responses at once. */
  #respond(): void {
    for (const write of this.#appliedWrites) {
      const durationMs = this.calls.applied(write);
      if (durationMs !== null) this.#options.load.written(write.result, durationMs);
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

  get term(): number {
    return this.#raft.standing().term;
  }

  get appliedIndex(): number {
    return this.#machine.appliedIndex;
  }

  get hasLeft(): boolean {
    return this.#options.hasLeft();
  }

  get levelAtMs(): number | null {
    return this.calls.levelAtMs;
  }

  /** How long the write to the disk has taken so far; 0 without one. */
  get writeAgeMs(): number {
    return this.#diskWrite === null ? 0 : this.#nowMs() - this.#diskWriteBeganMs;
  }

  #whenDone(work: Promise<void>, report: () => void): Promise<void> {
    return work.then(() => {
      this.#guarded(report);
      this.wake();
    }, this.#options.failed);
  }

  #guarded(work: () => void): void {
    if (this.#isClosed) return;
    try {
      work();
    } catch (error) {
      this.#options.failed(error);
    }
  }

  #nowMs(): number {
    return this.#options.environment.clock.monotonicMs();
  }
}
