/**
 * Raft is safe only if a member never forgets what it has promised. A member that votes, crashes and votes again can
 * elect two leaders, and one that acknowledges an entry and loses it can undo a commit. Waiting for the disk after each
 * step would prevent that, but would also stop the member's heartbeats and reads during each write. So the core changes
 * its state in memory at once, and this file holds back each outgoing message until the state that it depends on is
 * durable. Everything that changes during one write goes into the next write together.
 *
 * These invariants hold:
 * - The term never decreases. A vote is given once in a term, and is never taken back.
 * - At most one write runs at a time.
 * - No message leaves before the term, the vote and the entries that it depends on are durable, unless it is marked as
 *   `unsynced`.
 * - A withheld message is dropped once its term has ended, because its entries may have been replaced.
 *
 * An entry is committed as soon as a majority has stored it. So a follower whose write takes longer than one Raft
 * heartbeat *runs ahead* of its disk: it applies committed entries from memory, and marks its early responses as
 * `unsynced`. They make the leader send more entries, but count neither towards a commit nor as proof that data was
 * lost in a crash. Votes, snapshots and changes of the membership still wait for the disk.
 */

import { invariant } from './assert.ts';
import type { RaftLog } from './log.ts';
import type { HardState, LogWrite, NodeId, RaftConfig, RaftMessage, SnapshotMeta } from './types.ts';

/** An outgoing message that must wait until the term, vote or entries that it depends on are durable. */
interface WithheldMessage {
  readonly message: RaftMessage;
  /** The version of term and vote that must be durable. */
  readonly stateVersion: number;
  /** The index up to which the log must be durable before the message is sent. */
  readonly logIndex: number;
}

interface WriteUnderWay {
  readonly id: number;
  readonly stateVersion: number;
  readonly snapshot: SnapshotMeta | null;
  readonly beganTick: number;
}

/** Owns the term, the vote and the running disk write. */
export class Persistence {
  readonly #log: RaftLog;
  #term: number;
  #votedFor: NodeId | null;
  /** This counter grows with every change of the term or the vote. */
  #stateVersion = 0;
  #durableStateVersion = 0;
  /** The hard state that was last passed to a write. That write may still be running. */
  #written: HardState;
  #underWay: WriteUnderWay | null = null;
  #nextWriteId = 1;
  #lastWriteTicks = 0;
  #pendingSnapshot: SnapshotMeta | null = null;
  #sendable: RaftMessage[] = [];
  #withheld: WithheldMessage[] = [];

  constructor(log: RaftLog, restored: HardState) {
    this.#log = log;
    this.#term = restored.term;
    this.#votedFor = restored.votedFor;
    this.#written = restored;
  }

  get term(): number {
    return this.#term;
  }

  get votedFor(): NodeId | null {
    return this.#votedFor;
  }

  get isStateDurable(): boolean {
    return this.#durableStateVersion === this.#stateVersion;
  }

