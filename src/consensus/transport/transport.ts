import type {
  Founder,
  JoinedMember,
  LearnerRole,
  Membership,
  NodeId,
  RaftMessage,
  Role,
  SnapshotMeta,
} from '../raft/types.ts';
import type { PeerChannel } from './channels.ts';

/**
 * One client write on its way to the leader. `command` is an encoded registry command without the leader's timestamp.
 */
export interface ForwardedCommand {
  /** A globally unique id. The state machine applies each request id once, however often the command is sent. */
  readonly requestId: string;
  readonly command: Uint8Array;
}

/**
 * A follower forwards its clients' writes to the leader. Success has no response: the follower learns the result when
 * it applies the log entry.
 */
export interface ForwardCommands {
  readonly type: 'forward-commands';
  /** The follower's applied index. An entry at or before this index can no longer give the follower a result. */
  readonly appliedIndex: number;
  readonly commands: readonly ForwardedCommand[];
}

/** The response to `ForwardCommands` for commands that were not proposed, and never will be because of that message. */
export interface ForwardRejected {
  readonly type: 'forward-rejected';
  /** The `appliedIndex` of the rejected `ForwardCommands` message. */
  readonly appliedIndex: number;
  readonly requestIds: readonly string[];
  /**
   * The error for the client. `null` means that the receiver does not lead, so the follower retries with the next
   * leader.
   */
  readonly error: ForwardedError | null;
}

/** The reason why a leader refused a write. The follower returns it to its client. */
export interface ForwardedError {
  /** An `ErrorCode` of the registry. */
  readonly code: string;
  readonly message: string;
  /** The request field that caused the error; empty if there is none. */
  readonly field: string;
  /** The delay after which the client should retry; 0 if there is no such advice. */
  readonly retryAfterSeconds: number;
}

/** A piece of a snapshot on its way to a follower. */
export interface SnapshotChunk {
  readonly type: 'snapshot-chunk';
  readonly term: number;
  readonly snapshot: SnapshotMeta;
  /**
   * `chunkCount`, `sizeBytes` and `checksum` describe the whole snapshot. They let the receiver tell when the snapshot
   * is complete, and whether a transfer can resume.
   */
  readonly chunkCount: number;
  readonly sizeBytes: number;
  readonly checksum: number;
  /** Which chunk this is, from 0. */
  readonly chunkIndex: number;
  /** CRC32C of `data`. */
  readonly chunkChecksum: number;
  readonly data: Uint8Array;
}

/** The receiver's response to a snapshot chunk. It reports how far the transfer has come. */
export interface SnapshotAck {
  readonly type: 'snapshot-ack';
  readonly term: number;
  readonly snapshotIndex: number;
  readonly snapshotTerm: number;
  readonly checksum: number;
  /** The index of the chunk that caused this acknowledgement. */
  readonly chunkIndex: number;
  /**
   * The next chunk that the receiver needs; `chunkCount` when it has all. An interrupted transfer resumes from here.
   */
  readonly nextChunkIndex: number;
  /** The receiver refuses the snapshot (older than its own commit, or its checksum does not match). */
  readonly rejected: boolean;
}

/** Returns the index up to which the sender of a report has both applied and stored the log. */
export function storedIndexOf({ appliedIndex, unsyncedEntries }: MemberReport): number {
  return appliedIndex - (unsyncedEntries ?? 0);
}

/**
 * The status that each member sends to all others about once a second, so that every member can serve `GET
 * /v1/cluster`.
 */
