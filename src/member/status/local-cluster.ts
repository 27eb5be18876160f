import { isMember, memberIds } from '../../consensus/raft/membership.ts';
import type { NodeId, RaftStatus } from '../../consensus/raft/types.ts';
import type { LeaseClockReport, MemberReport } from '../../consensus/transport/transport.ts';
import type { CallReportStore } from '../../projections/history/call-report-store.ts';
import type { RefusalRecord } from '../../projections/history/refusal-record.ts';
import { expiriesOfUsedTokens, tokenFindings } from '../../shared/model/advice/expiry.ts';
import { adviceOf, type Finding, has } from '../../shared/model/advice/findings.ts';
import { finding } from '../../shared/model/advice/sentences.ts';
import { type FigureHistory, type Load, type LoadFigure, loadFigures } from '../../shared/model/figures.ts';
import type { WatcherRecord } from '../../shared/model/overview.ts';
import type {
  ClusterService,
  ClusterStatus,
  HealthReport,
  MemberDirectory,
  MemberStatus,
  ServedOptions,
  StatusOptions,
  Watcher,
} from '../../shared/model/service.ts';
import type { Endpoint } from '../../shared/replicated/endpoints.ts';
import { formatTimestamp } from '../../state/registry/catalog/views.ts';
import { restorePauseMs } from '../../state/registry/locks/locks.ts';
import type { CheckKeeper } from '../checks/check-keeper.ts';
import type { WorkingMember } from '../checks/probers.ts';
import type { MemberContext, Reports } from '../context/member-context.ts';
import { supportedLevelOf } from '../context/running-level.ts';
import { normalLeaseClock } from '../leases/lease-clock-monitor.ts';
import type { LeaseKeeper } from '../leases/lease-keeper.ts';
import type { Quotas } from '../log/quotas.ts';
import type { Replica } from '../log/replica.ts';
import { isUpToDate } from '../log/replicated-log.ts';
import type { SnapshotKeeper } from '../log/snapshot-keeper.ts';
import type { FoundingDriver } from '../membership/founding-driver.ts';
import { isNewLearner, isRejoining, memberRoleOf, successorOf } from '../membership/membership-keeper.ts';
import { CopyDetector } from './copy-detector.ts';
import { diagnoseData } from './data-findings.ts';
import {
  alertsIn,
  diagnose,
  diagnoseClients,
  hangingDisk,
  outageIn,
  type Situation,
  slowDiskMs,
  slowProcessMs,
  usualRestarts,
} from './diagnosis.ts';
import { FigureKeeper, type LoadValues } from './figure-keeper.ts';
import { limitFindings, type ReadSettings } from './limit-findings.ts';
import type { LoadMeter } from './load-meter.ts';
import { directoryOf, shownLeaderOf } from './member-directory.ts';
import { listMemberPorts } from './member-ports.ts';
import { MemberReports } from './member-reports.ts';
import { ableVoters, failuresTolerated, memberStatus, timestampOf } from './member-status.ts';
import { quotaFindings, type Stores } from './quota-findings.ts';
import type { RecentClients } from './recent-clients.ts';
import type { ReplacementDetector } from './replacement-detector.ts';
import { sourceFindings } from './source-findings.ts';
import { StateHasher } from './state-hasher.ts';
import { reportedOmissions, type XdsOmissions } from './xds-omissions.ts';

/**
 * A disk or process is reported when it has been slow for this long. A single slow write, such as the first after a
 * start, affects the figures for only 5 seconds.
 */
const slowSeconds = 10;

/** Failovers and restarts are counted over this time. */
const countedMs = 600_000;