  /** Enters a newer term, with no vote given in it yet. */
  enterTerm(term: number): void {
    invariant(term > this.#term, () => `the term would go from ${this.#term} to ${term}`);
    this.#term = term;
    this.#votedFor = null;
    this.#stateVersion++;
  }

  /** Records this term's vote. The same candidate may ask again (repeated vote request). */
  voteFor(candidate: NodeId): void {
    if (this.#votedFor === candidate) return;
    invariant(
      this.#votedFor === null,
      () => `a second vote in term ${this.#term}: ${this.#votedFor}, then ${candidate}`,
    );
    this.#votedFor = candidate;
    this.#stateVersion++;
  }

  /** Sends a message as soon as the current term and vote are durable, and the log is durable up to `logIndex`. */
  send(message: RaftMessage, logIndex = 0): void {
    if (this.isStateDurable && this.#log.stableIndex >= logIndex) {
      this.#sendable.push(message);
      return;
    }
    const next = { message, stateVersion: this.#stateVersion, logIndex };
    // While this disk hangs, the leader repeats its requests. Keeping only the latest response keeps the queue short.
    const repeated = this.#withheld.findIndex((withheld) => supersedes(next, withheld));
    if (repeated !== -1) this.#withheld.splice(repeated, 1);
    this.#withheld.push(next);
  }

  /**
   * Whether a follower runs ahead of its disk, because this write or the last one is slow. It then keeps receiving and
   * applying committed entries, which a majority has stored, so that its clients do not wait for this one disk.
   */
  runsAhead(nowTick: number, { heartbeatTicks, maxUnsyncedBytes = 0 }: RaftConfig): boolean {
    const isSlow = Math.max(this.writeAgeTicks(nowTick), this.#lastWriteTicks) >= heartbeatTicks;
    return isSlow && this.#log.unsyncedBytes < maxUnsyncedBytes;
  }

  /**
   * Works like `send` for a follower that runs ahead. The messages that keep entries and reads flowing leave at once, and
   * are marked as `unsynced`. Votes, and the acknowledgements that count towards a commit, still wait for the disk.
   */
  sendAhead(message: RaftMessage, logIndex: number): void {
    const { type } = message;
    const keepsFlow = type === 'append-response' || type === 'heartbeat-response' || type === 'read-index-request';
    if (keepsFlow && (!this.isStateDurable || logIndex > this.#log.stableIndex)) {
      this.#sendable.push({ ...message, unsynced: true });
      if (logIndex === 0) return;
      // One acknowledgement is enough for all entries of the next write.
      this.#withheld = this.#withheld.filter(
        (old) => old.logIndex > logIndex || !this.#log.awaitsNextWrite(old.logIndex),
      );
    }
    this.send(message, logIndex);
  }

  get hasMessages(): boolean {
    return this.#sendable.length > 0;
  }

  takeMessages(): readonly RaftMessage[] {
    const messages = this.#sendable;
    this.#sendable = [];
    return messages;
  }

  /** Schedules a received snapshot for the next write. The snapshot has already replaced the log in memory. */
  snapshotReceived(snapshot: SnapshotMeta): void {
    this.#pendingSnapshot = snapshot;
  }

  get canBeginWrite(): boolean {
    if (this.#underWay !== null) return false;
    return this.#pendingSnapshot !== null || this.#log.hasUnwritten || !this.isStateDurable;
  }

  /** Returns all state that is not durable yet, or `null` if there is none or a write is still running. */
  beginWrite(nowTick: number): LogWrite | null {
    if (!this.canBeginWrite) return null;
    const snapshot = this.#pendingSnapshot;
    this.#pendingSnapshot = null;
    // Writing a snapshot restarts the log on disk, so the entries after the snapshot wait for the next write.
    const entries = snapshot === null ? this.#log.beginWrite() : [];
    const underWay = { id: this.#nextWriteId++, stateVersion: this.#stateVersion, snapshot, beganTick: nowTick };
    this.#underWay = underWay;
    // At the next start, a commit index past the stored log would look like lost entries (snapshot atomicity).
    const commitIndex = snapshot === null ? this.#log.commitIndex : snapshot.index;
    return { id: underWay.id, hardState: this.#changedHardState(commitIndex), entries, snapshot };
  }

  #changedHardState(newCommitIndex: number): HardState | null {
    const { term, votedFor, commitIndex } = this.#written;
    const hardState = { term: this.#term, votedFor: this.#votedFor, commitIndex: newCommitIndex };
    if (hardState.term === term && hardState.votedFor === votedFor && hardState.commitIndex === commitIndex)
      return null;
    this.#written = hardState;
    return hardState;
  }

  /** Releases the messages that waited for this write. Returns the snapshot that the write stored, if any. */
  endWrite(id: number, nowTick: number): SnapshotMeta | null {
    const write = this.#underWay;
    invariant(write !== null && write.id === id, () => `write ${id} completed, but write ${write?.id} is under way`);
    this.#lastWriteTicks = this.writeAgeTicks(nowTick);
    this.#underWay = null;
    this.#durableStateVersion = write.stateVersion;
    if (write.snapshot === null) this.#log.endWrite();
    else this.#log.snapshotDurable(write.snapshot.index);
    this.#release();
    return write.snapshot;
  }

  #release(): void {
    const waiting: WithheldMessage[] = [];
    for (const withheld of this.#withheld) {
      // A message of an earlier term may acknowledge entries that have since been replaced (async append ABA).
      if (withheld.message.term < this.#term) continue;
      const durable = withheld.stateVersion <= this.#durableStateVersion && withheld.logIndex <= this.#log.stableIndex;
      if (durable) this.#sendable.push(withheld.message);
      else waiting.push(withheld);
    }
    this.#withheld = waiting;
  }

  /** Returns the ticks since the running write began, or 0 if no write runs. */
  writeAgeTicks(nowTick: number): number {
    return this.#underWay === null ? 0 : nowTick - this.#underWay.beganTick;
  }
}

/** Whether `next` carries all the information of `previous`, so that `previous` need not be sent. */
function supersedes(next: WithheldMessage, previous: WithheldMessage): boolean {
  const [old, message] = [previous.message, next.message];
  if (old.type !== message.type || old.to !== message.to || old.term !== message.term) return false;
  if (previous.logIndex !== next.logIndex || previous.stateVersion !== next.stateVersion) return false;
  switch (message.type) {
    case 'append-response':
      return old.type === message.type && old.accepted && message.accepted && old.index === message.index;
    case 'heartbeat-response':
      // The response to a read round also confirms every earlier round.
      return old.type === message.type && old.readRound <= message.readRound;
    default:
      return false;
  }
}