export interface MemberReport {
  readonly type: 'member-report';
  readonly role: Role;
  readonly leaderId: NodeId | null;
  readonly term: number;
  readonly commitIndex: number;
  readonly appliedIndex: number;
  /** How many of the applied entries the member has not stored yet, because its disk is slow. */
  readonly unsyncedEntries?: number | undefined;
  /**
   * A hash of all entries up to `appliedIndex` (`RegistryState.fingerprintAt`). It reveals members with different
   * histories.
   */
  readonly fingerprint: number;
  /** The rosters at `appliedIndex`. */
  readonly rosters?: { readonly digest: number; readonly bytes: number } | null | undefined;
  /** Whether a majority of the voters has the same rosters as the sender. */
  readonly hasMajorityRosters?: boolean | undefined;
  readonly version: string;
  readonly uptimeSeconds: number;
  /** The advertised client addresses. An address is empty if the member does not serve that API. */
  readonly restAddress: string;
  readonly grpcAddress: string;
  /** The member aborts when its heap grows beyond this. */
  readonly heapLimitBytes: number;
  /** The sender's clock, milliseconds since the Unix epoch: shows which member's clock is wrong. */
  readonly wallMs: number;
  /** When the sender became the leader, by its own clock; 0 if it does not lead. */
  readonly leadsSinceMs: number;
  /** The sender's load figures, in the order of `loadFigures`. An unknown figure is `NaN`. */
  readonly load: readonly number[];
  /** The last log index in the sender's snapshot; 0 without a snapshot. */
  readonly snapshotIndex: number;
  readonly snapshotBytes: number;
  readonly snapshotWallMs: number;
  /**
   * Whether the leader has confirmed none of the sender's reads for a while. The sender then cannot reach the leader,
   * and does not help it form a majority.
   */
  readonly cutOff: boolean;
  /** Whether the sender's disk is too slow to help a majority. The sender still serves requests and runs probes. */
  readonly diskStalled?: boolean | undefined;
  /** Members that the sender cannot send to. They may have stopped. */
  readonly unconnected: readonly NodeId[];
  /** Whether the disk of the sender's data directory is almost full. The sender stops when that disk is full. */
  readonly diskAlmostFull: boolean;
  /** The highest feature level that the sender supports. */
  readonly featureLevel: number;
  /** Digests of the options that must be equal on all members (`shared-options.ts`). */
  readonly optionDigests: readonly number[];
  /** How often the sender took over from a leader that failed, in the last 10 minutes. */
  readonly failovers: number;
  /** Members whose processes restart again and again, as the sender has counted. */
  readonly restarting: readonly NodeId[];
  /** Problems with the sender's data files, which only the sender can see. */
  readonly dataFindings: readonly ReportedFinding[];
  /** Problems with clients that the sender rejects. */
  readonly clientFindings: readonly ReportedFinding[];
  /** The member that leaves the cluster when the sender gets its vote; empty for none. */
  readonly replaces: string;
  readonly drained: boolean;
  /** The state of the lease clock. Only the leader sends it. */
  readonly leaseClock?: LeaseClockReport | null;
  /** The client that had most of the waiting work while the sender slowed the lease clock; empty for none. */
  readonly busiestClient?: string;
  /** What callers have reported to the sender about failed calls. */
  readonly testimonies?: readonly WireCallReport[];
  /** The heartbeats that the sender has refused in the last seconds. */
  readonly refusedHeartbeats?: readonly ReportedRefusal[];
}

interface ReportedRefusal {
  readonly address: string;
  readonly name: string;
  readonly id: string;
  readonly lacksRight: boolean;
  readonly error?: string | undefined;
  readonly isRival?: boolean | undefined;
  readonly firstMs: number;
  readonly lastMs: number;
}

interface ReportedFinding {
  readonly code: string;
  readonly members: readonly NodeId[];
  readonly message: string;
}

export interface LeaseClockReport {
  /** The speed of the lease clock during the last second, where 1 is real time. */
  readonly speed: number;
  /**
   * When the lease clock became slow, and when expiry was suspended, by the sender's wall clock; 0 if that is not the
   * case.
   */
  readonly slowSinceMs: number;
  readonly heldSinceMs: number;
  /** The member that has slowed the lease clock most; empty if there is none. */
  readonly slowest: string;
}

/** A leader's answer to the report of a member that applied other entries than the leader. That member must stop. */
export interface DifferentHistory {
  readonly type: 'different-history';
  readonly term: number;
  /** The leader's applied index. */
  readonly appliedIndex: number;
}

/**
 * Says which cluster the sender belongs to. It is the only message that is accepted between members of different
 * clusters, or from a member that has no cluster yet.
 */
export interface Introduction {
  readonly type: 'introduction';
  /** The members in the sender's configuration, itself included. */
  readonly configured: readonly NodeId[];
  /** The founders that the sender has stored; empty while it belongs to no cluster. */
  readonly founders: readonly Founder[];
  /** The sender takes part in consensus: every founder has stored this list. */
  readonly founded: boolean;
  /** The sender's data directory began with a backup. */
  readonly restored?: boolean | undefined;
  /** The last index of the data that the sender migrated from an earlier release (`Founder.migratedIndex`). */
  readonly migratedIndex?: number | undefined;
  /** The sender asks to be added to the cluster, or to be reached at another address than before. */
  readonly joins: boolean;
  /** The role that a joining sender asks for; absent for a voter. */
  readonly role?: LearnerRole | undefined;
  /** The incarnation of the lost data directory that a rejoining sender asks to replace. */
  readonly lostDirectory?: string | undefined;
  /** Where the others reach the sender, `host:port`. */
  readonly address: string;
  /** The sender's membership after the entry at `appliedIndex`; `null` unless the sender takes part in consensus. */
  readonly membership: Membership | null;
  readonly appliedIndex: number;
  /** The sender knows a leader of its cluster, so a majority of the members works. */
  readonly led?: boolean | undefined;
  /** The highest feature level that the sender supports. A peer that omits it is too old to take part. */
  readonly featureLevel?: number | undefined;
}

/**
 * Asks the leader for a change, on behalf of an operator or a new member. Only one of `remove`, `lead` and `join` is
 * set.
 */
export interface OperatorRequest {
  readonly type: 'operator-request';
  /** The member to remove from the cluster. */
  readonly remove: string;
  /** The member that should lead. */
  readonly lead: string;
  /** The member to add, or to reach at another address. */
  readonly join: JoinedMember | null;
  /** The incarnation of the lost data directory that the member in `join` replaces. */
  readonly lostDirectory?: string | undefined;
}

