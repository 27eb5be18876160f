/**
 * The types of the consensus core. They are plain data, and do not depend on sockets, disks, clocks or the registry.
 * Terms follow Ongaro's dissertation, "Consensus: Bridging Theory and Practice" (2014).
 */

/**
 * A member's name. It is unique in its cluster, never reused and never empty. If a replacement took the old name, a
 * member that was offline during the replacement could mistake the new member for the old one.
 */
export type NodeId = string;

/**
 * - `command`: opaque bytes for the state machine
 * - `term-opening`: the first entry of a leader's term; its payload comes from `RaftConfig.openTerm`
 * - `membership`: a `Membership`, encoded by `membership.ts`
 */
export type EntryKind = 'command' | 'term-opening' | 'membership';

/** One slot of the replicated log. Immutable: the same object is shared by log, storage and transport. */
export interface Entry {
  /** The position in the log. Indexes start at 1 and have no gaps. */
  readonly index: number;
  /** The term of the leader that created the entry. Terms never decrease along the log. */
  readonly term: number;
  readonly kind: EntryKind;
  readonly data: Uint8Array;
}

/** The state that a member must store on disk before it sends a message that depends on it (paper, figure 2). */
export interface HardState {
  /** The latest term that the member has seen. It never decreases. */
  readonly term: number;
  /** Candidate that got this member's vote in `term`; `null` while none did. Kept when stepping down within a term. */
  readonly votedFor: NodeId | null;
  /**
   * The commit index at the time of the write. It is stored lazily, so it is only a lower bound. It never decreases.
   */
  readonly commitIndex: number;
}

/** A member of a new cluster, with the data directory that it had when the cluster was founded. */
export interface Founder {
  readonly id: NodeId;
  readonly incarnation: string;
  /** Whether this founder starts from a backup, which it sends to the others. At most one founder does. */
  readonly restored?: boolean | undefined;
  /**
   * The last index of the data that this founder migrated from an earlier release. That data takes the role of a
   * backup. If several founders have such data, the highest index wins.
   */
  readonly migratedIndex?: number | undefined;
}

/**
 * The reason why a member does not vote. The core treats all these members as learners.
 * - `standby`: it waits to replace a voter
 * - `replica`: it never becomes a voter
 * - `returning`: it is a voter that lost its data, and votes again once it has caught up
 */
export type LearnerRole = 'standby' | 'replica' | 'returning';

/** A member that joined the cluster after it was founded, or a founder of a cluster whose members have changed since. */
export interface JoinedMember extends Founder {
  /** The `host:port` at which the other members reach this member. */
  readonly address: string;
  /**
   * Whether `address` was copied from the leader's `--peers`. Such an address is used only by members whose own
   * `--peers` do not list this founder.
   */
  readonly isConfigured?: boolean | undefined;
  /** The role is absent for a voter, and for a new member that becomes a voter once it has caught up. */
  readonly role?: LearnerRole | undefined;
  /** How often its data directory was replaced; 0 if absent. It changes only while the member does not vote. */
  readonly generation?: number | undefined;
}

/**
 * The members of a cluster. `votersOutgoing` is not empty only while a joint change is under way (dissertation, section
 * 4.3): then every decision needs a majority of both halves. `learners` receive the log and never vote; `learnersNext`
 * are outgoing voters that become learners when the joint phase ends.
 */
export interface Membership {
  readonly voters: readonly NodeId[];
  readonly votersOutgoing: readonly NodeId[];
  readonly learners: readonly NodeId[];
  readonly learnersNext: readonly NodeId[];
  /** All members that ever joined, sorted by id. Members that left stay listed, so that no name is used twice. */
  readonly joined: readonly JoinedMember[];
}

/** The target of a membership change. */
export type NextMembership = Pick<Membership, 'voters' | 'learners' | 'joined'>;

/** Describes the prefix of the log that a snapshot replaces. */
export interface SnapshotMeta {
  /** Last index that the snapshot includes; 0 for the empty snapshot of a new cluster. */
  readonly index: number;
  /** Term of the entry at `index`; 0 for the backup that a restored cluster began with. */
  readonly term: number;
  /** The membership at `index`. It overrides any older membership (snapshot membership). */
  readonly membership: Membership;
}

