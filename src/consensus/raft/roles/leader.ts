import { invariant } from '../assert.ts';
import type { RaftLog } from '../log.ts';
import { payloadBytes } from '../log.ts';
import { changed, completed, encodeMembership, generationOf, isJoint, isVoter, memberIds } from '../membership.ts';
import type { MessageBody } from '../messages.ts';
import { quorumAgeTicks, quorumValue } from '../quorum.ts';
import type {
  Acknowledged,
  AppendResponse,
  ChangeResult,
  Entry,
  EntryKind,
  HeartbeatResponse,
  Membership,
  NextMembership,
  NodeId,
  PeerProgress,
  ProposalRefusal,
  ProposeResult,
  RaftConfig,
} from '../types.ts';
import { Progress } from './progress.ts';
import { LeaderReads, type ReadRequest } from './reads.ts';

/** The interface through which the leader role uses the rest of its member. */
export interface LeaderHost {
  readonly config: RaftConfig;
  readonly log: RaftLog;
  membership(): Membership;
  /** Whether the log holds a change of the membership that is not applied here. */
  hasUnappliedMembership(): boolean;
  acknowledged(peer: NodeId): Acknowledged;
  send(to: NodeId, body: MessageBody): void;
  answerRead(request: ReadRequest, index: number | null): void;
}

interface Transfer {
  readonly target: NodeId;
  readonly beganTick: number;
}

/**
 * The state and behaviour of a leader in one term. Each election that is won creates a new object, so no state leaks
 * into another term.
 *
 * Invariants: a leader only appends to its log (paper, section 5.2); it commits only through an entry of its own term
 * that a quorum has stored (section 5.4.2); it counts its own log towards the quorum only as far as that log is
 * durable.
 */
export class Leader {
  readonly #host: LeaderHost;
  readonly #config: RaftConfig;
  readonly #log: RaftLog;
  readonly #term: number;
  readonly #progress = new Map<NodeId, Progress>();
  readonly #reads = new LeaderReads();
  /** The highest read round that each peer has answered. */
  readonly #answeredRounds = new Map<NodeId, number>();
  /** The membership for which `#progress` was last updated. */
  #followed: Membership;
  #heartbeatTick: number;
  #transfer: Transfer | null = null;
  /** The payload size of all entries after the commit index. */
  #uncommittedBytes: number;
  #snapshotsWanted: NodeId[] = [];
  /** Whether `flush` has work: an event may have made an append or a read round possible. */
  #sendDue = true;

  constructor(host: LeaderHost, term: number, nowTick: number) {
    this.#host = host;
    this.#config = host.config;
    this.#log = host.log;
    this.#term = term;
    this.#heartbeatTick = nowTick;
    this.#uncommittedBytes = payloadBytes(this.#log.between(this.#log.commitIndex, this.#log.lastIndex));
    this.#followed = host.membership();
    this.#followMembership(nowTick);
  }

  get transferTarget(): NodeId | null {
    return this.#transfer?.target ?? null;
  }

  get termOpened(): boolean {
    return this.#log.commitTerm === this.#term;
  }

  openTerm(data: Uint8Array): void {
    this.#append('term-opening', [data]);
  }