/** Asks for the page of the history that ends with a revision. A member that does not have it sends no response. */
export interface HistoryRequest {
  readonly type: 'history-request';
  readonly revision: number;
}

export interface HistoryPageMessage {
  readonly type: 'history-page';
  /** The events of the page, in the format of `event-page.ts`. */
  readonly data: Uint8Array;
}

/**
 * Asks a peer to probe health checks. A member asks when a failure needs a confirmation, and when its own probe has no
 * result. If the peer's probe has no result, the peer responds with an empty status, and with the reason as output.
 */
export interface ConfirmChecks {
  readonly type: 'confirm-checks';
  readonly checks: readonly { readonly id: number; readonly leaseId: number; readonly position: number }[];
}

export interface ChecksConfirmed {
  readonly type: 'checks-confirmed';
  readonly results: readonly { readonly id: number; readonly status: string; readonly output: string }[];
}

export type PeerMessage =
  | ConfirmChecks
  | ChecksConfirmed
  | Introduction
  | RaftMessage
  | ForwardCommands
  | ForwardRejected
  | SnapshotChunk
  | SnapshotAck
  | MemberReport
  | DifferentHistory
  | HistoryRequest
  | HistoryPageMessage
  | OperatorRequest;

/**
 * Identifies a member. It is sent with every batch of messages, and the receiver checks it against its own identity.
 */
export interface PeerIdentity {
  readonly clusterId: string;
  readonly nodeId: NodeId;
  readonly incarnation: string;
}

export interface TransportHandler {
  /**
   * Called once for each message, in the order in which this peer sent them on one channel; must not throw.
   * @param machine IP address from which the message came
   */
  receive(from: NodeId, incarnation: string, message: PeerMessage, machine: string): void;
  /** Called when a connection to `peer` has opened. Messages that are sent within this call arrive first. */
  connected(peer: NodeId): void;
  /** Messages to or from `peer` may be lost: a connection broke, or its queue overflowed. */
  unreachable(peer: NodeId): void;
  /**
   * Called, possibly several times, when the process of `peer` has ended: its address refuses connections. It is not
   * called for a connection that only broke, or for a machine that vanished.
   */
  exited(peer: NodeId): void;
  /**
   * Called for logging when this member and a peer refuse each other, for example over a wrong cluster, name or
   * version.
   */
  refused(peer: string, reason: string): void;
}

/** Why this member cannot send to a peer. */
export interface ConnectionProblem {
  /**
   * `refused` means that both members run, but their configurations do not match. `unanswered` means that nothing
   * responds at the peer's address.
   */
  readonly kind: 'refused' | 'unanswered';
  /** A sentence about the peer, such as "it does not answer at HOST:PORT". */
  readonly message: string;
}

/**
 * Carries messages between members. Delivery is at most once: messages may be lost, and order holds only within one
 * connection. Snapshot chunks and their acknowledgements use a separate connection (a channel), so that they never delay a
 * heartbeat.
 */
export interface Transport {
  /** Begins to listen and to connect. @throws when the address cannot be bound. */
  start(identity: PeerIdentity, handler: TransportHandler): Promise<void>;
  /** Connects to a member that joined the cluster, or that has another address now. A configured address is tried as well. */
  connect(peer: NodeId, address: string): void;
  /** Closes the connections to a peer and forgets it. */
  disconnect(peer: NodeId): void;
  /**
   * Queues a message; never blocks and never throws. Drops it, and reports `unreachable`, when the queue is full.
   * @param mayWait lets the message wait a few milliseconds, so that it can share a batch with the next message
   * @returns false only if the message was dropped at once, so that it can never arrive. True promises no delivery
   */
  send(to: NodeId, message: PeerMessage, mayWait?: boolean): boolean;
  /** Bytes queued for a peer on one channel, or on both. */
  queuedBytes(to: NodeId, channel?: PeerChannel): number;
  /**
   * Returns why this member cannot send to `peer`; `null` while it is connected, or the interruption is still short.
   */
  problemWith(peer: NodeId): ConnectionProblem | null;
  close(): Promise<void>;
}

/**
 * Raise this version for a change of the peer protocol that older members would misread. Changes of the log and the
 * snapshots use feature levels instead.
 */
export const PROTOCOL_VERSION = 6;

/** The message `Testimony` of `raft.proto`. */
type WireCallReport = Readonly<
  Record<
    'callerName' | 'callerId' | 'environment' | 'address' | 'client' | 'sender' | 'name' | 'id' | 'failure',
    string
  > &
    Record<'leaseId' | 'calls' | 'failures' | 'atMs' | 'sinceMs' | 'reportedMs', number> & {
      unsent?: number;
      leadMs?: number | undefined;
      isCrossing?: boolean | undefined;
      shortage?: string;
      firstAttempts?: number | undefined;
      firstFailures?: number | undefined;
      mixedFailures?: boolean | undefined;
      laterAttempts?: number | undefined;
      laterFirstAttempts?: number | undefined;
    }
>;
