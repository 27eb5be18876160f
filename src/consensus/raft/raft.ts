import { ApplyCursor } from './applying.ts';
import { invariant } from './assert.ts';
import { RaftLog } from './log.ts';
import { decodeMembership, initialMembership, MembershipHistory } from './membership.ts';
import { Persistence } from './persistence.ts';
import { Roles } from './roles/roles.ts';
import type {
  ChangeResult,
  Entry,
  LogStart,
  Membership,
  NextMembership,
  NodeId,
  ProposalRefusal,
  ProposeResult,
  RaftConfig,
  RaftCore,
  RaftMessage,
  RaftStanding,
  RaftStatus,
  Ready,
  RestoredState,
  SnapshotMeta,
  SnapshotReceived,
} from './types.ts';

/**
 * The Raft state machine of one member. `RaftCore` describes how to drive it. The invariants are documented in the
 * classes that maintain them: `RaftLog`, `Persistence`, `ApplyCursor`, `MembershipHistory`, `Roles` and `Leader`.
 */
export class Raft implements RaftCore {
  readonly #config: RaftConfig;
  readonly #log: RaftLog;
  readonly #persistence: Persistence;
  readonly #cursor: ApplyCursor;
  readonly #memberships: MembershipHistory;
  readonly #roles: Roles;
  /** The latest snapshot that is durable on this member, or is being stored. Its index never decreases. */
  #snapshot: SnapshotMeta;
  /** The position just before the log on disk. The log in memory begins later once `evict` has shortened it. */
  #storedStart: LogStart;

  /** @throws InvariantError if the restored state is inconsistent */
  constructor(config: RaftConfig, restored: RestoredState) {
    const { hardState, snapshot, logStart, entries } = restored;
    invariant(config.electionTicks > config.heartbeatTicks, 'electionTicks must be greater than heartbeatTicks');
    this.#config = config;
    this.#log = new RaftLog(logStart, entries, Math.max(hardState.commitIndex, snapshot.index));
    invariant(this.#log.termAt(snapshot.index) === snapshot.term, 'the restored log does not hold its snapshot');
    invariant(hardState.term >= this.#log.lastTerm, 'the restored term is older than the restored log');
    this.#persistence = new Persistence(this.#log, hardState);
    this.#cursor = new ApplyCursor(snapshot.index);
    this.#memberships = new MembershipHistory(snapshot.index, snapshot.membership);
    this.#snapshot = snapshot;
    this.#storedStart = logStart;
    this.#roles = new Roles({
      config,
      log: this.#log,
      persistence: this.#persistence,
      cursor: this.#cursor,
      memberships: this.#memberships,
      installSnapshot: (meta) => this.#installSnapshot(meta),
    });
  }

  tick(): void {
    this.#roles.tick();
  }

  missedTicks(count: number): void {
    this.#roles.missedTicks(count);
  }

  step(message: RaftMessage | SnapshotReceived): void {
    this.#roles.step(message);
  }

  propose(commands: readonly Uint8Array[]): ProposeResult {
    return this.#roles.leader?.propose(commands) ?? { ok: false, reason: 'not-leader' };
  }

  refusalOf(sizeBytes: number, share: number): ProposalRefusal | null {
    const { leader } = this.#roles;
    return leader ? leader.refusalOf(sizeBytes, share) : 'not-leader';
  }

  changeMembership(next: NextMembership): ChangeResult {
    return this.#roles.leader?.changeMembership(next) ?? 'not-leader';
  }

  begin(voters: readonly NodeId[]): void {
    this.#memberships.begin(initialMembership(voters));
  }

  unapplied(): readonly Entry[] {
    return this.#log.between(Math.max(this.#cursor.appliedIndex, this.#log.start.index), this.#log.lastIndex);
  }

  readIndex(context: number): void {
    this.#roles.reads.readIndex(context, this.#roles.nowTick);
  }

  transferLeadership(to: NodeId): void {
    this.#roles.leader?.transferTo(to, this.#roles.nowTick);
  }

  hasReady(): boolean {
    const { leader } = this.#roles;
    return (
      this.#persistence.hasMessages ||
      this.#persistence.canBeginWrite ||
      this.#roles.reads.hasReadStates ||
      this.#cursor.hasRestore ||
      this.#cursor.hasCommitted(this.#log, this.#roles.runsAhead) ||
      (leader !== null && (leader.hasSendDue || leader.hasSnapshotsWanted))
    );
  }