/** The parts that a status describes. They are built after the `LocalCluster`, because they need its reports. */
export interface ObservedParts extends Stores {
  readonly founding: Pick<
    FoundingDriver,
    'isServing' | 'findings' | 'clusterIdentity' | 'founders' | 'isRestored' | 'isWaiting'
  >;
  readonly replica: Pick<Replica, 'caughtUpAtMs' | 'isFarBehind' | 'isDiskStalled' | 'writeAgeMs' | 'stored'>;
  readonly snapshots: Pick<SnapshotKeeper, 'current' | 'reserveBytes' | 'discardReason'>;
  readonly leases: Pick<LeaseKeeper, 'report'>;
  readonly watches: {
    readonly watchers: number;
    watchersOf(service: string, options: ServedOptions): Promise<readonly Watcher[]>;
  };
  readonly load: Pick<LoadMeter, 'take' | 'synced'>;
  readonly quotas: Pick<Quotas, 'rejection'>;
  readonly checks: Pick<CheckKeeper, 'probeProblem'>;
  readonly rejectedHeartbeats: RecentClients;
  readonly rejectedXdsClients: RecentClients;
  readonly slowGateways: RecentClients;
  readonly local: {
    readonly refusals: Pick<RefusalRecord, 'news' | 'heard'>;
    readonly callReports: CallReportStore;
    readonly subscribers: { readonly omissions: Pick<XdsOmissions, 'findings'> };
  };
  readonly replacements: Pick<ReplacementDetector, 'findingsAt'>;
}

type Membership = Pick<Situation, 'raft' | 'own' | 'reports' | 'members' | 'able' | 'failuresTolerated'>;

/** Builds the status and the health report from this member's own state and from the other members' reports. */
export class LocalCluster implements ClusterService, Reports {
  /**
   * True if an operator has drained this member. It then reports that it is not ready, so that load balancers use other
   * members.
   */
  drained = false;
  /** Returns the problems with this member's certificate and JWT issuers. The server sets it, because it has both. */
  credentialFindings: () => readonly Finding[] = () => [];
  /** A healthy report waits for this function, in which the server opens its remaining ports. */
  beforeReady: (() => Promise<void>) | null = null;
  /** The server sets these, because it has the options. */
  readSettings: ReadSettings = { allowsAnonymous: false, servesDns: false, hasLimitedRule: false };
  readonly #context: MemberContext;
  readonly #parts: ObservedParts;
  readonly #startedMs: number;
  readonly #reports: MemberReports;
  readonly #copies = new CopyDetector();
  readonly #hasher: StateHasher;
  readonly #figures = new FigureKeeper();
  #load: LoadValues = [];
  /** The recent times at which this member took over from a failed leader. */
  #failoversAtMs: readonly number[] = [];

