import { SharedWork } from '../../base/runtime/shared-work.ts';
import { blockedWritesAdvice, combined, drainedAdvice, neededAdvice } from '../../model/advice/advice-text.ts';
import { maxLag, writeBlockers } from '../../model/advice/commit-ability.ts';
import { type FigureHistory, type Load, loadFigures, type MemberFigures } from '../../model/figures.ts';
import type { WatcherRecord } from '../../model/overview.ts';
import type {
  ClusterService,
  ClusterStatus,
  HealthReport,
  MemberStatus,
  ServedOptions,
  StatusOptions,
  Watcher,
} from '../../model/service.ts';
import { memberIds } from '../../raft/membership.ts';
import type { Founder, NodeId, RaftStatus } from '../../raft/types.ts';
import { formatTimestamp } from '../../registry/catalog/views.ts';
import { latestLevel } from '../../registry/levels.ts';
import type { RegistryState } from '../../registry/registry-state.ts';
import { hashInSlices } from '../../registry/snapshot.ts';
import type { ConnectionProblem, LeaseClockReport, MemberReport } from '../../transport/transport.ts';
import { leaseClockAdvice, normalLeaseClock } from '../leases/lease-pace.ts';
import { isUpToDate } from '../log/replicated-log.ts';
import {
  adviceOnReplacement,
  isNewLearner,
  isRejoining,
  memberRoleOf,
  successorOf,
} from '../membership/membership-keeper.ts';
import { ClusterAdvice } from './cluster-advice.ts';
import { CopyDetector } from './copy-detector.ts';
import { FigureKeeper, type LoadValues } from './figure-keeper.ts';
import { type HeardReport, MemberReports } from './member-reports.ts';

/** A log and a snapshot of a small fleet need this. */
const minFreeDiskBytes = 256 * 1024 ** 2;

export interface LocalClusterHost {
  raft(): RaftStatus;
  founding(): {
    readonly isServing: boolean;
    readonly advice: string | null;
    /** For the next start of this member. */
    readonly reminder?: string | null;
    readonly clusterIdentity: string | null;
    readonly founders: readonly Founder[];
    /** Whether the cluster began with a backup. */
    readonly isRestored: boolean;
    /** Whether `peer` runs and waits until it can take part in a cluster. */
    isWaiting(peer: NodeId): boolean;
  };
  /** Why this member cannot send to `peer`. */
  problemWith(peer: NodeId): ConnectionProblem | null;
  state(): RegistryState;
  /** The state when no entry is applied only in part, as a hash needs it. */
  wholeState(): Promise<RegistryState>;
  nowMs(): number;
  wallMs(): number;
  levelAtMs(): number | null;
  storage(): { readonly backend: string; readonly failure: string | null };
  /** Why past changes are not stored any more. The member continues without them. */
  historyFailure(): string | null;
  /** Whether scheduled backups fail. */
  areBackupsFailing(): boolean;
  /** Load of this member over the last seconds. Called once a second. */
  takeLoad(): Omit<Load, 'log_entries'>;
  /** Under the data directory; `null` if unknown. */
  freeDiskBytes(): number | null;
  /** Files that were deleted from the data directory, and that the next start needs. */
  missingFiles(): readonly string[];
  /** Of this member, oldest first. */
  watchersOf(service: string, options: ServedOptions): Promise<readonly Watcher[]>;
  /** Of this member. */
  snapshot(): { readonly index: number; readonly sizeBytes: number; readonly wallMs: number } | null;
  /** When this member became the leader, by its wall clock; `null` if it does not lead. */
  leadsSinceMs(): number | null;
  /** `null` if this member does not lead. */
  leaseClock(): LeaseClockReport | null;
  /** Advice on clients without a valid token or above a quota; `null` without any. */
  rejectedClients(): string | null;
  /** Lets everything else of this turn happen. */
  pause(): Promise<void>;
}