/** Where the log begins: the position just before its first kept entry. */
export interface LogStart {
  readonly index: number;
  readonly term: number;
}

/**
 * The state that storage recovered and verified at startup. `logStart.index <= snapshot.index <= last entry's index`.
 */
export interface RestoredState {
  readonly hardState: HardState;
  readonly snapshot: SnapshotMeta;
  /** The log may start before the snapshot, because some older entries are kept for followers that lag a little. */
  readonly logStart: LogStart;
  /** The entries from `logStart.index + 1` on, without gaps. */
  readonly entries: readonly Entry[];
}

/** The term and log index that a member has confirmed to a peer. Both are on its disk, so a crash cannot lower them. */
export interface Acknowledged {
  /** The highest term in the member's messages. A member stores a term before it sends a message of that term. */
  readonly acknowledgedTerm: number;
  /** The highest index that the member reported as both applied and stored. */
  readonly acknowledgedIndex: number;
  /** The generation of the data directory that acknowledged these values (`JoinedMember.generation`); 0 if absent. */
  readonly generation?: number | undefined;
}

interface Addressed {
  readonly from: NodeId;
  readonly to: NodeId;
  /** The sender's term; for a pre-vote request, the term it would campaign in. */
  readonly term: number;
}

/** A follower's message to its leader that need not wait for a slow disk. See `Persistence.runsAhead`. */
interface MayBeUnsynced {
  /** True if the message describes only the sender's memory. A crash may take back its term and its entries. */
  readonly unsynced?: boolean | undefined;
}

export interface VoteRequest extends Addressed, Acknowledged {
  readonly type: 'pre-vote-request' | 'vote-request';
  readonly lastLogIndex: number;
  readonly lastLogTerm: number;
  /**
   * True if the leader asked for this campaign (`timeout-now`). Voters then vote even though they have a working
   * leader.
   */
  readonly transfer: boolean;
}

export interface VoteResponse extends Addressed, Acknowledged {
  readonly type: 'pre-vote-response' | 'vote-response';
  readonly granted: boolean;
  /**
   * Whether the voter recently saw a working leader (`RaftStatus.vouches`). A new leader detects a cold start from
   * this.
   */
  readonly vouches: boolean;
  /** How long ago the voter last saw a working leader. The node adds and reads this field, and the core ignores it. */
  readonly leaderlessMs?: number | undefined;
  /**
   * The index of the last entry that the voter knows to be committed. Without it, a restarted candidate may not know
   * that a membership change is complete, and wait in vain for the vote of a member that left.
   */
  readonly commitIndex: number;
  readonly commitTerm: number;
}

export interface AppendRequest extends Addressed {
  readonly type: 'append-request';
  readonly prevLogIndex: number;
  readonly prevLogTerm: number;
  readonly commitIndex: number;
  readonly entries: readonly Entry[];
  /** True if the request only reports a new commit index. The follower then responds only to reject it. */
  readonly commitOnly?: boolean;
}

export interface AppendResponse extends Addressed, MayBeUnsynced {
  readonly type: 'append-response';
  /** Whether the entry at `prevLogIndex` matched. */
  readonly accepted: boolean;
  /**
   * If the append was accepted, this is the last index that the follower has stored and that matches the leader's log.
   * If it was rejected, this is the request's `prevLogIndex`.
   */
  readonly index: number;
  /**
   * In a rejection, this is the largest index at or before `index` where the logs may still agree. `hintTerm` is the
   * follower's term at that index.
   */
  readonly hintIndex: number;
  readonly hintTerm: number;
}

export interface HeartbeatRequest extends Addressed, Acknowledged {
  readonly type: 'heartbeat-request';
  /** The leader's commit index, limited to what this follower has acknowledged in this term. */
  readonly commitIndex: number;
  /** Term of the entry at `commitIndex`; 0 when the leader's log begins after it. */
  readonly commitTerm: number;
  /**
   * The leader's latest read round, which grows within a term. A response confirms this round and all earlier rounds.
   */
  readonly readRound: number;
}

