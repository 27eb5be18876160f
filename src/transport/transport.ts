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
import type { Lane } from './limits.ts';

/** One client write on its way to the leader. The bytes are a registry command without its stamp. */
export interface ForwardedCommand {
  /** Unique forever; the state machine applies a request id once, however often it is sent. */
  readonly requestId: string;
  readonly command: Uint8Array;
}

/** A follower hands its clients' writes to the leader. The answer is the entry itself, when the follower applies it. */
export interface ForwardCommands {
  readonly type: 'forward-commands';
  /** What the follower has applied. An entry at or before this index is no answer to it any more. */
  readonly appliedIndex: number;
  readonly commands: readonly ForwardedCommand[];
}

/** These commands were not proposed and never will be through this message. */
export interface ForwardRejected {
  readonly type: 'forward-rejected';
  /** Of that message. */
  readonly appliedIndex: number;
  readonly requestIds: readonly string[];
  /** For the client. `null`: the receiver does not lead, so the writes go to the next leader. */
  readonly error: ForwardedError | null;
}

/** Why a leader refused a write: what the client of the follower is told. */
export interface ForwardedError {
  /** An `ErrorCode` of the registry. */
  readonly code: string;
  readonly message: string;
  /** Empty when the error is about no field. */
  readonly field: string;
  /** 0 when the client is not told when to retry. */
  readonly retryAfterSeconds: number;
}

/** A piece of a snapshot on its way to a follower. */
export interface SnapshotChunk {
  readonly type: 'snapshot-chunk';
  readonly term: number;
  readonly snapshot: SnapshotMeta;
  /** Of the whole snapshot, so that the receiver can tell when it is complete and whether a transfer can resume. */
  readonly chunkCount: number;
  readonly sizeBytes: number;
  readonly checksum: number;
  /** Which chunk this is, from 0. */
  readonly chunkIndex: number;
  /** CRC32C of `data`. */
  readonly chunkChecksum: number;
  readonly data: Uint8Array;
}

/** The receiver's answer to a chunk: where it stands. */
export interface SnapshotAck {
  readonly type: 'snapshot-ack';
  readonly term: number;
  readonly snapshotIndex: number;
  readonly snapshotTerm: number;
  readonly checksum: number;
  /** The chunk that this answers. */
  readonly chunkIndex: number;
  /** The next chunk that the receiver needs; `chunkCount` when it has all. Lets a broken transfer resume. */
  readonly nextChunkIndex: number;
  /** The receiver refuses the snapshot (older than its own commit, or its checksum does not match). */
  readonly rejected: boolean;
}

/** What each member tells all others about once a second, so that every member can answer `GET /v1/cluster`. */
export interface MemberReport {
  readonly type: 'member-report';
  readonly role: Role;
  readonly leaderId: NodeId | null;
  readonly term: number;
  readonly commitIndex: number;
  readonly appliedIndex: number;
  /** Stands for all entries up to `appliedIndex` (`RegistryState.fingerprintAt`). */
  readonly fingerprint: number;
  readonly version: string;
  readonly uptimeSeconds: number;
  /** Advertised client addresses; empty when not served. */
  readonly restAddress: string;
  readonly grpcAddress: string;
  /** The member aborts when its heap grows beyond this. */
  readonly heapLimitBytes: number;
  /** The sender's clock, milliseconds since the Unix epoch: shows which member's clock is wrong. */
  readonly wallMs: number;
  /** When the sender became the leader, by its own clock; 0 if it does not lead. */
  readonly leadsSinceMs: number;
  /** In the order of `loadFigures`; `NaN` where unknown. */
  readonly load: readonly number[];
  /** Of its last log entry; 0 without a snapshot. */
  readonly snapshotIndex: number;
  readonly snapshotBytes: number;
  readonly snapshotWallMs: number;
  /** The leader has confirmed no reads of the sender for a while. So the sender cannot send to it, and cannot vote with it. */
  readonly cutOff: boolean;
  /** Members that the sender cannot send to. They may have stopped. */
  readonly unconnected: readonly NodeId[];
  /** The sender stops when the disk under its data directory is full. */
  readonly diskAlmostFull: boolean;
  /** The greatest one that the sender supports. */
  readonly featureLevel: number;
  /** Of the options that all members need to have alike (`shared-options.ts`). */
  readonly optionDigests: readonly number[];
  /** How often the sender took over from a leader that failed, in the last 10 minutes. */
  readonly failovers: number;
  /** Members whose processes restart again and again, as the sender has counted. */
  readonly restarting: readonly NodeId[];
  /** What is wrong with the files of the sender, which only it can see. */
  readonly dataFindings: readonly ReportedFinding[];
  /** About clients that the sender rejects. */
  readonly clientFindings: readonly ReportedFinding[];
  /** Both as text, which is all that earlier releases send and read. */
  readonly dataAdvice: string;
  readonly clientAdvice: string;
  /** The member that leaves the cluster when the sender gets its vote; empty for none. */
  readonly replaces: string;
  readonly drained: boolean;
  /** Only from a leader. */
  readonly leaseClock?: LeaseClockReport | null;
}

interface ReportedFinding {
  readonly code: string;
  readonly members: readonly NodeId[];
  readonly message: string;
}

