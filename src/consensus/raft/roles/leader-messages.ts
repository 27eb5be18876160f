import type { ApplyCursor } from '../applying.ts';
import { DataLossError, DifferentHistoryError, missingEntry } from '../data-loss.ts';
import type { RaftLog } from '../log.ts';
import type { MembershipHistory } from '../membership.ts';
import type { MessageBody } from '../messages.ts';
import type { Persistence } from '../persistence.ts';
import type { AppendRequest, HeartbeatRequest, NodeId, RaftConfig, SnapshotMeta, SnapshotReceived } from '../types.ts';
import { acceptance, classifySnapshot, differsAt, takeAppend } from './follower.ts';
import type { LeaderContact } from './leader-contact.ts';

/** The state that a member has in every role. */
export interface MemberParts {
  readonly config: RaftConfig;
  readonly log: RaftLog;
  readonly persistence: Persistence;
  readonly cursor: ApplyCursor;
  readonly memberships: MembershipHistory;
  /** Replaces the log and the membership by a snapshot. The state machine is restored once the snapshot is durable. */
  readonly installSnapshot: (snapshot: SnapshotMeta) => void;
}

export interface LeaderMessagesHost {
  term(): number;
  isOnlyVoter(): boolean;
  /** Becomes a follower of this leader. */
  hearLeader(leaderId: NodeId): void;
  witnessServingLeader(): void;
  send(to: NodeId, body: MessageBody, logIndex?: number): void;
}

/** Handles the appends, heartbeats and snapshots from the current term's leader, and any data loss that they reveal. */
export class LeaderMessages {
  readonly #host: LeaderMessagesHost;
  readonly #parts: MemberParts;
  readonly #log: RaftLog;
  readonly #contact: LeaderContact;
  /**
   * Whether this process has had all committed entries at some time since it started. From then on it cannot have lost
   * any, because it keeps them in memory.
   */
  #hasCaughtUp = false;

  constructor(host: LeaderMessagesHost, parts: MemberParts, contact: LeaderContact) {
    this.#host = host;
    this.#parts = parts;
    this.#log = parts.log;
    this.#contact = contact;
  }

  /** Marks this member as caught up, because an elected leader has all committed entries. */
  elected(): void {
    this.#hasCaughtUp = true;
  }

  /**
   * Handles a peer's claim that this member has lost data. Data can be lost only across a restart, so the claim is
   * dropped once this process has caught up: one faulty member must not stop the others. A sole voter always believes
   * the claim, because it elected itself, possibly with data from before other members joined.
   * @throws DataLossError if this member has not caught up, or is the only voter
   */
  lost(from: NodeId, loss: string): void {
    if (!this.#hasCaughtUp || this.#host.isOnlyVoter()) throw new DataLossError(loss);
    this.#parts.config.dropped(from, `it claims a loss of data that is impossible while this process runs: ${loss}`);
  }

  /**
   * Whether `from` is this term's leader. Messages of a second leader are dropped: one faulty member must not stop the
   * others.
   */
  isFromLeader(from: NodeId): boolean {
    if (this.#contact.claimTerm(from)) return true;
    if (this.#host.isOnlyVoter())
      this.lost(from, `${from} leads term ${this.#host.term()}, and this member does not know its voters`);
    this.#parts.config.dropped(from, `it acts as the leader of term ${this.#host.term()}, which has another leader`);
    return false;
  }

  appendRequested(request: AppendRequest): void {
    if (!this.isFromLeader(request.from)) return;
    this.#host.hearLeader(request.from);
    const answer = takeAppend(this.#log, request);
    // The first commit of a leader's own term covers everything that was committed before.
    const isTermOpened = this.#log.commitTerm === this.#host.term();
    if (answer.accepted && answer.index >= request.commitIndex && isTermOpened) this.#hasCaughtUp = true;
    if (!answer.accepted || !request.commitOnly)
      this.#host.send(request.from, answer, answer.accepted ? answer.index : 0);
    this.#host.witnessServingLeader();
  }

  heartbeatRequested(request: HeartbeatRequest): void {
    const { from, commitIndex, commitTerm, readRound } = request;
    if (!this.isFromLeader(from)) return;
    if (commitTerm !== 0 && differsAt(this.#log, { index: commitIndex, term: commitTerm })) {
      throw new DifferentHistoryError(from, this.#log.commitIndex, commitIndex);
    }
    // `commitIndex` is never above what this member acknowledged in this term, so a missing entry there is data loss.
    const ownTerm = this.#log.termAt(commitIndex);
    const differs = ownTerm !== null && commitTerm !== 0 && ownTerm !== commitTerm;
    if (commitIndex > this.#log.lastIndex || differs) {
      this.lost(from, missingEntry(from, commitIndex, this.#log));
      return;
    }
    this.#host.hearLeader(from);
    this.#log.commitTo(commitIndex);
    this.#host.witnessServingLeader();
    this.#host.send(from, { type: 'heartbeat-response', readRound });
  }

  snapshotReceived(message: SnapshotReceived): void {
    const { from, snapshot } = message;
    if (!this.isFromLeader(from)) return;
    this.#host.hearLeader(from);
    const verdict = classifySnapshot(this.#log, snapshot);
    // Only one snapshot is restored at a time. The leader probes again later, and sends what is still needed.
    if (verdict === 'install' && this.#parts.cursor.isRestoring) return;
    if (verdict === 'known') this.#log.commitTo(snapshot.index);
    if (verdict === 'install') this.#parts.installSnapshot(snapshot);
    this.#host.witnessServingLeader();
    this.#host.send(from, acceptance(this.#log.commitIndex), this.#log.commitIndex);
  }
}