export interface HeartbeatResponse extends Addressed, MayBeUnsynced {
  readonly type: 'heartbeat-response';
  readonly readRound: number;
  /**
   * The follower's progress for the lease clock, which decides how fast leases age. The core neither sets nor reads it.
   */
  readonly served?: { readonly servedMs: number; readonly cleanMs: number } | null;
}

/** The leader asks its successor to campaign at once (dissertation, section 3.10). */
export interface TimeoutNow extends Addressed {
  readonly type: 'timeout-now';
}

/** A follower asks its leader for a read index. `context` is never used twice by one process (read context reuse). */
export interface ReadIndexRequest extends Addressed, MayBeUnsynced {
  readonly type: 'read-index-request';
  readonly context: number;
}

/** `index` is `null` when the receiver does not lead, or stopped leading before it could confirm the read. */
export interface ReadIndexResponse extends Addressed {
  readonly type: 'read-index-response';
  readonly context: number;
  readonly index: number | null;
}

/**
 * A local message that is never sent: the node passes it to the core once it has verified and staged a whole snapshot.
 */
export interface SnapshotReceived extends Addressed {
  readonly type: 'snapshot-received';
  readonly snapshot: SnapshotMeta;
}

/** The messages that members send to each other. */
export type RaftMessage =
  | VoteRequest
  | VoteResponse
  | AppendRequest
  | AppendResponse
  | HeartbeatRequest
  | HeartbeatResponse
  | TimeoutNow
  | ReadIndexRequest
  | ReadIndexResponse;

/** The circumstances in which a new leader opens its term. */
export interface TermOpening {
  readonly term: number;
  /**
   * False after a cold start, when neither the leader nor any voter that elected it has recently seen a working leader.
   */
  readonly vouched: boolean;
}

/** The settings of the core. All durations are in ticks, and the node decides how long a tick is. */
export interface RaftConfig {
  readonly id: NodeId;
  /**
   * Returns the generation of this member's data directory (`JoinedMember.generation`); 0 if absent. It is a function
   * because the value is known only after the member has joined.
   */
  readonly generation?: (() => number) | undefined;
  /**
   * True if no other member can have joined this member. If it is also the only voter, it campaigns without a timeout.
   */
  readonly isAlone: boolean;
  /** Election timeout, randomised to `[electionTicks, 2 * electionTicks)`. Also the CheckQuorum period. */
  readonly electionTicks: number;
  readonly heartbeatTicks: number;
  /** The most payload bytes in one append request. A larger entry is sent alone. */
  readonly maxBytesPerAppend: number;
  /** The most unacknowledged append requests to one follower. */
  readonly maxInflightAppends: number;
  readonly maxInflightBytes: number;
  /** The most payload bytes that may be proposed but not committed. Further proposals are refused. */
  readonly maxUncommittedBytes: number;
  /** The most payload bytes of committed entries in one `Ready`. A larger entry is returned alone. */
  readonly maxBytesPerApply: number;
  /** A leader whose write has been under way for this long steps down (leader disk stall). */
  readonly writeStallTicks: number;
  /** How much memory a follower may fill with entries while it runs ahead of its slow disk. The default is 0. */
  readonly maxUnsyncedBytes?: number | undefined;
  /** How long `RaftStatus.vouches` stays true after the member last saw a working leader. */
  readonly vouchTicks: number;
  /** Called for each message that was dropped because no correct member sends it. Must not call back into the core. */
  readonly dropped: (from: NodeId, reason: string) => void;
  /** Returns an integer in `[0, bound)`. The core's only source of randomness. */
  readonly randomInteger: (bound: number) => number;
  /** Makes the payload of the `term-opening` entry. Must not call back into the core. */
  readonly openTerm: (opening: TermOpening) => Uint8Array;
  /** Encodes the entries that a leader appends into the form in which they are sent and stored, and returns them. */
  readonly seal: (entries: readonly Entry[]) => readonly Entry[];
}

