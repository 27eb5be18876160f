import { Backlog } from '../base/runtime/backlog.ts';
import { memoryBudget } from '../base/runtime/memory-budget.ts';
import { Turns } from '../base/runtime/turns.ts';
import type { Sliced } from '../base/slices.ts';
import { HistoryCopier } from '../history/archive/history-copier.ts';
import type { RegistryEvent } from '../model/machine.ts';
import { Raft } from '../raft/raft.ts';
import type { Entry, NodeId, RaftMessage, RaftStanding } from '../raft/types.ts';
import { memberRolesLevel } from '../registry/levels.ts';
import type { RegistryState } from '../registry/registry-state.ts';
import type { OpenedStorage } from '../storage/storage.ts';
import type { OperatorRequest, PeerMessage } from '../transport/transport.ts';
import type { MemberEnvironment } from './context/environment.ts';
import type { MemberSettings } from './context/settings.ts';
import { LeaseKeeper } from './leases/lease-keeper.ts';
import { PauseDetector } from './leases/pause-detector.ts';
import { ServedTime } from './leases/served-time.ts';
import { Proposals } from './log/proposals.ts';
import { Quotas } from './log/quotas.ts';
import { raftConfig } from './log/raft-config.ts';
import { Replica } from './log/replica.ts';
import type { AppliedWrite, StateMachine } from './log/replicated-log.ts';
import { SnapshotKeeper } from './log/snapshot-keeper.ts';
import { FoundingDriver } from './membership/founding-driver.ts';
import { LevelKeeper } from './membership/level-keeper.ts';
import { MembershipKeeper } from './membership/membership-keeper.ts';
import { LocalRegistry } from './service/local-registry.ts';
import { WatchHub } from './service/watch-hub.ts';
import { AdviceLog } from './status/advice-log.ts';
import { slowDiskMs } from './status/cluster-advice.ts';
import { LoadMeter } from './status/load-meter.ts';
import { LocalCluster } from './status/local-cluster.ts';
import { RejectedHeartbeats } from './status/rejected-heartbeats.ts';

/** Of an instance in a list: the reference, and a part of older versions that only lists keep. */
const bytesPerReference = 16;

/** What the parts of a member ask of it. */
export interface PartsHost {
  /** A turn of the replica is over. */
  turned(): void;
  /** Ends this member. */
  fail(error: unknown): void;
  failure(): Error | null;
  send(to: NodeId, message: PeerMessage | RaftMessage): void;
  dropped(peer: NodeId, reason: string): void;
  askLeader(request: OperatorRequest): void;
  followMembership(): void;
  wholeState(): Promise<RegistryState>;
}

/** The parts of a member, and what each needs of the others. For the replica, they are one state machine. */
export class Parts implements StateMachine {
  readonly quotas: Quotas;
  readonly raft: Raft;
  readonly replica: Replica;
  readonly proposals: Proposals;
  readonly backlog: Backlog;
  readonly served: ServedTime;
  readonly leases: LeaseKeeper;
  readonly snapshots: SnapshotKeeper;
  readonly founding: FoundingDriver;
  readonly membership: MembershipKeeper;
  readonly levels: LevelKeeper;
  readonly pauses: PauseDetector;
  readonly watches: WatchHub;
  readonly historyCopier: HistoryCopier | undefined;
  readonly local: LocalRegistry;
  readonly localCluster: LocalCluster;
  readonly adviceLog: AdviceLog;
  readonly load: LoadMeter;
  readonly rejectedHeartbeats: RejectedHeartbeats;
  state: RegistryState;
  /** As the member noticed it last. */
  standing: RaftStanding;
  /** By the wall clock; `null` if this member does not lead. */
  leadsSinceMs: number | null = null;
  readonly #environment: MemberEnvironment;

