import type { Founder, NodeId, RaftStatus } from '../../consensus/raft/types.ts';
import type { OpenedStorage } from '../../consensus/storage/storage.ts';
import { RepeatedReasons } from '../../consensus/transport/grpc/repeated-reasons.ts';
import type { Introduction, PeerMessage } from '../../consensus/transport/transport.ts';
import type { Finding } from '../../shared/model/advice/findings.ts';
import { finding } from '../../shared/model/advice/sentences.ts';
import type { MemberContext, Reports } from '../context/member-context.ts';
import { isRaised, supportedLevelOf } from '../context/running-level.ts';
import { askLeader } from './ask-leader.ts';
import { Founding } from './founding.ts';
import { directoriesOf } from './known-members.ts';
import { PeerLevels } from './peer-levels.ts';

/** How often a founded member looks for members that do not belong to its cluster. */
const lookEveryMs = 1_000;

/**
 * A peer that is starting or slow can send messages before it accepts connections. If that lasts this long, this
 * member's address for the peer is taken to be wrong.
 */
const misaddressedAfterMs = 30_000;

/**
 * A peer counts as running for `recentIntervals` Raft heartbeats after its last introduction, but at least for
 * `recentMs`.
 */
const recentIntervals = 30;
const recentMs = 3 * lookEveryMs;

const countedMessages = new Set<PeerMessage['type']>([
  'pre-vote-response',
  'vote-response',
  'append-response',
  'heartbeat-response',
  'read-index-request',
]);

/** Carries out what `Founding` decides: introduces this member to its peers and stores the founders. */
export class FoundingDriver {
  readonly #founding: Founding;
  readonly #context: MemberContext;
  readonly #reports: Reports;
  readonly #peerLevels: PeerLevels;
  readonly #refusals = new RepeatedReasons();
  /** The time of the last introduction that was sent to each known peer. */
  readonly #introducedAtMs = new Map<NodeId, number>();
  /** Peers for which `connect` was called. */
  readonly #connectedTo = new Set<NodeId>();
  #lookAtMs = Number.NEGATIVE_INFINITY;
  #isStoring = false;
  #generation: number;
  /** What is wrong with the files that stay in the data directory until this member has rejoined. */
  readonly #damage: string | undefined;
  /** Since when messages of a peer arrive although this member cannot connect to it. */
  readonly #oneWaySinceMs = new Map<NodeId, number>();
  /** Since when no messages of a peer arrive although this member can connect to it. */
  readonly #silentSinceMs = new Map<NodeId, number>();

