import { invariant } from '../assert.ts';
import { hasStoredTerm, lossShownBy, PeerRecords } from '../data-loss.ts';
import type { RaftLog } from '../log.ts';
import { generationOf, isVoter, memberIds } from '../membership.ts';
import { type MessageBody, problemWith } from '../messages.ts';
import type { Persistence } from '../persistence.ts';
import type {
  Membership,
  NodeId,
  RaftConfig,
  RaftMessage,
  RaftStatus,
  Role,
  SnapshotReceived,
  VoteRequest,
  VoteResponse,
} from '../types.ts';
import { Campaign } from './election.ts';
import { ElectionTimer } from './election-timer.ts';
import { Leader } from './leader.ts';
import { LeaderContact } from './leader-contact.ts';
import { LeaderMessages, type MemberParts } from './leader-messages.ts';
import { ReadRouter } from './read-router.ts';
import type { ReadRequest } from './reads.ts';
import { Voter } from './voter.ts';

/** The state that belongs to the current role. It is replaced as a whole when the role changes. */
type RoleState =
  | { readonly role: 'follower' }
  | { readonly role: 'pre-candidate'; readonly campaign: Campaign }
  | { readonly role: 'candidate'; readonly campaign: Campaign }
  | { readonly role: 'leader'; readonly leader: Leader };

type Step = RaftMessage | SnapshotReceived;

/**
 * Handles ticks and messages according to the member's role: follower, pre-candidate, candidate or leader.
 *
 * Invariants: a member leads only in a term in which its own vote is durable; it follows at most one leader in a term;
 * a member that is not a voter never campaigns.
 */
export class Roles {
  readonly reads: ReadRouter;
  readonly #parts: MemberParts;
  readonly #config: RaftConfig;
  readonly #id: NodeId;
  readonly #log: RaftLog;
  readonly #persistence: Persistence;
  readonly #contact: LeaderContact;
  readonly #electionTimer: ElectionTimer;
  readonly #fromLeader: LeaderMessages;
  readonly #voter: Voter;
  readonly #records = new PeerRecords(() => this.#membership);
  #state: RoleState = { role: 'follower' };
  #leaderId: NodeId | null = null;
  #nowTick = 0;

  constructor(parts: MemberParts) {
    this.#parts = parts;
    this.#config = parts.config;
    this.#id = parts.config.id;
    this.#log = parts.log;
    this.#persistence = parts.persistence;
    this.#contact = new LeaderContact(parts.config);
    this.#electionTimer = new ElectionTimer(parts.config);
    const host = {
      term: () => this.#term,
      nowTick: () => this.#nowTick,
      voted: () => this.#voted(),
      leader: () => this.leader,
      leaderId: () => this.#leaderId,
      isOnlyVoter: () => this.#isOnlyVoter,
      hearLeader: (leaderId: NodeId) => this.#hearLeader(leaderId),
      witnessServingLeader: () => this.#witnessServingLeader(),
      send: (to: NodeId, body: MessageBody, logIndex?: number) => this.#send(to, body, logIndex),
    };
    this.reads = new ReadRouter(host, parts.config);
    this.#fromLeader = new LeaderMessages(host, parts, this.#contact);
    this.#voter = new Voter(host, parts, this.#contact, this.#records);
  }

  get nowTick(): number {
    return this.#nowTick;
  }

  /** The leader's state; `null` in any other role. */
  get leader(): Leader | null {
    return this.#state.role === 'leader' ? this.#state.leader : null;
  }

  get runsAhead(): boolean {
    return this.#state.role === 'follower' && this.#persistence.runsAhead(this.#nowTick, this.#config);
  }

  // Time