export interface LeaseClockReport {
  /** In the last second. 1: as fast as real time. */
  readonly speed: number;
  /** By the sender's clock; 0 if the lease clock is not slow, or expiry is not held. */
  readonly slowSinceMs: number;
  readonly heldSinceMs: number;
  /** The member that has delayed the lease clock most; empty for none. */
  readonly slowest: string;
}

/** A leader's answer to the report of a member that applied other entries than the leader. That member must stop. */
export interface DifferentHistory {
  readonly type: 'different-history';
  readonly term: number;
  /** What the leader has applied. */
  readonly appliedIndex: number;
}

/**
 * Says which cluster the sender belongs to. It is the only message that counts between members that do not belong to the
 * same cluster, or to none yet.
 */
export interface Introduction {
  readonly type: 'introduction';
  /** The members in the sender's configuration, itself included. */
  readonly configured: readonly NodeId[];
  /** As stored by the sender; empty while it belongs to no cluster. */
  readonly founders: readonly Founder[];
  /** The sender takes part in consensus: every founder has stored this list. */
  readonly founded: boolean;
  /** The sender's data directory began with a backup. */
  readonly restored?: boolean | undefined;
  /** As `Founder.migratedIndex`. */
  readonly migratedIndex?: number | undefined;
  /** The sender asks to be added to the cluster, or to be reached at another address than before. */
  readonly joins: boolean;
  /** With `joins`: the role that the sender asks for; absent for a voter. */
  readonly role?: LearnerRole | undefined;
  /** With `joins`: the sender asks to take the place of this data directory, which had its name. */
  readonly lostDirectory?: string | undefined;
  /** Where the others reach the sender, `host:port`. */
  readonly address: string;
  /** Of a sender that takes part, after the entry at `appliedIndex`; otherwise `null`. */
  readonly membership: Membership | null;
  readonly appliedIndex: number;
  /** The sender knows a leader of its cluster, so a majority of the members works. */
  readonly led?: boolean | undefined;
  /** The greatest one that the sender supports: the first leader needs it before members send reports. */
  readonly featureLevel?: number | undefined;
}

/** An operator of the sender, or a new member, asks the leader for one of these; the others are empty. */
export interface OperatorRequest {
  readonly type: 'operator-request';
  /** The member to remove from the cluster. */
  readonly remove: string;
  /** The member that should lead. */
  readonly lead: string;
  /** The member to add, or to reach at another address. */
  readonly join: JoinedMember | null;
  /** With `join`: the lost data directory of this member. */
  readonly lostDirectory?: string | undefined;
}

/** Asks for the page of the history that ends with a revision. A member that does not have it sends no response. */
export interface HistoryRequest {
  readonly type: 'history-request';
  readonly revision: number;
}

export interface HistoryPage {
  readonly type: 'history-page';
  /** As `encodeEvents` writes them. */
  readonly data: Uint8Array;
}

/** Asks for probes of checks that have failed at the sender. A probe without a result gets no response. */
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
  | HistoryPage
  | OperatorRequest;

/** Who is speaking. Sent with every batch of messages and checked against the receiver's own. */
export interface PeerIdentity {
  readonly clusterId: string;
  readonly nodeId: NodeId;
  readonly incarnation: string;
}

export interface TransportHandler {
  /**
   * Called once for each message, in the order in which this peer sent them on one lane; must not throw.
   * @param machine IP address from which the message came
   */
  receive(from: NodeId, incarnation: string, message: PeerMessage, machine: string): void;
  /** What is sent to `peer` within this call arrives first on a new connection. */
  connected(peer: NodeId): void;
  /** Messages to or from `peer` may be lost: a connection broke, or its queue overflowed. */
  unreachable(peer: NodeId): void;
  /**
   * The process of `peer` has ended: its address refuses connections. Not called for a connection that only broke, nor for a
   * machine that vanished. May come several times.
   */
  exited(peer: NodeId): void;
  /** A peer refused this member, or was refused: wrong cluster, wrong name, unknown protocol version. For the log. */
  refused(peer: string, reason: string): void;
}

/** Why this member cannot send to a peer. */
export interface ConnectionProblem {
  /** `refused`: both run, and their configurations do not match. `unanswered`: nobody answers at the peer's address. */
  readonly kind: 'refused' | 'unanswered';
  /** About the peer: "it does not answer at HOST:PORT". */
  readonly message: string;
}

/**
 * How members talk. Delivery is at most once: messages may be lost, and order holds only within one connection.
 * Snapshot chunks and their acks travel on a lane of their own, so that they never stand before a heartbeat.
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
   * @param mayWait a few milliseconds for the next message, to travel with it
   */
  send(to: NodeId, message: PeerMessage, mayWait?: boolean): void;
  /** Bytes queued for a peer on one lane, or on both. */
  queuedBytes(to: NodeId, lane?: Lane): number;
  /** `null` while this member is connected to `peer`, and while an interruption is short. */
  problemWith(peer: NodeId): ConnectionProblem | null;
  close(): Promise<void>;
}

/** Raised with a change of the peer protocol that older members would misread. Log and snapshots have feature levels. */
export const PROTOCOL_VERSION = 6;