  constructor(context: MemberContext, parts: ObservedParts) {
    this.#context = context;
    this.#parts = parts;
    this.#startedMs = context.nowMs();
    this.#reports = new MemberReports(context.settings.nodeId, {
      nowMs: () => context.nowMs(),
      wallMs: () => context.facilities.clock.wallMs(),
      report: () => this.ownReport(),
    });
    this.#hasher = new StateHasher(context);
  }

  heard(from: NodeId, report: MemberReport, machine = ''): void {
    this.#copies.heard(from, machine, this.#context.nowMs());
    this.#reports.heard(from, report, machine);
    const { refusals, callReports } = this.#parts.local;
    const { guard, facilities } = this.#context;
    const aheadMs = this.#reports.of(from)?.clockAheadMs;
    guard.run('status', () => refusals.heard(report.refusedHeartbeats ?? []));
    guard.run('status', () => callReports.heard(report.testimonies ?? [], facilities.clock.wallMs(), aheadMs));
  }

  /** Notes that the process of a peer has ended. */
  exited(id: NodeId): void {
    this.#reports.exited(id);
  }

  /** Notes that this member took over from a failed leader. */
  tookOver(): void {
    this.#failoversAtMs = [...this.#recent(this.#failoversAtMs), this.#context.nowMs()];
  }

  forget(hasLeft: (id: NodeId) => boolean): void {
    this.#reports.forget(hasLeft);
    this.#copies.forget(hasLeft);
  }

  /**
   * Samples this member's load, and stores the load of all members, once a second. Call it more often than once a
   * second.
   */
  tick(): void {
    const nowMs = this.#context.nowMs();
    if (!this.#figures.isDue(nowMs)) return;
    const { lastIndex, logStart, membership } = this.#context.raft.status();
    const { replica, load: meter, watches } = this.#parts;
    // A hanging disk write is counted with its age so far. Otherwise it would never appear in the figures.
    if (replica.writeAgeMs >= slowDiskMs) meter.synced(replica.writeAgeMs);
    const load: Load = {
      ...meter.take(nowMs),
      watchers: watches.watchers,
      memory_bytes: this.#context.facilities.memoryBytes?.() ?? null,
      log_entries: lastIndex - logStart.index,
    };
    this.#load = loadFigures.map((name) => load[name] ?? Number.NaN);
    const reports = memberIds(membership).map((id) => [id, this.#reports.of(id)] as const);
    const loads = reports.map(([id, heard]) => [id, heard?.reachable ? heard.report.load : []] as const);
    this.#figures.add(nowMs, this.#context.facilities.clock.wallMs(), new Map(loads));
  }

  hears(id: NodeId): boolean {
    return this.#reports.hears(id);
  }

  /** How far this member's clock is ahead of the other members' clocks. */
  get clockOffsetMs(): number {
    return this.#reports.clockOffsetMs;
  }

  /** The state of the lease clock, from the leader's latest report. */
  get leaseClock(): LeaseClockReport {
    return this.#reports.of(this.#context.raft.status().leaderId ?? '')?.report.leaseClock ?? normalLeaseClock;
  }

  get smallestHeapBytes(): number {
    return Math.min(this.#context.settings.heapLimitBytes, this.#reports.smallestHeapBytes);
  }

  /** The findings for the health report and the log. The status has additional findings. */
  get alerts(): readonly Finding[] {
    return alertsIn(this.#situation());
  }

  /** The expiry times of the tokens in use that expire soon or have just expired. */
  get tokenExpiriesMs(): readonly number[] {
    return expiriesOfUsedTokens(this.#context.state.tokens.all(), this.#context.facilities.clock.wallMs());
  }

  /** Returns the report about this member that it sends to the other members. */
  ownReport(): MemberReport {
    const { settings, facilities, state, leadsSinceMs, guard } = this.#context;
    const { replica, snapshots, leases, quotas, checks } = this.#parts;
    const raft = this.#context.raft.status();
    const snapshot = snapshots.current;
    const dataFindings =
      guard.run('status', () => [...diagnoseData(this.#context, snapshots, checks), ...this.credentialFindings()]) ??
      [];
    const clientFindings =
      guard.run('status', () => diagnoseClients(settings.nodeId, this.#parts, quotas.rejection)) ?? [];
    return {
      type: 'member-report',
      busiestClient: this.#context.scheduler.backlog.busiestClient,
      refusedHeartbeats: this.#parts.local.refusals.news(facilities.clock.wallMs()),
      role: raft.role,
      leaderId: raft.leaderId,
      term: raft.term,
      commitIndex: raft.commitIndex,
      appliedIndex: raft.appliedIndex,
      unsyncedEntries: Math.max(0, raft.appliedIndex - raft.stableIndex),
      fingerprint: state.fingerprintAt(raft.appliedIndex) ?? 0,
      rosters: state.rostersAt(raft.appliedIndex),
      version: settings.version,
      uptimeSeconds: Math.floor((this.#context.nowMs() - this.#startedMs) / 1_000),
      restAddress: settings.restAddress,
      grpcAddress: settings.grpcAddress,
      heapLimitBytes: settings.heapLimitBytes,
      wallMs: facilities.clock.wallMs(),
      leadsSinceMs: leadsSinceMs ?? 0,
      load: this.#load,
      snapshotIndex: snapshot?.index ?? 0,
      snapshotBytes: snapshot?.sizeBytes ?? 0,
      snapshotWallMs: snapshot?.wallMs ?? 0,
      diskStalled: replica.isDiskStalled,
      cutOff: !isUpToDate(replica.caughtUpAtMs ?? this.#startedMs, this.#context.nowMs()),
      unconnected: memberIds(raft.membership).filter((id) => facilities.transport.problemWith(id) !== null),
      diskAlmostFull: (facilities.freeDiskBytes?.() ?? Number.POSITIVE_INFINITY) < snapshots.reserveBytes,
      featureLevel: supportedLevelOf(settings),
      optionDigests: settings.optionDigests ?? [],
      failovers: this.#recent(this.#failoversAtMs).length,
      restarting: this.#reports.others.flatMap(([id, { restartsAtMs }]) =>
        this.#recent(restartsAtMs).length > usualRestarts ? id : [],
      ),
      dataFindings,
      clientFindings: [...clientFindings, ...this.#parts.local.subscribers.omissions.findings],
      replaces: settings.replaces ?? '',
      drained: this.drained,
      leaseClock: leases.report,
    };
  }

  /** Adds the reports of callers that the other members have not got yet. */
  reportForPeers(): MemberReport {
    const { guard, facilities } = this.#context;
    const testimonies = guard.run('status', () => this.#parts.local.callReports.takeGossip(facilities.clock.wallMs()));
    return { ...this.ownReport(), testimonies: testimonies ?? [] };
  }

  #recent(timesMs: readonly number[]): readonly number[] {
    return timesMs.filter((atMs) => atMs > this.#context.nowMs() - countedMs);
  }

  featureLevelOf(id: NodeId): number | null {
    const heard = this.#reports.of(id);
    return heard?.reachable ? heard.report.featureLevel : null;
  }

  isDrained(id: NodeId): boolean {
    return this.#reports.of(id)?.report.drained ?? false;
  }

  /** The member to which this leader can transfer its leadership; `null` if there is none. */
  get successor(): NodeId | null {
    return successorOf(this.#context.raft.status(), this);
  }

  replacedBy(id: NodeId): NodeId | null {
    return this.#reports.of(id)?.report.replaces ?? null;
  }

  /** The REST address of each member. An address is empty if its member has not reported since this member started. */
  get restAddresses(): ReadonlyMap<NodeId, string> {
    const others = memberIds(this.#context.raft.status().membership).filter(
      (id) => id !== this.#context.settings.nodeId,
    );
    const reported = others.map((id) => [id, this.#reports.of(id)?.report.restAddress ?? ''] as const);
    return new Map([[this.#context.settings.nodeId, this.#context.settings.restAddress], ...reported]);
  }

  /**
   * The members that are up to date, according to their own reports. The list is empty if this member is not up to date
   * itself.
   */
  get workingMembers(): readonly WorkingMember[] {
    const { nodeId } = this.#context.settings;
    if (!this.#parts.founding.isServing || !isUpToDate(this.#parts.replica.caughtUpAtMs, this.#context.nowMs()))
      return [];
    return memberIds(this.#context.standing.membership).flatMap((id) => {
      if (id === nodeId) return { id, drained: this.drained };
      const heard = this.#reports.of(id);
      return heard?.reachable && !heard.report.cutOff ? { id, drained: heard.report.drained } : [];
    });
  }

  get memberPorts(): readonly Endpoint[] {
    return listMemberPorts(this.#context, this.#reports);
  }

  async status(options: StatusOptions = {}): Promise<ClusterStatus> {
    const { settings, facilities, state } = this.#context;
    const { replica } = this.#parts;
    const situation = this.#situation();
    const ofTokens = tokenFindings(this.tokenExpiriesMs, facilities.clock.wallMs());
    const ofPause = state.isGrantingPaused ? [finding('granting-paused', [], restorePauseMs / 1_000)] : [];
    const ofSources = sourceFindings(state.sources.records());
    const ofDisk = replica.caughtUpAtMs === null ? (replica.stored.finding ?? []) : [];
    const ofIds = this.#parts.replacements.findingsAt(facilities.clock.wallMs());
    const ofLimits = limitFindings(settings.nodeId, this.readSettings, state.tokens.all());
    const ofState = [ofTokens, ofIds, quotaFindings(this.#parts), ofSources, ofPause, ofDisk, ofLimits].flat();
    const status = this.#statusWith(situation, diagnose(situation, ofState));
    return options.stateHash ? { ...status, state: await this.#hasher.result() } : status;
  }

  /** Works like `status`, but skips the diagnosis, which takes most of the time. Its only finding is `far-behind`. */
  briefStatus(): ClusterStatus {
    const { isFarBehind } = this.#parts.replica;
    return this.#statusWith(
      this.#membership(),
      isFarBehind ? [finding('far-behind', [this.#context.settings.nodeId])] : [],
    );
  }

  directory(): MemberDirectory {
    return directoryOf(this.#context, this.#reports, this.#parts.founding);
  }

  #statusWith({ raft, reports, members, failuresTolerated }: Membership, findings: readonly Finding[]): ClusterStatus {
    const { settings, facilities, state } = this.#context;
    const { founding } = this.#parts;
    const leader = reports.get(raft.leaderId ?? '')?.report;
    const omissions = reportedOmissions(raft, reports);
    return {
      at: this.#byLeader(facilities.clock.wallMs()),
      cluster_id: settings.clusterId,
      cluster_identity: founding.clusterIdentity,
      datacenter: settings.datacenter,
      advice: adviceOf(findings),
      findings,
      ...(omissions.length > 0 && { xds_omissions: omissions }),
      node: settings.nodeId,
      leader: shownLeaderOf(raft, founding),
      leader_since: timestampOf(leader?.term === raft.term ? leader.leadsSinceMs : 0),
      term: raft.term,
      failures_tolerated: failuresTolerated,
      feature_level: state.position.featureLevel,
      members,
      state: { applied_index: state.appliedIndex, revision: state.position.revision, hash: null },
    };
  }

  async health(): Promise<HealthReport> {
    const situation = this.#situation();
    const { self, raft, own, storageFailure } = situation;
    const counts = this.#context.state.catalog.counts();
    // A rejoining member is not ready until it votes, because deployment tools stop the next member as soon as this one
    // is ready.
    const rejoins = isRejoining(raft.membership, self);
    const alerts = this.drained ? [finding('drained', [self])] : alertsIn(situation);
    const findings = rejoins && alerts.length === 0 ? [finding('rejoining-without-vote', [self])] : alerts;
    const reason = adviceOf(findings);
    const fault = outageIn(situation) ?? hangingDisk(situation);
    const isServing = this.#parts.founding.isServing && !has(findings, 'level-too-low');
    const isHealthy = isServing && !this.drained && !rejoins && fault === null;
    if (isHealthy && this.beforeReady) await this.beforeReady();
    return {
      status: isHealthy ? 'healthy' : 'unhealthy',
      ...(reason === null ? {} : { reason, findings }),
      version: own.version,
      uptime_seconds: own.uptimeSeconds,
      services_registered: counts.total,
      services_healthy: counts.up,
      services_unhealthy: counts.unhealthy,
      services_unknown: counts.unknown,
      storage_backend: this.#context.facilities.storage.backend,
      storage_healthy: storageFailure === null && hangingDisk(situation) === null,
      node: self,
      leader: raft.leaderId,
      term: raft.term,
    };
  }

  #membership(): Membership {
    const raft = this.#context.raft.status();
    const own = this.#reports.own;
    const reports = new Map([[this.#context.settings.nodeId, own], ...this.#reports.others]);
    const members = memberIds(raft.membership).map((id) => this.#memberStatus(id, raft, reports));
    const able = ableVoters(members, raft.leaderId, reports);
    return {
      raft,
      own: own.report,
      reports,
      members,
      able,
      failuresTolerated: failuresTolerated(raft.membership, able),
    };
  }

  #situation(): Situation {
    const { settings, facilities, state, failure } = this.#context;
    const { founding, replica } = this.#parts;
    const nowMs = this.#context.nowMs();
    const { raft, own, reports, members, able, failuresTolerated } = this.#membership();
    const ids = memberIds(raft.membership);
    const problems = ids.flatMap((id) => {
      const problem = facilities.transport.problemWith(id);
      return problem ? [[id, problem.message] as const] : [];
    });
    const slow = (figure: LoadFigure, ms: number) =>
      ids.filter((id) => this.#figures.wasAtLeast(ms, figure, id, slowSeconds));
    return {
      self: settings.nodeId,
      nowMs,
      startedMs: this.#startedMs,
      caughtUpAtMs: replica.caughtUpAtMs,
      isFarBehind: replica.isFarBehind,
      storageFailure: failure?.message ?? null,
      writeAgeMs: replica.writeAgeMs,
      raft,
      state: { appliedIndex: state.appliedIndex, memoryBytes: state.storedBytes },
      founding: { findings: founding.findings, founders: founding.founders, isRestored: founding.isRestored },
      members,
      able,
      failuresTolerated,
      own,
      reports,
      unconnected: new Map(problems),
      waiting: ids.filter((id) => founding.isWaiting(id)),
      slowProcesses: slow('event_loop_delay_ms', slowProcessMs),
      slowDisks: slow('sync_ms', slowDiskMs),
      copies: this.#copies.at(nowMs),
      clockOffsetMs: this.clockOffsetMs,
    };
  }

  #memberStatus(id: NodeId, { membership, leaderId, term }: RaftStatus, reports: Situation['reports']): MemberStatus {
    const { founding } = this.#parts;
    const isSelf = id === this.#context.settings.nodeId;
    const heard = reports.get(id) ?? null;
    const leaderCommit = reports.get(leaderId ?? '')?.report.commitIndex ?? null;
    const old = heard?.report.replaces ?? '';
    // The option `replaces` stays set after the replacement, so it is shown only while the replacement is pending.
    const replaces = isNewLearner(membership, id) || isMember(membership, old) ? old : '';
    const roles = { voter: !membership.learners.includes(id), member_role: memberRoleOf(membership, id), replaces };
    if (isSelf ? !founding.isServing : !heard?.reachable && founding.isWaiting(id)) {
      // The last report of a waiting peer is about the data directory that it had before.
      const current = isSelf ? heard : null;
      return { ...memberStatus(id, current, leaderCommit, roles, null), role: 'waiting', reachable: true };
    }
    const member = memberStatus(id, heard, leaderCommit, roles, this.#figures.latestOf(id));
    // The last report of a new leader can be older than its election.
    const isOlder = member.term < term || (member.term === term && member.role === 'candidate');
    return id === leaderId && member.reachable && isOlder ? { ...member, role: 'leader', term } : member;
  }

  async watchers(service: string, options: ServedOptions = {}): Promise<readonly WatcherRecord[]> {
    const watchers = await this.#parts.watches.watchersOf(service, options);
    const member = this.#context.settings.nodeId;
    return watchers.map(({ client = '', sinceMs = 0, xds }) => ({
      member,
      client,
      since: this.#byLeader(sinceMs),
      ...(xds && { kind: 'xds' as const, agent: xds.agent }),
    }));
  }

  /** Converts a time on this member's clock to a timestamp on the leader's clock, which all records use. */
  #byLeader(wallMs: number): string {
    const { clockAheadMs = 0 } = this.#reports.of(this.#context.raft.status().leaderId ?? '') ?? {};
    return formatTimestamp(Math.floor(wallMs + clockAheadMs));
  }

  async figures(): Promise<FigureHistory> {
    this.tick();
    return this.#figures.history(memberIds(this.#context.raft.status().membership));
  }
}