  tick(): void {
    this.#nowTick++;
    if (this.#state.role === 'leader') this.#tickLeader(this.#state.leader);
    else this.#tickFollower();
  }

  missedTicks(count: number): void {
    this.#contact.missedTicks(count, this.#nowTick);
  }

  #tickLeader(leader: Leader): void {
    // A leader whose disk hangs cannot apply entries, but its heartbeats prevent an election (leader disk stall).
    if (this.#isWriteStalled || leader.tick(this.#nowTick) === 'lost-quorum') {
      this.#becomeFollower(this.#term);
      return;
    }
    this.#witnessServingLeader();
  }

  #tickFollower(): void {
    this.reads.repeat(this.#nowTick);
    if (!this.#electionTimer.isDue(this.#nowTick) && !this.#isFreeToLeadAlone) return;
    if (this.#mayCampaign) this.#startPreVote();
    else this.#waitWithoutCampaign();
  }

  /**
   * Handles an election timeout of a member that may not campaign. A learner may have missed that its promotion to
   * voter is committed. If it also has the longest log, it rejects every candidate, and no election may succeed. So it
   * sends pre-vote requests, only to learn the commit index from the responses.
   */
  #waitWithoutCampaign(): void {
    this.#becomeFollower(this.#term);
    if (isVoter(this.#membership, this.#id) || this.#parts.cursor.isRestoring) return;
    if (this.#hasMembershipUpTo(this.#log.lastIndex)) this.#requestVotes('pre-vote-request', this.#term + 1, false);
  }

  get #isWriteStalled(): boolean {
    return this.#persistence.writeAgeTicks(this.#nowTick) >= this.#config.writeStallTicks;
  }

  /**
   * Handles the report that a peer's process has ended. If the peer was the leader, its followers do not wait for a
   * timeout. They campaign one after another, in the order of their names, so that they do not split the vote. If the
   * report is wrong, the next heartbeat restores the normal timeout, or the voters that still receive heartbeats reject
   * the pre-vote.
   */
  exited(peer: NodeId): void {
    if (this.#state.role !== 'follower' || this.#leaderId !== peer) return;
    const rank = memberIds(this.#membership)
      .filter((id) => id !== peer && isVoter(this.#membership, id))
      .indexOf(this.#id);
    if (rank < 0) return;
    this.#contact.doubted();
    this.#electionTimer.shorten(this.#nowTick, 1 + rank * Math.ceil(this.#config.electionTicks / 4));
  }

  #witnessServingLeader(): void {
    if (this.#log.commitTerm === this.#term) this.#contact.servingLeaderWitnessed(this.#nowTick);
  }

  // Roles

  get #term(): number {
    return this.#persistence.term;
  }

  get #generation(): number {
    return this.#config.generation?.() ?? 0;
  }

  get #membership(): Membership {
    return this.#parts.memberships.current;
  }

  #setLeader(leaderId: NodeId | null): void {
    if (leaderId !== null) this.#electionTimer.leaderFound();
    if (this.#leaderId === leaderId) return;
    this.#leaderId = leaderId;
    this.reads.leaderChanged();
  }

  #enterTerm(term: number): void {
    this.#setLeader(null);
    this.#persistence.enterTerm(term);
    this.#electionTimer.termEntered();
    this.#contact.termEntered();
  }

  /** Becomes a follower without a leader. Keeps its vote for this term (vote retention on step-down). */
  #becomeFollower(term: number): void {
    const previous = this.#state;
    if (previous.role === 'leader') this.#witnessServingLeader();
    this.#state = { role: 'follower' };
    if (term > this.#term) this.#enterTerm(term);
    this.#setLeader(null);
    this.#electionTimer.restart(this.#nowTick);
    if (previous.role === 'leader') previous.leader.failReads();
  }

  get #mayCampaign(): boolean {
    if (!isVoter(this.#membership, this.#id) || this.#isWriteStalled || this.#parts.cursor.isRestoring) return false;
    // In older memberships of the log, this name may stand for an earlier data directory (node id reuse).
    if (generationOf(this.#membership, this.#id) !== this.#generation) return false;
    // A candidate with an outdated membership could count the wrong majority (unapplied membership).
    return !this.#hasMembershipUpTo(this.#log.commitIndex);
  }

  get #isOnlyVoter(): boolean {
    const { voters, votersOutgoing } = this.#membership;
    return voters.length === 1 && voters[0] === this.#id && votersOutgoing.length === 0;
  }

  /** Whether this member may campaign without a timeout: it is the only voter, and no other member can have joined. */
  get #isFreeToLeadAlone(): boolean {
    return this.#config.isAlone && this.#isOnlyVoter && this.#state.role === 'follower' && this.#mayCampaign;
  }

  /** Whether the log has a membership entry at or before `index` that is not applied yet. */
  #hasMembershipUpTo(index: number): boolean {
    const { appliedIndex } = this.#parts.cursor;
    return this.#log.between(appliedIndex, index).some(({ kind }) => kind === 'membership');
  }

  /** Asks whether a campaign could be won before any term is raised (dissertation, section 9.6). */
  #startPreVote(): void {
    this.#setLeader(null);
    // A pre-vote writes nothing to disk, so its timeout does not grow after failed elections.
    this.#electionTimer.restart(this.#nowTick, 0);
    const campaign = new Campaign();
    this.#state = { role: 'pre-candidate', campaign };
    this.#requestVotes('pre-vote-request', this.#term + 1, false);
    campaign.record(this.#id, true, false);
    this.#countVotes('pre-candidate', campaign);
  }

  #startElection(transfer: boolean): void {
    this.#enterTerm(this.#term + 1);
    this.#persistence.voteFor(this.#id);
    this.#electionTimer.restart(this.#nowTick);
    this.#state = { role: 'candidate', campaign: new Campaign() };
    // The candidate's own vote counts only once it is durable: see `writeCompleted`.
    this.#requestVotes('vote-request', this.#term, transfer);
  }

  #requestVotes(type: VoteRequest['type'], term: number, transfer: boolean): void {
    const { lastIndex: lastLogIndex, lastTerm: lastLogTerm } = this.#log;
    for (const to of memberIds(this.#membership)) {
      if (to === this.#id || !isVoter(this.#membership, to)) continue;
      const log = { lastLogIndex, lastLogTerm };
      this.#persistence.send({ type, from: this.#id, to, term, ...log, transfer, ...this.#records.of(to) });
    }
  }

  #countVotes(role: 'pre-candidate' | 'candidate', campaign: Campaign): void {
    const outcome = campaign.outcome(this.#membership);
    if (outcome === 'lost') this.#becomeFollower(this.#term);
    if (outcome !== 'won') return;
    if (role === 'pre-candidate') this.#startElection(false);
    else this.#becomeLeader(campaign);
  }

  #becomeLeader(campaign: Campaign): void {
    invariant(this.#persistence.isStateDurable, 'a member would lead without its own durable vote');
    invariant(this.#contact.claimTerm(this.#id), 'a member would lead a term in which it follows another leader');
    const host = {
      config: this.#config,
      log: this.#log,
      membership: () => this.#membership,
      hasUnappliedMembership: () => this.#hasMembershipUpTo(this.#log.lastIndex),
      acknowledged: (peer: NodeId) => this.#records.of(peer),
      send: (to: NodeId, body: MessageBody) => this.#send(to, body),
      answerRead: (request: ReadRequest, index: number | null) => this.reads.answer(request, index),
    };
    const leader = new Leader(host, this.#term, this.#nowTick);
    this.#state = { role: 'leader', leader };
    this.#fromLeader.elected();
    this.#setLeader(this.#id);
    const vouched = campaign.vouched || this.#contact.vouches(this.#nowTick);
    leader.openTerm(this.#config.openTerm({ term: this.#term, vouched }));
  }

  // Messages

  #send(to: NodeId, body: MessageBody, logIndex = 0): void {
    // The body is spread last: with bodies of many shapes, V8 is seven times slower if the spread comes first.
    const message = { from: this.#id, to, term: this.#term, ...body };
    if (to === this.#leaderId && this.runsAhead) this.#persistence.sendAhead(message, logIndex);
    else this.#persistence.send(message, logIndex);
  }

  step(message: Step): void {
    const { from } = message;
    if (message.to !== this.#id || from === this.#id) return;
    const problem = problemWith(message, this.#term);
    if (problem !== null) {
      this.#config.dropped(from, problem);
      return;
    }
    // Acknowledgements of an earlier data directory with this member's name cannot prove a loss in the current one.
    const isAboutThis = 'acknowledgedTerm' in message && (message.generation ?? 0) === this.#generation;
    if (message.type === 'heartbeat-request' && !isAboutThis) return;
    const loss = isAboutThis ? lossShownBy(message, this.#term, this.#log) : null;
    if (loss !== null) {
      this.#fromLeader.lost(from, loss);
      return;
    }
    if (hasStoredTerm(message)) this.#records.sentInTerm(from, message.term);
    // If this log has the voter's last committed entry, both logs are equal up to that entry (paper, section 5.3).
    if ((message.type === 'pre-vote-response' || message.type === 'vote-response') && this.#state.role !== 'leader') {
      if (this.#log.termAt(message.commitIndex) === message.commitTerm) this.#log.commitTo(message.commitIndex);
    }
    if (message.term > this.#term && !this.#admitsNewerTerm(message)) return;
    if (message.term < this.#term) this.#answerOlderTerm(message);
    else this.#dispatch(message);
  }

  /** A peer reported how far it has applied and stored the log. */
  peerApplied(peer: NodeId, index: number): void {
    this.#records.applied(peer, index);
  }

  /** Handles a message with a newer term, usually by stepping down. Returns false if the message must be ignored. */
  #admitsNewerTerm(message: Step): boolean {
    switch (message.type) {
      case 'pre-vote-request':
        return !this.#defendsLeader;
      case 'pre-vote-response':
        // A granted pre-vote carries the term of the planned campaign, while a refusal carries the voter's own term.
        if (!message.granted) this.#becomeFollower(message.term);
        return true;
      case 'vote-request':
        // A member with a leader ignores candidates, even with a higher term (section 4.2.3; disruptive server).
        if (this.#defendsLeader && !message.transfer) return false;
        this.#becomeFollower(message.term);
        return true;
      default:
        this.#becomeFollower(message.term);
        return true;
    }
  }

  get #defendsLeader(): boolean {
    if (this.#leaderId === null) return false;
    return this.#state.role === 'leader' || this.#contact.isRecent(this.#nowTick);
  }

  /**
   * Replies with the current term, so that a sender with an old term steps down. Otherwise a member whose term ran
   * ahead of the leader's could never rejoin.
   */
  #answerOlderTerm(message: Step): void {
    switch (message.type) {
      case 'append-request':
      case 'heartbeat-request':
        this.#send(message.from, { type: 'heartbeat-response', readRound: 0 });
        return;
      case 'pre-vote-request':
      case 'vote-request':
        this.#voter.refuse(message);
        return;
      case 'read-index-request':
        this.#send(message.from, { type: 'read-index-response', context: message.context, index: null });
        return;
      default:
        return;
    }
  }

  #dispatch(message: Step): void {
    switch (message.type) {
      case 'pre-vote-request':
      case 'vote-request':
        this.#voter.requested(message);
        return;
      case 'pre-vote-response':
      case 'vote-response':
        this.#voteAnswered(message);
        return;
      case 'append-request':
        this.#fromLeader.appendRequested(message);
        return;
      case 'append-response':
        if (this.#state.role === 'leader') this.#state.leader.appendAnswered(message, this.#nowTick);
        return;
      case 'heartbeat-request':
        this.#fromLeader.heartbeatRequested(message);
        return;
      case 'heartbeat-response':
        if (this.#state.role === 'leader') this.#state.leader.heartbeatAnswered(message, this.#nowTick);
        return;
      case 'timeout-now':
        if (this.#fromLeader.isFromLeader(message.from) && this.#mayCampaign) this.#startElection(true);
        return;
      case 'read-index-request':
        this.reads.requested(message);
        return;
      case 'read-index-response':
        this.reads.answered(message);
        return;
      case 'snapshot-received':
        this.#fromLeader.snapshotReceived(message);
        return;
    }
  }

  #voted(): void {
    // This member's own campaign would compete with the candidate that it just voted for.
    if (this.#state.role === 'pre-candidate') this.#becomeFollower(this.#term);
    this.#electionTimer.restart(this.#nowTick);
  }

  #voteAnswered(response: VoteResponse): void {
    if (this.#state.role !== 'pre-candidate' && this.#state.role !== 'candidate') return;
    const { role, campaign } = this.#state;
    const isPreVote = response.type === 'pre-vote-response';
    if (isPreVote !== (role === 'pre-candidate')) return;
    // No vote request was sent yet, because the requests wait until this member's own vote is durable.
    if (!isPreVote && !this.#persistence.isStateDurable) return;
    // Older terms were dropped before (stale vote reply). A granted pre-vote has the next term.
    if (isPreVote && response.granted && response.term !== this.#term + 1) return;
    campaign.record(response.from, response.granted, response.vouches);
    this.#countVotes(role, campaign);
  }

  /** Follows `leaderId`. Call this only for a message that only the leader of the current term sends. */
  #hearLeader(leaderId: NodeId): void {
    const isFound = this.#leaderId !== leaderId;
    this.#state = { role: 'follower' };
    this.#setLeader(leaderId);
    // A new timeout is drawn if failed elections lengthened the old one, or a reported leader exit shortened it.
    if (isFound || this.#contact.isDoubtful) this.#electionTimer.restart(this.#nowTick);
    else this.#electionTimer.postpone(this.#nowTick);
    this.#contact.heard(this.#nowTick);
  }

  // Events from the driver

  /**
   * Handles a completed disk write: a leader's new entries, or a candidate's own vote, now count towards the quorum.
   */
  writeCompleted(): void {
    this.leader?.advanceCommit();
    if (this.#state.role !== 'candidate' || !this.#persistence.isStateDurable) return;
    const { role, campaign } = this.#state;
    campaign.record(this.#id, true, false);
    this.#countVotes(role, campaign);
  }

  /**
   * Lets a leader recount acknowledgements with the new membership (quorum recount). Votes need no recount, because no
   * member campaigns before it has applied all committed membership entries (unapplied membership).
   */
  membershipApplied(): void {
    this.leader?.membershipChanged(this.#nowTick);
  }

  get role(): Role {
    return this.#state.role;
  }

  get leaderId(): NodeId | null {
    return this.#leaderId;
  }

  status(): Pick<
    RaftStatus,
    | 'termOpened'
    | 'quorumContactAgeTicks'
    | 'roomBytes'
    | 'leaderContactAgeTicks'
    | 'vouches'
    | 'servingAgeTicks'
    | 'transferTarget'
    | 'progress'
  > {
    const { leader } = this;
    return {
      termOpened: leader?.termOpened ?? false,
      quorumContactAgeTicks: leader?.quorumContactAgeTicks(this.#nowTick) ?? null,
      roomBytes: leader?.roomBytes() ?? 0,
      leaderContactAgeTicks: leader === null ? this.#contact.ageTicks(this.#nowTick) : 0,
      vouches: this.#contact.vouches(this.#nowTick),
      servingAgeTicks: this.#contact.servingAgeTicks(this.#nowTick),
      transferTarget: leader?.transferTarget ?? null,
      progress: leader?.view(this.#nowTick) ?? [],
    };
  }
}