export interface LocalClusterSettings {
  readonly clusterId: string;
  readonly nodeId: NodeId;
  readonly version: string;
  readonly restAddress: string;
  readonly grpcAddress: string;
  readonly heapLimitBytes: number;
  readonly replaces?: string | undefined;
  readonly featureLevel?: number | undefined;
  readonly optionDigests?: readonly number[] | undefined;
}

type HashedState = ClusterStatus['state'];

/** What this member can tell of itself and, from their reports, of the others. */
export class LocalCluster implements ClusterService {
  /** Set by an operator: this member reports that it is not ready, so that load balancers use the others. */
  drained = false;
  readonly #host: LocalClusterHost;
  readonly #settings: LocalClusterSettings;
  readonly #startedMs: number;
  readonly #reports: MemberReports;
  readonly #copies = new CopyDetector();
  readonly #hashing: SharedWork<HashedState>;
  #lastHashed: HashedState | null = null;
  readonly #figures = new FigureKeeper();
  readonly #advice: ClusterAdvice;
  #load: LoadValues = [];

  constructor(host: LocalClusterHost, settings: LocalClusterSettings) {
    this.#host = host;
    this.#settings = settings;
    this.#startedMs = host.nowMs();
    const report = () => this.ownReport();
    this.#reports = new MemberReports(settings.nodeId, { nowMs: host.nowMs, wallMs: host.wallMs, report });
    this.#advice = new ClusterAdvice(host, settings, this.#reports, this.#copies, this.#figures);
    this.#hashing = new SharedWork(
      () => this.#hashState(),
      () => host.pause(),
    );
  }

  heard(from: NodeId, report: MemberReport, machine = ''): void {
    this.#copies.heard(from, machine, this.#host.nowMs());
    this.#reports.heard(from, report, machine);
  }

  /** The process of a peer has ended. */
  exited(id: NodeId): void {
    this.#reports.exited(id);
  }

  /** This member took over from a leader that failed. */
  tookOver(): void {
    this.#advice.tookOver();
  }

  /** Drops the reports of members that left. */
  forget(hasLeft: (id: NodeId) => boolean): void {
    this.#reports.forget(hasLeft);
    this.#copies.forget(hasLeft);
  }

  /** Measures this member once a second, and keeps the figures of all members. Call more often than that. */
  tick(): void {
    const nowMs = this.#host.nowMs();
    if (!this.#figures.isDue(nowMs)) return;
    const { lastIndex, logStart, membership } = this.#host.raft();
    const load: Load = { ...this.#host.takeLoad(), log_entries: lastIndex - logStart.index };
    this.#load = loadFigures.map((name) => load[name] ?? Number.NaN);
    const reports = memberIds(membership).map((id) => [id, this.#reports.of(id)] as const);
    const loads = reports.map(([id, heard]) => [id, heard?.reachable ? heard.report.load : []] as const);
    this.#figures.add(nowMs, this.#host.wallMs(), new Map(loads));
  }

  /** Whether messages of this member arrive. */
  hears(id: NodeId): boolean {
    return this.#reports.hears(id);
  }

  /** How far this member's clock is ahead of the other members' clocks. */
  get clockOffsetMs(): number {
    return this.#reports.clockOffsetMs;
  }

  /** As the leader reported it last. */
  get leaseClock(): LeaseClockReport {
    return this.#reports.of(this.#host.raft().leaderId ?? '')?.report.leaseClock ?? normalLeaseClock;
  }

  /** Of all members that run. */
  get smallestHeapBytes(): number {
    return Math.min(this.#settings.heapLimitBytes, this.#reports.smallestHeapBytes);
  }

  /** What is wrong and what to do about it, for the status, the health and the log; `null` if nothing is. */
  get advice(): string | null {
    return combined([this.#advice.current, leaseClockAdvice(this.leaseClock)]);
  }

  get #diskAlmostFull(): boolean {
    // The next snapshot is written while the last one still exists.
    const neededBytes = Math.max(minFreeDiskBytes, 2 * (this.#host.snapshot()?.sizeBytes ?? 0));
    return (this.#host.freeDiskBytes() ?? Number.POSITIVE_INFINITY) < neededBytes;
  }

  /** What this member tells the others of itself. */
  ownReport(): MemberReport {
    const raft = this.#host.raft();
    const snapshot = this.#host.snapshot();
    return {
      type: 'member-report',
      role: raft.role,
      leaderId: raft.leaderId,
      term: raft.term,
      commitIndex: raft.commitIndex,
      appliedIndex: raft.appliedIndex,
      fingerprint: this.#host.state().fingerprintAt(raft.appliedIndex) ?? 0,
      version: this.#settings.version,
      uptimeSeconds: this.#uptimeSeconds(),
      restAddress: this.#settings.restAddress,
      grpcAddress: this.#settings.grpcAddress,
      heapLimitBytes: this.#settings.heapLimitBytes,
      wallMs: this.#host.wallMs(),
      leadsSinceMs: this.#host.leadsSinceMs() ?? 0,
      load: this.#load,
      snapshotIndex: snapshot?.index ?? 0,
      snapshotBytes: snapshot?.sizeBytes ?? 0,
      snapshotWallMs: snapshot?.wallMs ?? 0,
      cutOff: !isUpToDate(this.#host.levelAtMs() ?? this.#startedMs, this.#host.nowMs()),
      unconnected: memberIds(raft.membership).filter((id) => this.#host.problemWith(id) !== null),
      diskAlmostFull: this.#diskAlmostFull,
      featureLevel: this.#settings.featureLevel ?? latestLevel,
      optionDigests: this.#settings.optionDigests ?? [],
      failovers: this.#advice.failovers,
      restarting: this.#advice.restarting,
      dataAdvice: this.#advice.onOwnData ?? '',
      clientAdvice: this.#host.rejectedClients() ?? '',
      replaces: this.#settings.replaces ?? '',
      drained: this.drained,
      leaseClock: this.#host.leaseClock(),
    };
  }

  /** The greatest feature level that a member supports; `null` if it does not report. */
  featureLevelOf(id: NodeId): number | null {
    const heard = this.#reports.of(id);
    return heard?.reachable ? heard.report.featureLevel : null;
  }

  /** By its last report. */
  isDrained(id: NodeId): boolean {
    return this.#reports.of(id)?.report.drained ?? false;
  }

  /** Who can lead in place of this leader. */
  get successor(): NodeId | null {
    return successorOf(this.#host.raft(), this);
  }

  /** The member whose place `id` takes; empty for none, and `null` if `id` has not reported. */
  replacedBy(id: NodeId): NodeId | null {
    return this.#reports.of(id)?.report.replaces ?? null;
  }

  /** Of this member, and of all others. It is empty for those that have not reported since this member started. */
  get restAddresses(): ReadonlyMap<NodeId, string> {
    const others = memberIds(this.#host.raft().membership).filter((id) => id !== this.#settings.nodeId);
    const reported = others.map((id) => [id, this.#reports.of(id)?.report.restAddress ?? ''] as const);
    return new Map([[this.#settings.nodeId, this.#settings.restAddress], ...reported]);
  }

  async status(options: StatusOptions = {}): Promise<ClusterStatus> {
    const state = this.#host.state();
    const raft = this.#host.raft();
    const { voters, votersOutgoing, learners } = raft.membership;
    const ids = memberIds(raft.membership);
    const reports = new Map(ids.map((id) => [id, this.#reports.of(id)]));
    const shown = { applied_index: state.appliedIndex, revision: state.position.revision, hash: null };
    const leader = raft.leaderId === null ? undefined : reports.get(raft.leaderId)?.report;
    const leaderCommit = leader?.commitIndex ?? null;
    const founding = this.#host.founding();
    const isWaiting = (id: NodeId) =>
      id === this.#settings.nodeId ? !founding.isServing : !reports.get(id)?.reachable && founding.isWaiting(id);
    const members = ids.map((id) => {
      const old = this.replacedBy(id) ?? '';
      // The option stays set after the replacement.
      const replaces = isNewLearner(raft.membership, id) || ids.includes(old) ? old : '';
      const roles = { voter: !learners.includes(id), member_role: memberRoleOf(raft.membership, id), replaces };
      const report = reports.get(id) ?? null;
      const load = this.#figures.latestOf(id);
      if (!isWaiting(id)) {
        const member = memberStatus(id, report, leaderCommit, roles, load);
        // The last report of a new leader can be older than its election.
        const isOlder = member.term < raft.term || (member.term === raft.term && member.role === 'candidate');
        return id === raft.leaderId && member.reachable && isOlder
          ? { ...member, role: 'leader', term: raft.term }
          : member;
      }
      // The last report of a waiting peer is about the data directory that it had before.
      const current = id === this.#settings.nodeId ? report : null;
      return { ...memberStatus(id, current, leaderCommit, roles, null), role: 'waiting', reachable: true };
    });
    // A member can follow a leader and yet be unable to send to it.
    const follows = (id: NodeId) => {
      const report = reports.get(id)?.report;
      return raft.leaderId === null || (report?.leaderId === raft.leaderId && !report.cutOff);
    };
    const canReplaceAnother = ({ id, reachable, role, lag }: MemberStatus) =>
      reachable && role !== 'waiting' && follows(id) && (lag ?? 0) <= maxLag;
    const cannotSend = (from: NodeId, to: NodeId) => reports.get(from)?.report.unconnected.includes(to);
    const able = new Set<NodeId>();
    for (const member of members.filter((each) => each.voter && canReplaceAnother(each))) {
      // Of two members that cannot reach each other, only one can be part of a majority.
      const isApart = (id: NodeId) => cannotSend(id, member.id) || cannotSend(member.id, id);
      if (![...able].some(isApart)) able.add(member.id);
    }
    const spare = [voters, votersOutgoing]
      .filter((group) => group.length > 0)
      .map((group) => group.filter((id) => able.has(id)).length - quorumOf(group));
    const tolerated = Math.max(0, Math.min(...spare));
    const drained = members.filter((member) => member.drained).map(({ id }) => id);
    // Another member can fail after these were drained.
    const needed = neededAdvice(
      drained.filter((id) => able.has(id)),
      tolerated,
    );
    const blocked = blockedWritesAdvice(writeBlockers({ leader: raft.leaderId, members }));
    const unplaced = learners.map((id) => adviceOnReplacement(id, raft.membership, founding.founders, this));
    return {
      at: this.#byLeader(this.#host.wallMs()),
      cluster_id: this.#settings.clusterId,
      cluster_identity: founding.clusterIdentity,
      advice: combined([
        blocked,
        this.advice,
        ...unplaced,
        this.#advice.onClients,
        ...drained.map(drainedAdvice),
        needed,
      ]),
      node: this.#settings.nodeId,
      // A member that is alone leads also while it waits, but serves nobody.
      leader: raft.role === 'leader' && !founding.isServing ? null : raft.leaderId,
      leader_since: timestampOf(leader?.term === raft.term ? leader.leadsSinceMs : 0),
      term: raft.term,
      failures_tolerated: tolerated,
      feature_level: state.position.featureLevel,
      members,
      state: options.stateHash ? await this.#hashing.result() : shown,
    };
  }

  async health(): Promise<HealthReport> {
    const raft = this.#host.raft();
    const counts = this.#host.state().catalog.counts();
    const storage = this.#host.storage();
    // Tools take the next member away when this one is ready.
    const rejoining = isRejoining(raft.membership, this.#settings.nodeId) ? 'rejoining: does not vote yet' : null;
    const reason = this.drained ? drainedAdvice(this.#settings.nodeId) : (this.advice ?? rejoining);
    const isServing = this.#host.founding().isServing && !this.drained && rejoining === null;
    const isHealthy = isServing && this.#advice.unhealthyReason(raft, storage.failure) === null;
    return {
      status: isHealthy ? 'healthy' : 'unhealthy',
      ...(reason === null ? {} : { reason }),
      version: this.#settings.version,
      uptime_seconds: this.#uptimeSeconds(),
      services_registered: counts.total,
      services_healthy: counts.up,
      services_unhealthy: counts.unhealthy,
      services_unknown: counts.unknown,
      storage_backend: storage.backend,
      storage_healthy: storage.failure === null,
      node: this.#settings.nodeId,
      leader: raft.leaderId,
      term: raft.term,
    };
  }

  async watchers(service: string, options: ServedOptions = {}): Promise<readonly WatcherRecord[]> {
    const watchers = await this.#host.watchersOf(service, options);
    const member = this.#settings.nodeId;
    return watchers.map(({ client = '', sinceMs = 0 }) => ({
      member,
      client,
      since: this.#byLeader(sinceMs),
    }));
  }

  /** The clock of this member can differ from that of the leader, which all records have. */
  #byLeader(wallMs: number): string {
    const { clockAheadMs = 0 } = this.#reports.of(this.#host.raft().leaderId ?? '') ?? {};
    return formatTimestamp(Math.floor(wallMs + clockAheadMs));
  }

  async figures(): Promise<FigureHistory> {
    this.tick();
    return this.#figures.history(memberIds(this.#host.raft().membership));
  }

  /** In slices, while the state changes: the result names the index that it belongs to. */
  async #hashState(): Promise<HashedState> {
    const state = await this.#host.wholeState();
    const applied_index = state.appliedIndex;
    const { revision } = state.position;
    if (this.#lastHashed?.applied_index !== applied_index) {
      const hash = await hashInSlices(state.capturing(), () => this.#host.pause());
      this.#lastHashed = { applied_index, revision, hash };
    }
    return this.#lastHashed;
  }

  #uptimeSeconds(): number {
    return Math.floor((this.#host.nowMs() - this.#startedMs) / 1_000);
  }
}

function memberStatus(
  id: NodeId,
  heard: HeardReport | null,
  leaderCommit: number | null,
  roles: Pick<MemberStatus, 'voter' | 'member_role' | 'replaces'>,
  load: Load | null,
): MemberStatus {
  const report = heard?.report;
  return {
    id,
    role: heard?.reachable && report ? report.role : 'unreachable',
    reachable: heard?.reachable ?? false,
    last_contact_ms: heard?.ageMs ?? null,
    ...roles,
    drained: (heard?.reachable && report?.drained) ?? false,
    term: report?.term ?? 0,
    commit_index: report?.commitIndex ?? 0,
    applied_index: report?.appliedIndex ?? 0,
    lag: report && leaderCommit !== null ? Math.max(0, leaderCommit - report.appliedIndex) : null,
    version: report?.version ?? '',
    uptime_seconds: report?.uptimeSeconds ?? 0,
    rest_address: report?.restAddress ?? '',
    grpc_address: report?.grpcAddress ?? '',
    figures: heard?.reachable && report && load ? figuresOf(report, load) : null,
  };
}

function figuresOf({ snapshotIndex, snapshotBytes, snapshotWallMs }: MemberReport, load: Load): MemberFigures {
  return {
    ...load,
    snapshot_at: timestampOf(snapshotWallMs),
    snapshot_bytes: snapshotBytes,
    snapshot_index: snapshotIndex,
  };
}

/** @param epochMs 0 if unknown */
function timestampOf(epochMs: number): string | null {
  return epochMs === 0 ? null : formatTimestamp(epochMs);
}

function quorumOf(voters: readonly NodeId[]): number {
  return Math.floor(voters.length / 2) + 1;
}
