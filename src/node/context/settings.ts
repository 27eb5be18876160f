import type { HistoryLimits } from '../../history/history.ts';
import type { TtlPolicy } from '../../model/lease-times.ts';
import type { MemberRole } from '../../model/member-role.ts';
import type { NodeId } from '../../raft/types.ts';

export interface WatchLimits extends HistoryLimits {
  /** See `WatchHub.queuedEvents`. */
  readonly queuedEvents: number;
}

/** What a backup says about the options of its member. It has no secrets. */
export interface RestoreOptions {
  /** Where that member listens for clients. */
  readonly host?: string | undefined;
  /** Those that an invitation passes on, by name. */
  readonly options?: Readonly<Record<string, string | number | boolean>> | undefined;
  /** Whether writes need a token. */
  readonly hasToken?: boolean | undefined;
}

/** All that one member needs to know before it starts. Validated by whoever makes it (`src/config/`). */
export interface MemberSettings {
  readonly nodeId: NodeId;
  readonly clusterId: string;
  /** The voters of a new cluster, this member included. They count until the cluster is founded (membership persistence). */
  readonly initialVoters: readonly NodeId[];
  /** A new data directory joins the running cluster of the other `initialVoters`, and does not found one. */
  readonly joins: boolean;
  /** As what a new data directory joins; as a voter if absent. Afterwards, the cluster decides. */
  readonly role?: MemberRole | undefined;
  /** An empty or damaged data directory takes the place of the lost one, if the cluster works without it. */
  readonly rejoins?: boolean | undefined;
  /** While this member leads, a standby replaces a voter that has not responded for this long; never if absent. */
  readonly replaceAfterMs?: number | undefined;
  /** The member that leaves the cluster when this one gets its vote. */
  readonly replaces?: string | undefined;
  /** How long a new member listens for a cluster that has it before it founds one; not at all if absent. */
  readonly listenMs?: number | undefined;
  /** Where the others reach this member, `host:port`. */
  readonly peerAddress: string;
  /** The addresses in `--peers`. */
  readonly peers?: ReadonlyMap<string, string> | undefined;
  /** This member cannot start without its data directory, because its options are in it. */
  readonly needsDataDir?: boolean | undefined;

  readonly tickMs: number;
  /** Election timeout, randomised to one to two times this. */
  readonly electionTimeoutMs: number;
  readonly raftHeartbeatMs: number;

  /** A snapshot is taken after this many applied entries, or this many bytes of them, whichever comes first. */
  readonly snapshotEveryEntries: number;
  readonly snapshotEveryBytes: number;
  /** Entries kept before a snapshot, for followers that lag a little. */
  readonly keepEntries: number;
  /** Size of one message of a snapshot transfer; 256 KiB if absent. */
  readonly snapshotChunkBytes?: number | undefined;

  readonly ttlPolicy: TtlPolicy;
  readonly validateDependencies: boolean;

  /** A call that names no timeout of its own fails after this. */
  readonly requestTimeoutMs: number;
  /** How long a call waits for a leader to appear before it fails as `service_unavailable`. */
  readonly leaderWaitMs: number;
  /** Writes that wait for their entry; beyond it, new ones are refused at once. */
  readonly maxPendingWrites: number;

  /** Heap that this process may use. Buffers and the default of `maxStateBytes` are shares of it. */
  readonly heapLimitBytes: number;
  /** Quotas of the whole cluster. Above one of them the leader rejects new registrations. */
  readonly maxInstances: number;
  /** Estimated memory of all registrations; `null`: a share of the smallest heap that a member reports. */
  readonly maxStateBytes: number | null;

  /** The production limits where absent. */
  readonly watchLimits?: Partial<WatchLimits> | undefined;

  readonly version: string;
  /** The greatest feature level that this member supports: the latest one if absent. Only tests have older members. */
  readonly featureLevel?: number | undefined;
  /** Made by `digestsOf`; none if absent. */
  readonly optionDigests?: readonly number[] | undefined;
  /** Written into each backup. */
  readonly forRestore?: RestoreOptions | undefined;
  /** Shown to other members and to clients; empty when not served. */
  readonly restAddress: string;
  readonly grpcAddress: string;
  /** That this member listens on. No probe may reach them. */
  readonly ports?: readonly number[] | undefined;
}

export function ticksOf(durationMs: number, { tickMs }: MemberSettings): number {
  return Math.max(1, Math.round(durationMs / tickMs));
}

/** How long a member vouches for what it witnessed: shorter than any restart of a whole cluster should matter. */
export const vouchMs = 60_000;

/** An idle leader writes its lease clock to the log this often, so that a change of leader prolongs no lease by more. */
export const clockEntryMs = 1_000;

/** The most serving time that one tick may credit: a longer gap is a pause, in which no heartbeat could be taken. */
export const maxTickCreditMs = 250;