export type ProposalRefusal = 'not-leader' | 'transferring' | 'too-much-uncommitted';

export type ProposeResult =
  | { readonly ok: true; readonly firstIndex: number; readonly term: number }
  | { readonly ok: false; readonly reason: ProposalRefusal };

/** `busy`: the last change is not complete, or this leader has not committed anything in its term yet. */
export type ChangeResult = 'begun' | 'not-leader' | 'busy';

/**
 * A batch for the disk. The node must sync all of it before it calls `writeCompleted(id)`. Only one write runs at a
 * time.
 */
export interface LogWrite {
  readonly id: number;
  readonly hardState: HardState | null;
  /**
   * Consecutive entries that replace whatever is stored from `entries[0].index` on. The list may be empty: the write
   * then stores only the hard state, or nothing, but still completes in order.
   */
  readonly entries: readonly Entry[];
  /** A received snapshot that replaces the whole log and state. If it is set, `entries` is empty. */
  readonly snapshot: SnapshotMeta | null;
}

/** A read whose index is confirmed. Serve it once the state machine has applied `index`. */
export interface ReadState {
  readonly context: number;
  /**
   * The read index; `null` if the read could not be confirmed because the leader was lost. Retry with a new context.
   */
  readonly index: number | null;
}

/** What the node has to do now, in this order: send, begin the write, apply, answer reads. */
export interface Ready {
  /**
   * Messages that can be sent at once. Messages that depend on an unfinished write are withheld until `writeCompleted`.
   */
  readonly messages: readonly RaftMessage[];
  readonly write: LogWrite | null;
  /**
   * Entries to apply, in order. Each is committed and returned exactly once, but a follower with a slow disk may not
   * have stored it yet. The next batch follows when `applied` has confirmed this batch.
   */
  readonly committedEntries: readonly Entry[];
  /** A snapshot that is now durable and has to be restored into the state machine before anything is applied. */
  readonly restoreSnapshot: SnapshotMeta | null;
  readonly readStates: readonly ReadState[];
  /** Followers that need a snapshot. The node sends its latest snapshot, and then calls `snapshotFinished`. */
  readonly snapshotsWanted: readonly NodeId[];
}

export type Role = 'follower' | 'pre-candidate' | 'candidate' | 'leader';

export interface PeerProgress {
  readonly id: NodeId;
  readonly mode: 'probe' | 'replicate' | 'snapshot';
  readonly matchIndex: number;
  readonly nextIndex: number;
  readonly inflightAppends: number;
  /** Whether the peer has responded within the last election timeout. */
  readonly recentlyActive: boolean;
  readonly learner: boolean;
}

/** The part of the status that is cheap to compute, because the node reads it after every step. */
export interface RaftStanding {
  readonly term: number;
  readonly role: Role;
  readonly leaderId: NodeId | null;
  readonly membership: Membership;
}

/** A view of the core for drivers, metrics and tests. */
export interface RaftStatus extends RaftStanding {
  readonly id: NodeId;
  readonly votedFor: NodeId | null;
  readonly commitIndex: number;
  readonly lastIndex: number;
  /** The last index that is durable on this member. */
  readonly stableIndex: number;
  readonly appliedIndex: number;
  /** The position just before the log on disk. After `evict`, the log in memory begins later. */
  readonly logStart: LogStart;
  readonly snapshotIndex: number;
  /** Whether this member leads and has committed an entry of its own term. */
  readonly termOpened: boolean;
  /** The number of ticks within which a whole quorum has responded; `null` unless this member leads. */
  readonly quorumContactAgeTicks: number | null;
  /** Payload bytes that a proposal may have now; 0 unless this member leads. */
  readonly roomBytes: number;
  /** Ticks since this member last heard from a leader of its current term; 0 on the leader; `null` if never. */
  readonly leaderContactAgeTicks: number | null;
  /**
   * Whether this member saw a working leader within `vouchTicks`, that is, a leader that committed an entry of its
   * term.
   */
  readonly vouches: boolean;
  /** Ticks since this member last saw a working leader; `null` if it has seen none since its process started. */
  readonly servingAgeTicks: number | null;
  readonly transferTarget: NodeId | null;
  /** The progress of each peer, sorted by id. The list is empty unless this member leads. */
  readonly progress: readonly PeerProgress[];
}