  constructor(
    host: PartsHost,
    settings: MemberSettings,
    environment: MemberEnvironment,
    opened: OpenedStorage,
    state: RegistryState,
  ) {
    const { clock, random, storage, logger } = environment;
    this.#environment = environment;
    this.state = state;
    this.pauses = new PauseDetector(clock);
    this.load = new LoadMeter(clock.monotonicMs());
    this.rejectedHeartbeats = new RejectedHeartbeats(() => clock.monotonicMs());
    this.quotas = new Quotas(
      {
        nowMs: () => clock.monotonicMs(),
        state: () => this.state,
        smallestHeapBytes: () => this.localCluster.smallestHeapBytes,
      },
      settings,
    );
    const budget = memoryBudget(settings.heapLimitBytes);
    this.levels = new LevelKeeper({
      raft: () => this.raft.status(),
      featureLevel: () => this.state.featureLevel,
      supportedBy: (id) => this.localCluster.featureLevelOf(id) ?? this.founding.featureLevelOf(id),
      propose: (command) => this.proposals.proposeOwn(command),
    });
    this.proposals = new Proposals({
      maxKeptBytes: budget.decoded,
      nowMs: () => clock.monotonicMs(),
      reject: (to, rejected) => {
        if (to === settings.nodeId) this.replica.calls.rejected(rejected);
        else host.send(to, rejected);
      },
      quotas: this.quotas,
      core: () => this.raft,
      stamp: () => ({
        wallMs: Math.floor(clock.wallMs()),
        leaseMs: Math.floor(this.leases.stampMs(this.state)),
      }),
      levels: this.levels,
    });
    const config = raftConfig(
      settings,
      random,
      (opening) => this.proposals.openTerm(opening),
      (peer, reason) => host.dropped(peer, reason),
    );
    this.raft = new Raft({ ...config, generation: () => this.founding.generation }, opened.restored);
    this.standing = this.raft.standing();
    const nowMs = () => clock.monotonicMs();
    const wake = () => this.replica.wake();
    const failed = (error: unknown) => host.fail(error);
    const hasRoles = () => this.state.featureLevel >= memberRolesLevel;
    this.founding = new FoundingDriver(
      {
        nowMs,
        failed,
        founding: (voters) => {
          this.raft.begin(voters);
          host.followMembership();
        },
        founded: wake,
        membership: () => this.raft.standing().membership,
        joins: (join, lostDirectory) => {
          // The leader of an older release would skip the role, and add a voter.
          if (join.role && !hasRoles()) return;
          host.askLeader({ type: 'operator-request', remove: '', lead: '', join, lostDirectory });
        },
        send: (to, message) => host.send(to, message),
        connect: (to, address) => environment.transport.connect(to, address),
        disconnect: (from) => environment.transport.disconnect(from),
        problemWith: (peer) => environment.transport.problemWith(peer),
        hears: (peer) => this.localCluster.hears(peer),
        isLed: () => this.standing.leaderId !== null,
      },
      settings,
      opened,
      storage,
      logger,
    );
    this.membership = new MembershipKeeper(
      {
        core: this.raft,
        founders: () => this.founding.founders,
        hasRoles,
        peers: settings.peers,
        replaceAfterMs: settings.replaceAfterMs,
        canApplyLog: (id) => this.levels.canApplyLog(id),
        replacedBy: (id) => this.localCluster.replacedBy(id),
        isDrained: (id) => this.localCluster.isDrained(id),
        writeEntry: () => this.proposals.proposeOwn({ type: 'advance-clock' }),
      },
      logger,
    );
    this.watches = new WatchHub(
      state,
      new Turns(clock),
      {
        historyBytes: budget.history,
        watchers: budget.watches,
        undeliveredInstances: budget.undelivered / bytesPerReference,
        ...settings.watchLimits,
      },
      environment.archive,
    );
    this.historyCopier = environment.archive && new HistoryCopier(environment.archive, host);
    this.backlog = environment.backlog ?? new Backlog();
    this.served = new ServedTime(nowMs, settings);
    this.leases = new LeaseKeeper(
      (command) => {
        this.proposals.proposeOwn(command);
        wake();
      },
      // Three heartbeats: one may be lost, and one be under way, while the quorum is well.
      3 * config.heartbeatTicks,
      this.served,
      () => clock.wallMs(),
    );
    this.snapshots = new SnapshotKeeper({
      settings,
      environment,
      raft: this.raft,
      state: () => this.state,
      wholeState: () => host.wholeState(),
      term: () => this.standing.term,
      dropped: (peer, reason) => host.dropped(peer, reason),
      send: (to, message) => host.send(to, message),
      wake,
      failed,
    });
    this.replica = new Replica({
      nodeId: settings.nodeId,
      limits: { ...settings, maxPendingBytes: budget.pendingWrites },
      environment,
      raft: this.raft,
      machine: this,
      proposals: this.proposals,
      snapshots: this.snapshots,
      load: this.load,
      backlog: this.backlog,
      isFounded: () => this.founding.isFounded,
      hasLeft: () => this.founding.hasLeft(settings.nodeId),
      send: (to, message) => host.send(to, message),
      turned: () => host.turned(),
      failed,
    });
    this.local = new LocalRegistry(
      {
        state: () => this.state,
        leader: () => this.standing.leaderId,
        nowMs,
        founding: () => this.founding,
        rejectOldWrite: (arrivedMs) => this.pauses.rejectOldWrite(arrivedMs),
        checkLevel: (command) => this.levels.check(command),
        backlog: this.backlog,
      },
      settings,
      this.replica,
      this.watches,
      this.quotas,
      clock,
      random,
    );
    this.localCluster = new LocalCluster(
      {
        raft: () => this.raft.status(),
        founding: () => this.founding,
        problemWith: (peer) => environment.transport.problemWith(peer),
        state: () => this.state,
        wholeState: () => host.wholeState(),
        nowMs,
        wallMs: () => clock.wallMs(),
        levelAtMs: () => this.replica.levelAtMs,
        storage: () => ({ backend: storage.backend, failure: host.failure()?.message ?? null }),
        takeLoad: () => {
          // A write that hangs never completes, and would be missing in the figures.
          const writeAgeMs = this.replica.writeAgeMs;
          if (writeAgeMs >= slowDiskMs) this.load.synced(writeAgeMs);
          return {
            ...this.load.take(nowMs()),
            watchers: this.watches.watchers,
            memory_bytes: environment.memoryBytes?.() ?? null,
          };
        },
        historyFailure: () => environment.archive?.failure ?? null,
        areBackupsFailing: () => environment.areBackupsFailing?.() ?? false,
        freeDiskBytes: () => environment.freeDiskBytes?.() ?? null,
        missingFiles: () => environment.missingFiles?.() ?? [],
        watchersOf: (service, options) => this.watches.watchersOf(service, options),
        snapshot: () => this.snapshots.current,
        leadsSinceMs: () => this.leadsSinceMs,
        leaseClock: () => this.leases.report,
        rejectedClients: () => this.rejectedHeartbeats.advice ?? this.quotas.advice,
        pause: () => new Promise<void>((resolve) => clock.after(0, resolve)),
      },
      settings,
    );
    this.adviceLog = new AdviceLog(() => this.localCluster.advice, logger);
  }