  constructor(context: MemberContext, reports: Reports, opened: OpenedStorage) {
    const { settings } = context;
    this.#context = context;
    this.#reports = reports;
    this.#generation = opened.generation ?? 0;
    this.#damage = opened.damage;
    const runsForMs = Math.max(recentMs, recentIntervals * settings.raftHeartbeatMs);
    this.#peerLevels = new PeerLevels(context, runsForMs);
    this.#founding = new Founding(
      {
        self: {
          id: settings.nodeId,
          incarnation: opened.identity.incarnation,
          restored: opened.snapshot?.meta.term === 0,
          migratedIndex: opened.identity.migratedIndex,
        },
        configured: settings.initialVoters,
        address: settings.peerAddress,
        peers: settings.peers,
        needsDataDir: settings.needsDataDir,
        // A member with damaged data may only join. Otherwise such members could found an empty cluster together.
        joins: settings.joins || opened.damage !== undefined,
        role: settings.role === 'voter' ? undefined : settings.role,
        rejoins: settings.rejoins,
        isInMemory: context.facilities.storage.backend === 'memory',
        recentMs: runsForMs,
        listensUntilMs: context.nowMs() + (settings.listenMs ?? 0),
        // The real election timeout is up to twice the setting, and a member that resumes after a pause may be slow.
        leaderLossMs: 4 * settings.electionTimeoutMs,
      },
      opened.founders,
      opened.restored.hardState.term > 0,
      opened.displacedBy,
    );
  }

  get isFounded(): boolean {
    return this.#founding.isFounded;
  }

  /** Whether clients may use the data of this member. */
  get isServing(): boolean {
    return this.#founding.isServing(this.#context.nowMs());
  }

  /** Whether the cluster began with a backup. */
  get isRestored(): boolean {
    return this.#founding.isRestored;
  }

  /** The index that a member's log must reach before it may lead. See `Founding.firstIndex`. */
  get firstIndex(): number {
    return this.#founding.firstIndex;
  }

  get founders(): readonly Founder[] {
    return this.#founding.founders;
  }

  /** How often the cluster had replaced this member's data directory when it added the current directory. */
  get generation(): number {
    return this.#generation;
  }

  /**
   * Whether a message must be withheld from the Raft core, which counts by name. A member that rejoined must not vote
   * or acknowledge in place of its lost directory (node id reuse).
   */
  wouldBeMiscounted(from: NodeId, incarnation: string, { type }: PeerMessage): boolean {
    return countedMessages.has(type) && this.isSuccessor(from, incarnation);
  }

  /** Whether the sender's data directory has replaced the directory that this member's log records under that name. */
  isSuccessor(from: NodeId, incarnation: string): boolean {
    const directories = directoriesOf(this.founders, this.#context.raft.standing().membership);
    return directories.some((each) => each.id === from && each.incarnation !== incarnation);
  }

  /** Whether `peer` runs and waits until it can take part in a cluster. */
  isWaiting(peer: NodeId): boolean {
    return this.#founding.isWaiting(peer, this.#context.nowMs());
  }

  /** The greatest feature level that a member supports; `null` if it has not introduced itself lately. */
  featureLevelOf(id: NodeId): number | null {
    return this.#founding.featureLevelOf(id, this.#context.nowMs());
  }

  /** The problems that keep this member or its peers out of the cluster. */
  get findings(): readonly Finding[] {
    const nowMs = this.#context.nowMs();
    const unconnected = this.#founding.peers.flatMap((id) => {
      const problem = this.#context.facilities.transport.problemWith(id);
      const isMisaddressed = nowMs - (this.#oneWaySinceMs.get(id) ?? nowMs) >= misaddressedAfterMs;
      return problem === null ? [] : [[id, { ...problem, isMisaddressed }] as const];
    });
    const silent = this.#founding.peers.filter(
      (id) => nowMs - (this.#silentSinceMs.get(id) ?? nowMs) >= misaddressedAfterMs,
    );
    const active = this.#founding.peers.filter((id) => this.#reports.hears(id));
    if (this.#damage !== undefined && !this.isFounded) {
      return [finding('data-damaged', [this.#context.settings.nodeId], this.#damage)];
    }
    const diagnosed = this.#founding.diagnose(nowMs, new Map(unconnected), silent, active, this.#generation);
    return [...this.#levelFindings, ...diagnosed, ...this.#move];
  }

  get #levelFindings(): readonly Finding[] {
    const { settings, standing, state } = this.#context;
    const { old } = this.#peerLevels;
    if (old.length > 0) return [finding('peer-too-old', old, settings.nodeId)];
    if (isRaised(this.#context) || standing.leaderId === null || state.position.term !== standing.term) return [];
    return [finding('level-too-low', [standing.leaderId], settings.nodeId, state.position.featureLevel)];
  }

  /** A peer that restarts at another address itself would not find this member until the move is committed. */
  get #move(): readonly Finding[] {
    const { raft, settings } = this.#context;
    const { nodeId, peerAddress } = settings;
    const { membership, commitIndex } = raft.status();
    const [latest, committed = peerAddress] = [membership, raft.membershipAt(commitIndex)].map(
      ({ joined }) => joined.find(({ id }) => id === nodeId)?.address,
    );
    const isAnnounced = latest === peerAddress || (this.#founding.wantsToJoin && !this.hasLeft(nodeId));
    return isAnnounced && committed !== peerAddress ? [finding('moving', [nodeId], peerAddress)] : [];
  }

  /** A random id that is equal on all members of the cluster; `null` until this member takes part in a cluster. */
  get clusterIdentity(): string | null {
    return this.#founding.identity(this.#context.settings.clusterId);
  }

  /**
   * Whether to accept a message other than an introduction. A refused sender gets an introduction, which tells it why.
   */
  admits(from: NodeId, incarnation: string, { type }: PeerMessage): boolean {
    if (this.#founding.admits(from, incarnation) && this.#peerLevels.admits(from, type)) return true;
    this.#introduceTo(from);
    return false;
  }

  /** Notes the highest feature level that a peer supports. A process of another cluster says nothing about a member. */
  heardLevel(from: NodeId, incarnation: string, featureLevel: number | undefined): void {
    const counts = this.isFounded ? this.#founding.admits(from, incarnation) : this.#founding.knows(from);
    if (counts) this.#peerLevels.heard(from, featureLevel);
  }

  /** An old peer gets only introductions. It would otherwise follow a leader that ignores the writes of its clients. */
  maySend(to: NodeId, { type }: PeerMessage): boolean {
    return type === 'introduction' || !this.#peerLevels.isOld(to);
  }

  /** Adopts the membership that this member's log has after the entry at `appliedIndex`. */
  applied({ appliedIndex, membership }: Pick<RaftStatus, 'appliedIndex' | 'membership'>): void {
    this.#founding.applied(appliedIndex, membership);
    this.#connectToUnconfigured();
    this.#reports.forget((id) => this.hasLeft(id));
  }

  #connectToUnconfigured(): void {
    // Connections to peers that are no longer known are closed, because a faulty peer can name new members in each
    // introduction.
    for (const id of this.#connectedTo) {
      if (this.#founding.knows(id)) continue;
      this.#connectedTo.delete(id);
      this.#introducedAtMs.delete(id);
      this.#context.facilities.transport.disconnect(id);
    }
    for (const { id, address } of this.#founding.unconfigured(this.#context.nowMs())) {
      this.#connectedTo.add(id);
      this.#context.facilities.transport.connect(id, address);
    }
  }

  hasLeft(id: NodeId): boolean {
    return this.#founding.hasLeft(id);
  }

  /**
   * Introduces this member on a new connection. A peer that was offline may not know this member, or may have lost its
   * data.
   */
  connected(peer: NodeId): void {
    if (this.isFounded) this.#context.send(peer, this.#introduction);
  }

  receive(from: NodeId, incarnation: string, introduction: Introduction, machine: string): void {
    const wasFounded = this.isFounded;
    const wasDisplaced = this.#founding.displacedBy.length > 0;
    this.#founding.heard(from, incarnation, introduction, this.#context.nowMs(), machine);
    this.heardLevel(from, incarnation, introduction.featureLevel);
    const { displacedBy } = this.#founding;
    if (!wasDisplaced && displacedBy.length > 0)
      this.#context.facilities.storage.displace(displacedBy).catch(this.#context.fail);
    this.#connectToUnconfigured();
    if (this.isServing && this.#founding.isJoining({ id: from, incarnation }, introduction))
      this.#askToAdd(from, incarnation, introduction);
    if (!wasFounded) this.#advance();
    // A founded peer that is behind may not know members that joined meanwhile, and would refuse those members.
    else if (!introduction.founded || introduction.appliedIndex < this.#founding.appliedIndex) {
      this.#introduceTo(from);
    }
  }

  /** Asks the leader to add the peer, or to record its new address. */
  #askToAdd(id: NodeId, incarnation: string, introduction: Introduction): void {
    const { address, role, lostDirectory, featureLevel } = introduction;
    const { facilities, settings } = this.#context;
    if (this.#peerLevels.suffices(featureLevel)) {
      askLeader(this.#context, { join: { id, incarnation, address, role }, lostDirectory });
    } else if (this.#refusals.isDue('old')) {
      const reason = finding('peer-too-old', [id], settings.nodeId).message;
      facilities.logger.warn({ peer: id, address, reason }, 'refused a new member');
    }
  }

  tick(): void {
    const nowMs = this.#context.nowMs();
    if (nowMs < this.#lookAtMs) return;
    this.#lookAtMs = nowMs + (this.isFounded ? lookEveryMs : this.#context.settings.raftHeartbeatMs);
    if (!this.isFounded) {
      this.#advance();
      for (const peer of this.#founding.peers) this.#introduceTo(peer);
    }
    for (const peer of this.#founding.peers) {
      const isConnected = this.#context.facilities.transport.problemWith(peer) === null;
      const isHeard = this.#reports.hears(peer);
      noteSince(this.#oneWaySinceMs, peer, !isConnected && isHeard, nowMs);
      noteSince(this.#silentSinceMs, peer, isConnected && !isHeard && !this.#peerLevels.isOld(peer), nowMs);
      if (this.isFounded && (!isHeard || this.#founding.wantsToJoin)) this.#introduceTo(peer);
    }
  }

  /** Takes the next step of founding, and tells the peers at once. */
  #advance(): void {
    if (this.isFounded) {
      const message = this.#founding.isFounderDirectory ? 'the cluster is founded' : 'joining an existing cluster';
      this.#context.facilities.logger.info({ identity: this.clusterIdentity }, message);
      this.#introduceToAll();
      this.#silentSinceMs.clear();
      this.#context.wake();
      return;
    }
    const founders =
      this.#isStoring || this.#peerLevels.old.length > 0 ? null : this.#founding.proposal(this.#context.nowMs());
    if (!founders) return;
    this.#isStoring = true;
    this.#generation = this.#founding.grantedGeneration;
    this.#context.facilities.storage.found(founders, this.#generation).then(() => {
      if (this.#damage !== undefined)
        this.#context.facilities.logger.warn('moved the damaged data to a folder damaged-… in the data directory');
      this.#founding.stored(founders);
      this.#context.raft.begin(founders.map(({ id }) => id));
      this.applied(this.#context.raft.status());
      if (this.isFounded) this.#advance();
      else this.#introduceToAll();
    }, this.#context.fail);
  }

  #introduceToAll(): void {
    this.#introducedAtMs.clear();
    for (const peer of this.#founding.peers) this.#introduceTo(peer);
  }

  get #introduction(): Introduction {
    const introduction = this.#founding.introduction(this.#context.nowMs());
    const { standing, settings } = this.#context;
    const own = { ...introduction, led: standing.leaderId !== null, featureLevel: supportedLevelOf(settings) };
    // An old cluster would grant the request, and change its membership for a member that then takes no part.
    return this.#peerLevels.old.length > 0 ? { ...own, joins: false, role: undefined, lostDirectory: undefined } : own;
  }

  #introduceTo(peer: NodeId): void {
    const nowMs = this.#context.nowMs();
    const lastMs = this.#introducedAtMs.get(peer) ?? Number.NEGATIVE_INFINITY;
    if (nowMs - lastMs < this.#context.settings.raftHeartbeatMs || !this.#founding.knows(peer)) return;
    this.#introducedAtMs.set(peer, nowMs);
    this.#context.send(peer, this.#introduction);
  }
}

function noteSince(since: Map<NodeId, number>, peer: NodeId, holds: boolean, nowMs: number): void {
  if (!holds) since.delete(peer);
  else if (!since.has(peer)) since.set(peer, nowMs);
}
