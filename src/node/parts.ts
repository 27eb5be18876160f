import { Raft } from '../raft/raft.ts';
import type { Entry, NodeId, RaftMessage, RaftStanding } from '../raft/types.ts';
import { memberRolesLevel } from '../registry/levels.ts';
import type { RegistryState } from '../registry/registry-state.ts';
import type { Sliced } from '../registry/slices.ts';
import type { OpenedStorage } from '../storage/storage.ts';
import type { OperatorRequest, PeerMessage } from '../transport/transport.ts';
import { AdviceLog } from './advice-log.ts';
import { slowDiskMs } from './cluster-advice.ts';
import type { MemberEnvironment } from './environment.ts';
import { FoundingDriver } from './founding-driver.ts';
import { LeaseKeeper } from './lease-keeper.ts';
import { LevelKeeper } from './level-keeper.ts';
import { LoadMeter } from './load-meter.ts';
import { LocalCluster } from './local-cluster.ts';
import { LocalRegistry } from './local-registry.ts';
import { MembershipKeeper } from './membership-keeper.ts';
import { memoryBudget } from './memory-budget.ts';
import { PauseDetector } from './pause-detector.ts';
import { Proposals } from './proposals.ts';
import { Quotas } from './quotas.ts';
import { raftConfig } from './raft-config.ts';
import { RaftDriver } from './raft-driver.ts';
import { ReadGate } from './read-gate.ts';
import { RejectedHeartbeats } from './rejected-heartbeats.ts';
import type { MemberSettings } from './settings.ts';
import { SnapshotKeeper } from './snapshot-keeper.ts';
import { Turns } from './turns.ts';
import { WatchHub } from './watch-hub.ts';
import { WriteQueue } from './write-queue.ts';

/** Of an instance in a list: the reference, and a part of older versions that only lists keep. */
const bytesPerReference = 16;

/** What the parts of a member ask of it. */
export interface PartsHost {
  /** Plans a turn. */
  wake(): void;
  /** Ends this member. */
  fail(error: unknown): void;
  failure(): Error | null;
  send(to: NodeId, message: PeerMessage | RaftMessage): void;
  dropped(peer: NodeId, reason: string): void;
  askLeader(request: OperatorRequest): void;
  followMembership(): void;
  applying(entry: Entry): Sliced<void>;
  wholeState(): Promise<RegistryState>;
}

/** The parts of a member, and what each needs of the others. */
export class Parts {
  readonly quotas: Quotas;
  readonly raft: Raft;
  readonly driver: RaftDriver;
  readonly proposals: Proposals;
  readonly writes: WriteQueue;
  readonly reads: ReadGate;
  readonly leases: LeaseKeeper;
  readonly snapshots: SnapshotKeeper;
  readonly founding: FoundingDriver;
  readonly membership: MembershipKeeper;
  readonly levels: LevelKeeper;
  readonly pauses: PauseDetector;
  readonly watches: WatchHub;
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

  constructor(
    host: PartsHost,
    settings: MemberSettings,
    environment: MemberEnvironment,
    opened: OpenedStorage,
    state: RegistryState,
  ) {
    const { clock, random, storage, metrics, logger } = environment;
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
        if (to === settings.nodeId) this.writes.receiveRejected(rejected);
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
    const wake = () => host.wake();
    const failed = (error: unknown) => host.fail(error);
    const hasLeft = () => this.founding.hasLeft(settings.nodeId);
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
    this.writes = new WriteQueue(
      {
        nowMs,
        wake,
        leadership: () => this.standing,
        hasLeft,
        appliedIndex: () => this.state.appliedIndex,
        send: (to, message) => {
          if (to === settings.nodeId) this.proposals.receive(to, message);
          else host.send(to, message);
        },
        written: (result, durationMs) => this.load.written(result, durationMs),
      },
      {
        maxPending: settings.maxPendingWrites,
        maxPendingBytes: budget.pendingWrites,
        leaderWaitMs: settings.leaderWaitMs,
      },
    );
    this.reads = new ReadGate(
      {
        nowMs,
        wake,
        readIndex: (context) => this.raft.readIndex(context),
        appliedIndex: () => this.state.appliedIndex,
        leaderId: () => this.standing.leaderId,
        hasLeft,
      },
      random.integer(2 ** 20) * 2 ** 32,
    );
    this.leases = new LeaseKeeper(
      (command) => {
        this.proposals.proposeOwn(command);
        wake();
      },
      // Three heartbeats: one may be lost, and one be under way, while the quorum is well.
      3 * config.heartbeatTicks,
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
    this.driver = new RaftDriver(
      this.raft,
      storage,
      {
        nowMs,
        wake,
        failed,
        send: (message) => host.send(message.to, message),
        mayApply: () => !environment.archive?.isFull,
        applying: (entry) => host.applying(entry),
        restore: async () => {
          this.state = await this.snapshots.restored();
          this.writes.restored();
          this.watches.reset(this.state);
          this.reads.applied();
          this.local.restored();
          logger.info({ index: this.state.appliedIndex }, 'restored a snapshot received from the leader');
        },
        readsAnswered: (states) => this.reads.answered(states),
        snapshotsWanted: (peers) => this.snapshots.wanted(peers),
      },
      {
        writeCompleted: (durationMs, entries, sizeBytes) => {
          this.load.synced(durationMs);
          metrics.writeCompleted(durationMs, entries, sizeBytes);
        },
      },
    );
    this.local = new LocalRegistry(
      {
        state: () => this.state,
        leader: () => this.standing.leaderId,
        nowMs,
        wake,
        founding: () => this.founding,
        rejectOldWrite: (arrivedMs) => this.pauses.rejectOldWrite(arrivedMs),
        checkLevel: (command) => this.levels.check(command),
      },
      settings,
      this.writes,
      this.reads,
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
        levelAtMs: () => this.reads.levelAtMs,
        storage: () => ({ backend: storage.backend, failure: host.failure()?.message ?? null }),
        takeLoad: () => {
          // A write that hangs never completes, and would be missing in the figures.
          const writeAgeMs = this.driver.writeAgeMs;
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
        rejectedClients: () => this.rejectedHeartbeats.advice ?? this.quotas.advice,
        pause: () => new Promise<void>((resolve) => clock.after(0, resolve)),
      },
      settings,
    );
    this.adviceLog = new AdviceLog(() => this.localCluster.advice, logger);
  }
}