  /** Payload bytes that a proposal may have now. Any size is accepted when nothing is uncommitted. */
  roomBytes(share = 1): number {
    if (this.#transfer !== null) return 0;
    if (this.#uncommittedBytes === 0) return Number.POSITIVE_INFINITY;
    return Math.max(0, this.#config.maxUncommittedBytes * share - this.#uncommittedBytes);
  }

  refusalOf(sizeBytes: number, share: number): ProposalRefusal | null {
    if (this.#transfer !== null) return 'transferring';
    return sizeBytes > this.roomBytes(share) ? 'too-much-uncommitted' : null;
  }

  propose(commands: readonly Uint8Array[]): ProposeResult {
    let sizeBytes = 0;
    for (const command of commands) sizeBytes += command.length;
    const reason = this.refusalOf(sizeBytes, 1);
    if (reason !== null) return { ok: false, reason };
    const firstIndex = this.#log.lastIndex + 1;
    this.#append('command', commands);
    return { ok: true, firstIndex, term: this.#term };
  }

  /** A new leader may have to complete the change of its predecessor first. */
  get #mayChangeMembership(): boolean {
    return this.termOpened && !this.#host.hasUnappliedMembership();
  }

  changeMembership(next: NextMembership): ChangeResult {
    const current = this.#host.membership();
    if (isJoint(current) || !this.#mayChangeMembership) return 'busy';
    this.#append('membership', [encodeMembership(changed(current, next))]);
    return 'begun';
  }

  #append(kind: EntryKind, payloads: readonly Uint8Array[]): void {
    const firstIndex = this.#log.lastIndex + 1;
    const entries = payloads.map(
      (data, offset): Entry => ({ index: firstIndex + offset, term: this.#term, kind, data }),
    );
    this.#log.append(this.#config.seal(entries));
    this.#uncommittedBytes += payloadBytes(entries);
    this.#sendDue = true;
  }

  /**
   * Advances the leader's timers. Returns `lost-quorum` if no quorum has responded within an election timeout, because
   * another member may lead by now (section 6.2).
   */
  tick(nowTick: number): 'leads' | 'lost-quorum' {
    if (this.quorumContactAgeTicks(nowTick) >= this.#config.electionTicks) return 'lost-quorum';
    if (this.#transfer !== null && nowTick - this.#transfer.beganTick >= this.#config.electionTicks) {
      this.#transfer = null;
      this.#sendDue = true;
    }
    const membership = this.#host.membership();
    if (isJoint(membership) && this.#mayChangeMembership) {
      this.#append('membership', [encodeMembership(completed(membership))]);
    }
    // A removed leader hands over instead of stopping: the others may not know of the removal, or may lack entries.
    if (!isVoter(membership, this.#config.id)) this.#handOver(nowTick);
    if (nowTick - this.#heartbeatTick >= this.#config.heartbeatTicks) {
      // Each heartbeat carries the latest read round, so it also retries a round that is not confirmed yet.
      if (this.#reads.hasGathered) this.#reads.beginRound();
      this.#broadcastHeartbeat(nowTick);
      // A leader that is the only voter receives no response that would confirm the round.
      this.#confirmReads();
    }
    return 'leads';
  }

  quorumContactAgeTicks(nowTick: number): number {
    return quorumAgeTicks(this.#host.membership(), (id) => {
      if (id === this.#config.id) return 0;
      const { answeredTick, sinceTick } = this.#peer(id);
      return nowTick - (answeredTick ?? sinceTick);
    });
  }

  /** Returns the progress of a peer. `id` must be a member other than the leader. */
  #peer(id: NodeId): Progress {
    const peer = this.#progress.get(id);
    invariant(peer !== undefined, () => `${id} is a member, but the leader does not track its progress`);
    return peer;
  }

  #broadcastHeartbeat(nowTick: number): void {
    // A heartbeat for a read round also restarts the heartbeat interval.
    this.#heartbeatTick = nowTick;
    for (const peer of this.#progress.values()) {
      // A commit index past `matchIndex` could commit conflicting entries on the peer (commit beyond verified prefix).
      const commitIndex = Math.min(peer.matchIndex, this.#log.commitIndex);
      peer.commitSent(commitIndex);
      this.#host.send(peer.id, {
        type: 'heartbeat-request',
        commitIndex,
        commitTerm: this.#log.termAt(commitIndex) ?? 0,
        readRound: this.#reads.round,
        ...this.#host.acknowledged(peer.id),
      });
    }
  }

  appendAnswered(response: AppendResponse, nowTick: number): void {
    const peer = this.#progress.get(response.from);
    if (peer === undefined || response.index > this.#log.lastIndex) return;
    peer.answered(nowTick);
    this.#sendDue = true;
    if (!response.accepted) {
      peer.refused(response.index, this.#log.lastIndexWithTermAtMost(response.hintIndex, response.hintTerm));
      return;
    }
    if (response.unsynced) {
      peer.received(response.index);
      return;
    }
    peer.accepted(response.index, this.#log.start.index);
    this.advanceCommit();
    this.#urgeSuccessor(peer);
  }

  heartbeatAnswered(response: HeartbeatResponse, nowTick: number): void {
    const peer = this.#progress.get(response.from);
    if (peer === undefined || response.readRound > this.#reads.round) return;
    peer.answered(nowTick);
    peer.heartbeatAnswered(this.#log.lastIndex, nowTick);
    this.#sendDue = true;
    const answered = Math.max(this.#answeredRounds.get(peer.id) ?? 0, response.readRound);
    this.#answeredRounds.set(peer.id, answered);
    this.#confirmReads();
    this.#urgeSuccessor(peer);
  }

  /** Recomputes the commit index. This is needed after an acknowledgement, a completed write or a membership change. */
  advanceCommit(): void {
    const reached = quorumValue(this.#host.membership(), (id) =>
      id === this.#config.id ? this.#log.stableIndex : this.#peer(id).matchIndex,
    );
    const commitIndex = this.#log.commitIndex;
    // An entry of an older term is committed only along with one of this term (figure 8; current-term commit).
    if (reached <= commitIndex || this.#log.termAt(reached) !== this.#term) return;
    this.#uncommittedBytes -= payloadBytes(this.#log.between(commitIndex, reached));
    this.#log.commitTo(reached);
    this.#reads.termOpened(reached);
    this.#sendDue = true;
  }

  // Reads

  requestRead(request: ReadRequest): void {
    if (this.#transfer !== null) {
      this.#host.answerRead(request, null);
      return;
    }
    // The follower was in this term when it asked. If it makes a majority with the leader, no later leader existed then.
    const isInTerm = (id: NodeId) => Number(id === this.#config.id || id === request.from);
    if (request.from !== null && this.termOpened && quorumValue(this.#host.membership(), isInTerm) === 1) {
      this.#host.answerRead(request, this.#log.commitIndex);
      return;
    }
    this.#reads.add(request, this.#log.commitIndex, this.termOpened);
    this.#sendDue = true;
  }

  #confirmReads(): void {
    const round = quorumValue(this.#host.membership(), (id) =>
      id === this.#config.id ? this.#reads.round : (this.#answeredRounds.get(id) ?? 0),
    );
    for (const read of this.#reads.confirm(round)) this.#host.answerRead(read, read.index);
  }

  failReads(): void {
    for (const read of this.#reads.fail()) this.#host.answerRead(read, null);
  }

  // Leadership transfer (dissertation, section 3.10)

  transferTo(target: NodeId, nowTick: number): void {
    const peer = this.#progress.get(target);
    if (peer === undefined || !isVoter(this.#host.membership(), target) || this.#transfer?.target === target) return;
    this.#transfer = { target, beganTick: nowTick };
    // The successor does not wait for this leader's reads, so none may be confirmed (reads across leadership transfer).
    this.failReads();
    this.#sendDue = true;
    this.#urgeSuccessor(peer);
  }

  /**
   * Transfers leadership to the active voter with the longest log, after this leader was removed from the voters. Until
   * then it keeps leading, but does not count towards quorums (section 4.2.2).
   */
  #handOver(nowTick: number): void {
    if (this.#transfer !== null) return;
    const { voters } = this.#host.membership();
    const successor = this.view(nowTick)
      .filter(({ id, recentlyActive }) => recentlyActive && voters.includes(id))
      .reduce<PeerProgress | null>((best, peer) => (best && best.matchIndex >= peer.matchIndex ? best : peer), null);
    if (successor) this.transferTo(successor.id, nowTick);
  }

  #urgeSuccessor(peer: Progress): void {
    if (this.#transfer?.target !== peer.id || peer.matchIndex !== this.#log.lastIndex) return;
    this.#host.send(peer.id, { type: 'timeout-now' });
  }

  // Sending

  get hasSendDue(): boolean {
    return this.#sendDue;
  }

  /**
   * Sends each peer its pending entries in as few messages as the limits allow, and begins a read round if reads wait.
   */
  flush(nowTick: number): void {
    if (!this.#sendDue) return;
    this.#sendDue = false;
    for (const peer of this.#progress.values()) this.#replicateTo(peer);
    if (this.#reads.hasGathered && !this.#reads.hasRoundUnderWay) {
      this.#reads.beginRound();
      this.#broadcastHeartbeat(nowTick);
      this.#confirmReads();
      // Reads that arrive from now on join the next round, which begins when this round is confirmed.
    }
  }

  #replicateTo(peer: Progress): void {
    for (;;) {
      const permission = peer.permission;
      if (permission === 'none') return;
      const prevLogIndex = peer.nextIndex - 1;
      const prevLogTerm = this.#log.termAt(prevLogIndex);
      if (prevLogTerm === null) {
        // The entries that the peer needs are compacted. Only a peer that responds gets here, because a silent peer is
        // probed at the end of the log. So no snapshot is sent to a peer that is down.
        peer.snapshotNeeded();
        this.#snapshotsWanted.push(peer.id);
        return;
      }
      const hasEntries = permission === 'entries' && prevLogIndex < this.#log.lastIndex;
      const commitIndex = this.#log.commitIndex;
      if (!hasEntries && !peer.needsEmptyAppend(commitIndex)) return;
      const { maxBytesPerAppend } = this.#config;
      const entries = hasEntries ? this.#log.batch(prevLogIndex, this.#log.lastIndex, maxBytesPerAppend) : [];
      const request = { type: 'append-request', prevLogIndex, prevLogTerm, commitIndex, entries } as const;
      this.#host.send(peer.id, hasEntries || peer.needsResponse ? request : { ...request, commitOnly: true });
      peer.appendSent(prevLogIndex + entries.length, payloadBytes(entries), commitIndex);
    }
  }

  takeSnapshotsWanted(): readonly NodeId[] {
    const wanted = this.#snapshotsWanted;
    this.#snapshotsWanted = [];
    return wanted;
  }

  get hasSnapshotsWanted(): boolean {
    return this.#snapshotsWanted.length > 0;
  }

  snapshotFinished(peerId: NodeId, outcome: 'completed' | 'failed', snapshotIndex: number): void {
    const endsAtIndex = outcome === 'completed' ? snapshotIndex : this.#log.lastIndex;
    this.#progress.get(peerId)?.snapshotEnded(endsAtIndex);
    this.#sendDue = true;
  }

  unreachable(peerId: NodeId): void {
    this.#progress.get(peerId)?.unreachable();
    this.#sendDue = true;
  }

  /** Adopts a new membership, and recomputes the commit index and the confirmed reads with it (quorum recount). */
  membershipChanged(nowTick: number): void {
    this.#followMembership(nowTick);
    this.advanceCommit();
    this.#confirmReads();
    if (this.#transfer !== null && !isVoter(this.#host.membership(), this.#transfer.target)) this.#transfer = null;
    this.#sendDue = true;
  }

  #followMembership(nowTick: number): void {
    const membership = this.#host.membership();
    const peers = memberIds(membership).filter((id) => id !== this.#config.id);
    for (const id of this.#progress.keys()) {
      if (peers.includes(id) && generationOf(membership, id) === generationOf(this.#followed, id)) continue;
      this.#progress.delete(id);
      this.#answeredRounds.delete(id);
    }
    this.#followed = membership;
    for (const id of peers) {
      const learner = membership.learners.includes(id);
      const known = this.#progress.get(id);
      if (known !== undefined) known.learner = learner;
      else this.#progress.set(id, new Progress(id, this.#log.lastIndex + 1, learner, nowTick, this.#config));
    }
  }

  view(nowTick: number): readonly PeerProgress[] {
    return [...this.#progress.values()]
      .map((peer) => {
        const { answeredTick } = peer;
        return peer.view(answeredTick !== null && nowTick - answeredTick < this.#config.electionTicks);
      })
      .sort((left, right) => (left.id < right.id ? -1 : 1));
  }
}