  takeReady(): Ready {
    const { leader } = this.#roles;
    leader?.flush(this.#roles.nowTick);
    return {
      messages: this.#persistence.takeMessages(),
      write: this.#persistence.beginWrite(this.#roles.nowTick),
      restoreSnapshot: this.#cursor.takeRestore(),
      committedEntries: this.#cursor.takeCommitted(this.#log, this.#config.maxBytesPerApply, this.#roles.runsAhead),
      readStates: this.#roles.reads.takeReadStates(),
      snapshotsWanted: leader?.takeSnapshotsWanted() ?? [],
    };
  }

  writeCompleted(id: number): void {
    const snapshot = this.#persistence.endWrite(id, this.#roles.nowTick);
    if (snapshot !== null) this.#cursor.snapshotDurable(snapshot);
    this.#roles.writeCompleted();
  }

  applied(index: number): void {
    const after = Math.max(this.#cursor.appliedIndex, this.#log.start.index);
    this.#cursor.applied(index);
    for (const entry of this.#log.between(after, index)) {
      if (entry.kind !== 'membership') continue;
      this.#memberships.changed(entry.index, decodeMembership(entry.data));
      this.#roles.membershipApplied();
    }
  }

  #installSnapshot(snapshot: SnapshotMeta): void {
    this.#log.restartAt(snapshot);
    this.#persistence.snapshotReceived(snapshot);
    this.#cursor.snapshotAccepted(snapshot);
    // The snapshot's membership overrides any membership from the old log (snapshot membership).
    this.#memberships.changed(snapshot.index, snapshot.membership);
    this.#snapshot = snapshot;
    this.#storedStart = this.#log.start;
  }

  compact(meta: SnapshotMeta, keepAfterIndex: number): void {
    // A snapshot from the leader may have overtaken the snapshot that this member was taking.
    if (meta.index <= this.#snapshot.index) return;
    invariant(meta.index <= this.#cursor.appliedIndex, () => `snapshot ${meta.index} was taken before it was applied`);
    invariant(this.#log.termAt(meta.index) === meta.term, () => `snapshot ${meta.index} has another term than the log`);
    invariant(keepAfterIndex <= meta.index, () => `entries up to ${keepAfterIndex} are not in snapshot ${meta.index}`);
    this.#snapshot = meta;
    this.#log.compact(keepAfterIndex);
    if (keepAfterIndex === this.#log.start.index) this.#storedStart = this.#log.start;
    this.#memberships.forgetBefore(meta.index);
  }

  evict(throughIndex: number): void {
    const matched = this.#roles.status().progress.map(({ matchIndex }) => matchIndex);
    this.#log.compact(Math.min(throughIndex, this.#cursor.appliedIndex, this.#log.stableIndex, ...matched));
  }

  startOfLast(maxBytes: number, through: number): number {
    return this.#log.startOfLast(maxBytes, through);
  }

  snapshotFinished(peer: NodeId, outcome: 'completed' | 'failed', snapshotIndex: number): void {
    this.#roles.leader?.snapshotFinished(peer, outcome, snapshotIndex);
  }

  reportUnreachable(peer: NodeId): void {
    this.#roles.leader?.unreachable(peer);
  }

  reportExited(peer: NodeId): void {
    this.#roles.exited(peer);
  }

  reportApplied(peer: NodeId, index: number): void {
    this.#roles.peerApplied(peer, index);
  }

  membershipAt(index: number): Membership {
    return this.#memberships.at(index);
  }

  termAt(index: number): number | null {
    return this.#log.termAt(index);
  }

  standing(): RaftStanding {
    const { role, leaderId } = this.#roles;
    return { term: this.#persistence.term, role, leaderId, membership: this.#memberships.current };
  }

  status(): RaftStatus {
    // The fields are copied one by one: spreading is several times slower, and drivers call this after every event.
    const standing = this.standing();
    const roles = this.#roles.status();
    return {
      id: this.#config.id,
      term: standing.term,
      role: standing.role,
      leaderId: standing.leaderId,
      membership: standing.membership,
      votedFor: this.#persistence.votedFor,
      commitIndex: this.#log.commitIndex,
      lastIndex: this.#log.lastIndex,
      stableIndex: this.#log.stableIndex,
      appliedIndex: this.#cursor.appliedIndex,
      logStart: this.#storedStart,
      snapshotIndex: this.#snapshot.index,
      termOpened: roles.termOpened,
      quorumContactAgeTicks: roles.quorumContactAgeTicks,
      roomBytes: roles.roomBytes,
      leaderContactAgeTicks: roles.leaderContactAgeTicks,
      vouches: roles.vouches,
      servingAgeTicks: roles.servingAgeTicks,
      transferTarget: roles.transferTarget,
      progress: roles.progress,
    };
  }
}