/** The consensus core as its driver sees it. Every method is synchronous, and all I/O is requested through `Ready`. */
export interface RaftCore {
  /** Advances the logical clock by one tick. */
  tick(): void;
  /**
   * Reports ticks that were skipped because the process was paused or busy. They count only against `vouchTicks`.
   * Timers ignore them, so that messages that arrived during the pause are handled first. Call this before `step` gets
   * those messages.
   */
  missedTicks(count: number): void;
  /**
   * @throws DataLossError when the message proves that this member lost data that it had acknowledged
   * @throws DifferentHistoryError when the leader has committed other entries than this member
   */
  step(message: RaftMessage | SnapshotReceived): void;
  /** Appends each command to the leader's log as an entry of its own. Either all commands are appended or none. */
  propose(commands: readonly Uint8Array[]): ProposeResult;
  /**
   * Why commands of this size would be refused now; `null` if they would be appended.
   * @param share the fraction of `maxUncommittedBytes` that may be in use afterwards
   */
  refusalOf(sizeBytes: number, share: number): ProposalRefusal | null;
  /**
   * Begins a membership change. A change of voters takes two entries (dissertation, section 4.3), and the leader
   * appends the second entry by itself.
   */
  changeMembership(next: NextMembership): ChangeResult;
  /** Sets the initial voters of the log. Call this before the member takes part in the cluster. */
  begin(voters: readonly NodeId[]): void;
  /** Entries that are in the log and not applied here. */
  unapplied(): readonly Entry[];
  /** Asks for a read index; the answer comes as a `ReadState`, from the leader when this is a follower. */
  readIndex(context: number): void;
  /**
   * Transfers leadership to a voter, and gives up after an election timeout. It does nothing unless this member leads.
   */
  transferLeadership(to: NodeId): void;
  hasReady(): boolean;
  /** Returns the pending work for the node. Each item is returned exactly once. */
  takeReady(): Ready;
  /** Reports that the write with this id is durable. */
  writeCompleted(id: number): void;
  /** Reports that the state machine has applied everything up to `index`. */
  applied(index: number): void;
  /**
   * Reports that the snapshot `meta` is durable on this member. Entries up to `keepAfterIndex` are dropped from memory.
   */
  compact(meta: SnapshotMeta, keepAfterIndex: number): void;
  /**
   * Drops applied entries up to `throughIndex` from memory, although no snapshot covers them. They stay on disk for a
   * restart. A leader keeps the entries that one of its peers lacks. If a peer needs a dropped entry later, it appears in
   * `snapshotsWanted`, and must get a snapshot for whose index `termAt` still returns a term.
   */
  evict(throughIndex: number): void;
  /** See `RaftLog.startOfLast`. */
  startOfLast(maxBytes: number, through: number): number;
  /** Reports that the transfer of the snapshot at `snapshotIndex` to `peer` has ended. */
  snapshotFinished(peer: NodeId, outcome: 'completed' | 'failed', snapshotIndex: number): void;
  /** Reports that the transport lost messages to `peer`. The leader falls back to probing that peer. */
  reportUnreachable(peer: NodeId): void;
  /** The process of `peer` has ended. Followers of such a leader campaign without waiting for an election timeout. */
  reportExited(peer: NodeId): void;
  /** A peer reported that it has applied and stored the log up to `index`. */
  reportApplied(peer: NodeId, index: number): void;
  standing(): RaftStanding;
  status(): RaftStatus;
  /** The membership in force at `index` (committed or snapshot), for a snapshot taken there. */
  membershipAt(index: number): Membership;
  /** Returns the term of the entry at `index`, or `null` if the log does not contain that index. */
  termAt(index: number): number | null;
}