  get appliedIndex(): number {
    return this.state.appliedIndex;
  }

  get mayApply(): boolean {
    return !this.#environment.archive?.isFull;
  }

  *applying(entry: Entry): Sliced<AppliedWrite | null> {
    this.snapshots.applied(entry);
    if (entry.kind === 'membership') {
      this.state.skip(entry.index);
      return null;
    }
    const decoded = this.proposals.decode(entry);
    const applying = this.state.applying(entry.index, decoded);
    let step = applying.next();
    for (; !step.done; step = applying.next()) {
      for (const event of step.value) this.#notice(event);
      yield;
    }
    const { requestId, result, events } = step.value;
    for (const event of events) this.#notice(event);
    // The first entry sets the revision at which the cluster was founded.
    if (entry.index === 1) this.watches.reset(this.state);
    return requestId === null ? null : { requestId, command: decoded.command, result };
  }

  #notice(event: RegistryEvent): void {
    this.watches.applied(event);
    this.local.applied(event);
    this.proposals.changed(event);
    const { metrics } = this.#environment;
    if (event.previous?.leaseId !== event.instance.leaseId) {
      this.leases.registered(event.instance);
      return;
    }
    // After a start, the log repeats what was counted before.
    if (this.replica.levelAtMs === null) return;
    if (event.type === 'expired') metrics.expired('removed', 1);
    else if (event.type === 'status' && event.instance.status === 'unhealthy') metrics.expired('unhealthy', 1);
  }

  async restore(): Promise<void> {
    this.state = await this.snapshots.restored();
    this.watches.reset(this.state);
    this.local.restored();
    this.#environment.logger.info({ index: this.appliedIndex }, 'restored a snapshot received from the leader');
  }
}
