import { createHash } from 'node:crypto';
import type { Finding } from '../../model/advice/findings.ts';
import { finding } from '../../model/advice/sentences.ts';
import { generationOf, isMember, isValidMembership, memberIds } from '../../raft/membership.ts';
import type { Founder, JoinedMember, LearnerRole, Membership, NodeId } from '../../raft/types.ts';
import type { Introduction } from '../../transport/transport.ts';
import { Displacement } from './displacement.ts';
import {
  diagnoseMember,
  diagnoseWaitingMember,
  type HeardIntroduction,
  haveSameMembers,
  peersOption,
  type UnconnectedPeer,
} from './founding-diagnosis.ts';
import { areSameFounders, directoriesOf, isSameDirectory, KnownMembers, unlessInPeers } from './known-members.ts';

export interface FoundingSettings {
  readonly self: Founder;
  /** The members in this member's configuration, itself included. */
  readonly configured: readonly NodeId[];
  /** Where the others reach this member. */
  readonly address: string;
  /** The addresses in `--peers`. */
  readonly peers?: ReadonlyMap<NodeId, string> | undefined;
  /** This member cannot start without its data directory, because its options are in it. */
  readonly needsDataDir?: boolean | undefined;
  /** A new data directory joins a running cluster, and does not found one. */
  readonly joins: boolean;
  /** The role with which it joins; absent for a voter. */
  readonly role?: LearnerRole | undefined;
  /** A new data directory takes the place of the one that a running cluster has under this name. */
  readonly rejoins?: boolean | undefined;
  /** Whether the data is lost when this member stops. */
  readonly isInMemory?: boolean | undefined;
  /** How long an introduction proves that its sender is running. */
  readonly recentMs: number;
  /** When a member that is alone has listened for others. */
  readonly listensUntilMs: number;
  /** After this time, every member has noticed that its leader is gone. */
  readonly leaderLossMs: number;
}

/**
 * Decides when a new cluster may begin, and whose messages count.
 *
 * 1. `new`: the data directory belongs to no cluster. The member introduces itself to all configured members. When all
 *    of them are new too, with the same configuration, it stores the list of their data directories: the founders.
 * 2. `ready`: the founders are stored and never change. The member waits until every founder has stored the same list.
 * 3. `founded`: the member takes part in consensus, with the founders' data directories and with no others.
 *
 * A member that joins later stores the founders when the cluster has added it. So does a member that rejoins.
 *
 * A data directory stores one list in its life, and a list counts only when all directories on it have stored it. So a
 * second cluster of the same members needs other data directories for all of them.
 *
 * This does not protect a cluster of one. Its data directory can be new after its disk was lost, be a copy from before others
 * joined, or be left over from an earlier test, while another cluster has this member. The members of that cluster contact this
 * one all the time. So a member that is alone listens before it founds or serves a cluster, and stops serving if the other one
 * appears later.
 */
export class Founding {
  readonly #settings: FoundingSettings;
  readonly #members: KnownMembers;
  readonly #heard = new Map<NodeId, HeardIntroduction>();
  /** Founders that stored the same list as this member. */
  readonly #ready = new Set<NodeId>();
  #isFounded: boolean;
  /** Whether a cluster has this member, which is configured alone, with another data directory. That cluster may restart. */
  #isReplaced = false;
  readonly #displacement: Displacement;

  /**
   * @param founders as stored; empty in a new data directory
   * @param hasVoted whether this directory took part in an election
   * @param displacedBy as stored
   */
  constructor(
    settings: FoundingSettings,
    founders: readonly Founder[],
    hasVoted: boolean,
    displacedBy: readonly NodeId[] = [],
  ) {
    this.#settings = settings;
    this.#displacement = new Displacement(settings.leaderLossMs, displacedBy);
    this.#members = new KnownMembers(settings.self.id, founders);
    this.#isFounded = hasVoted;
    this.#completeIfReady();
  }

  /**
   * Other members of the cluster that continues in place of this one, which has only this member. To be stored: after a power
   * failure this member could be the first to start, and would serve old data.
   */
  get displacedBy(): readonly NodeId[] {
    return this.#displacement.lasting;
  }

  get isFounded(): boolean {
    return this.#isFounded;
  }

  /** Whether clients may use the data, and others may join. */
  isServing(nowMs: number): boolean {
    return this.#hasCluster(nowMs) && !this.#hasRival(nowMs);
  }

  #hasCluster(nowMs: number): boolean {
    return this.#isFounded && !this.#isWrongDirectory(nowMs) && !this.#isListening(nowMs);
  }

  /**
   * Whether this member is alone, and is configured as one cluster with a member of another one. Clients would get different
   * registrations from the two. A cluster of several members continues, so that a directory from a test cannot stop it.
   */
  #hasRival(nowMs: number): boolean {
    const { self, configured, listensUntilMs } = this.#settings;
    if (!this.#members.isAlone || configured.length === 1) return false;
    return [...this.#recent(nowMs)].some(([id, peer]) => {
      // A peer that listened at the same time as this member can have begun to serve since.
      const mayServe = peer.founded || (peer.founders.length > 0 && peer.atMs < listensUntilMs);
      // `Displacement` decides about a cluster that has this member.
      const isOther = mayServe && !areSameFounders(peer.founders, this.founders) && !this.#isReplacedIn(peer);
      return isOther && configured.includes(id) && peer.configured.includes(self.id);
    });
  }

  /** Whether this member is alone in its cluster, and belongs to another one. */
  #isWrongDirectory(nowMs: number): boolean {
    const { joins } = this.#settings;
    // If the cluster had others, this directory can have its only data.
    const isLeftOver = joins && this.isFounderDirectory && !this.#members.hadOthers;
    if (!this.#members.isAlone) return false;
    return isLeftOver || this.#members.hasMissedOthers || this.#displacement.by(nowMs).length > 0;
  }

  get isFounderDirectory(): boolean {
    return this.#members.founders.some((founder) => isSameDirectory(founder, this.#settings.self));
  }

  #isListening(nowMs: number): boolean {
    return this.#members.isAlone && nowMs < this.#settings.listensUntilMs;
  }

  /** Whether messages of the consensus and of the registry count when this data directory sends them. */
  admits(from: NodeId, incarnation: string): boolean {
    return this.#isFounded && this.#members.hasDirectory(from, incarnation) && !this.hasLeft(from);
  }

  hasLeft(id: NodeId): boolean {
    return this.#members.hasLeft(id);
  }

  /** Members that are not configured, or may have moved. Also those that left and still run, so that they learn it. */
  unconfigured(nowMs: number): readonly JoinedMember[] {
    const { self, configured } = this.#settings;
    const recent = this.#recent(nowMs);
    const isElsewhere = (id: NodeId) => !configured.includes(id) || recent.get(id)?.joins;
    const founders = this.#members.founders.filter(({ id }) => isElsewhere(id));
    const joined = unlessInPeers(this.#members.joined, (id) => !isElsewhere(id));
    const latest = new Map([...founders, ...joined].map((member) => [member.id, { address: '', ...member }]));
    for (const [id, peer] of recent) {
      // A member is not where another process with its name runs.
      if (!configured.includes(id) && !latest.has(id) && this.#isReplacedIn(peer))
        latest.set(id, { id, incarnation: peer.incarnation, address: peer.address });
    }
    return [...latest.values()].flatMap((member) => {
      const heard = recent.get(member.id);
      if (member.id === self.id) return [];
      // The cluster may need a member that moved to store its new address.
      if (heard?.incarnation === member.incarnation) return [{ ...member, address: heard.address }];
      return member.address === '' || this.hasLeft(member.id) ? [] : [member];
    });
  }

  /** Everybody who takes part or is configured, without this member. */
  get peers(): readonly NodeId[] {
    const { self, configured } = this.#settings;
    const ids = new Set([...configured, ...this.#members.ids, ...this.#heard.keys()]);
    return [...ids].filter((id) => id !== self.id && !this.hasLeft(id));
  }

  get founders(): readonly Founder[] {
    return this.#members.founders;
  }

  applied(appliedIndex: number, membership: Membership): void {
    this.#members.applied(appliedIndex, membership);
  }

  /** Whether this name is in the configuration, in the cluster, or in one that has this member. Nothing is kept about others. */
  knows(peer: NodeId): boolean {
    const { self, configured } = this.#settings;
    return peer !== self.id && (configured.includes(peer) || this.#members.has(peer) || this.#heard.has(peer));
  }

  /** Whether the cluster began with a backup. Members that have not received it must not elect each other. */
  get isRestored(): boolean {
    return this.#members.founders.some(({ restored }) => restored);
  }

  /** A leader needs a log up to this index: the backup, or the newest of the migrated data. */
  get firstIndex(): number {
    const indexes = this.founders.map(({ restored, migratedIndex }) => migratedIndex ?? (restored ? 1 : 0));
    return Math.max(0, ...indexes);
  }

  introduction(nowMs: number): Introduction {
    const { own, founders } = this.#members;
    const lostDirectory = this.#lostDirectory(nowMs);
    return {
      type: 'introduction',
      configured: this.#settings.configured,
      founders,
      // Also with a rival: it would serve again otherwise.
      founded: this.#hasCluster(nowMs),
      restored: this.#settings.self.restored,
      migratedIndex: this.#settings.self.migratedIndex,
      joins: this.wantsToJoin || lostDirectory !== undefined,
      role: founders.length === 0 ? this.#settings.role : undefined,
      lostDirectory,
      address: this.#settings.address,
      membership: (this.#isFounded && own?.membership) || null,
      appliedIndex: this.appliedIndex,
    };
  }

  /** The incarnation whose place this new data directory asks for. Only a cluster with a leader can grant it. */
  #lostDirectory(nowMs: number): string | undefined {
    if (!this.#mayRejoin) return undefined;
    const peers = [...this.#recent(nowMs).values()].filter((peer) => peer.led && this.#isReplacedIn(peer));
    const [latest] = peers.sort((one, other) => other.appliedIndex - one.appliedIndex);
    const directories = latest ? directoriesOf(latest.founders, latest.membership) : [];
    return directories.find(({ id }) => id === this.#settings.self.id)?.incarnation;
  }

  /** A backup begins a new cluster. */
  get #mayRejoin(): boolean {
    const { self, rejoins = false } = this.#settings;
    return rejoins && !self.restored && this.#members.founders.length === 0;
  }

  /** The generation with which a cluster has added this data directory. To be stored with the `proposal`. */
  get grantedGeneration(): number {
    const { self } = this.#settings;
    const { membership } = [...this.#heard.values()].find((peer) => hasAdded(peer, self)) ?? {};
    return membership ? generationOf(membership, self.id) : 0;
  }

  get appliedIndex(): number {
    return this.#members.own?.appliedIndex ?? 0;
  }

  /** Whether this member has to be added, or to be reached at another address than before. */
  get wantsToJoin(): boolean {
    const { self, address, joins } = this.#settings;
    if (this.#members.founders.length === 0) return joins;
    // A founder has its address from the configuration of the others, until its operator says that it has moved.
    if (this.isFounderDirectory && !(joins && this.#isFounded && !this.#members.isAlone)) return false;
    const { membership } = this.#members.own ?? {};
    return !membership?.joined.some(
      (member) => member.id === self.id && member.address === address && !member.isConfigured,
    );
  }

  /**
   * Whether the sender has to be added to this cluster, or has moved. A sender with founders was added before. If this log does
   * not say so, it can be an old copy, and would replace the sender's data.
   */
  isJoining(sender: Founder, { joins, founders }: Introduction): boolean {
    const joined = directoriesOf(this.founders, this.#members.own?.membership ?? null);
    return joins && (founders.length === 0 || joined.some((member) => isSameDirectory(member, sender)));
  }

  heard(from: NodeId, incarnation: string, introduction: Introduction, nowMs: number, machine = ''): void {
    if (introduction.membership && !isValidMembership(introduction.membership)) return;
    const { founders } = this.#members;
    const isSameCluster = founders.length > 0 && areSameFounders(introduction.founders, founders);
    if (isSameCluster) this.#learn(introduction);
    const isReplaced = !isSameCluster && this.#isReplacedIn(introduction);
    if (!isReplaced && !this.knows(from)) return;
    this.#heard.set(from, { incarnation, atMs: nowMs, machine, ...introduction });
    if (isReplaced) this.#noteReplacement(from, introduction, nowMs);
    if (this.#isFounded || !isSameCluster || !this.#members.hasDirectory(from, incarnation)) return;
    this.#ready.add(from);
    // A founder that takes part has seen that all are ready.
    if (introduction.founded) this.#isFounded = true;
    this.#completeIfReady();
  }

  #learn({ membership, appliedIndex }: Introduction): void {
    if (membership) this.#members.told(appliedIndex, membership);
  }

  /** Whether the sender's cluster has this member with another data directory. */
  #isReplacedIn({ founded, founders, membership }: Introduction): boolean {
    const { id, incarnation } = this.#settings.self;
    if (!founded || (membership && !isMember(membership, id))) return false;
    return directoriesOf(founders, membership).some((each) => each.id === id && each.incarnation !== incarnation);
  }

  #noteReplacement(from: NodeId, { membership, led }: Introduction, nowMs: number): void {
    if (this.#settings.configured.length === 1) this.#isReplaced = true;
    if (!this.#isFounded || !this.#members.isAlone || !membership) return;
    // Without a leader, the other cluster may be left over and never work again.
    const others = led ? membership.voters.filter((id) => id !== this.#settings.self.id) : [];
    this.#displacement.heard(from, others, nowMs);
  }

  /** The greatest feature level that a member supports; `null` if it has not introduced itself lately. */
  featureLevelOf(id: NodeId, nowMs: number): number | null {
    const peer = this.#recent(nowMs).get(id);
    if (!peer) return null;
    // A member that lost its data can need a later level to rejoin.
    return this.#members.hasDirectory(id, peer.lostDirectory ?? peer.incarnation) ? (peer.featureLevel ?? null) : null;
  }

  /** Whether `peer` runs and waits until it can take part in a cluster. */
  isWaiting(peer: NodeId, nowMs: number): boolean {
    return this.#recent(nowMs).get(peer)?.founded === false;
  }

  /** The founders to store now; `null` while the cluster cannot be founded, and afterwards. */
  proposal(nowMs: number): readonly Founder[] | null {
    if (this.#members.founders.length > 0) return null;
    const { self, configured, joins } = this.#settings;
    const heard = this.#recent(nowMs);
    const isAdded = [...heard.values()].some((peer) => hasAdded(peer, self));
    if (joins || isAdded) return joinedFounders(self, [...heard.values()]);
    const isReplaced = this.#isReplaced || [...heard.values()].some((peer) => this.#isReplacedIn(peer));
    if (isReplaced || this.#isListening(nowMs)) return null;
    const founders: Founder[] = [self];
    for (const id of configured) {
      if (id === self.id) continue;
      const peer = heard.get(id);
      if (!peer || peer.founded || peer.joins || !haveSameMembers(peer.configured, configured)) return null;
      founders.push({ id, incarnation: peer.incarnation, restored: peer.restored, migratedIndex: peer.migratedIndex });
    }
    const withData = founders.filter(({ restored }) => restored);
    if (withData.length > 1 && !withData.every(({ migratedIndex }) => migratedIndex)) return null;
    founders.sort((one, other) => (one.id < other.id ? -1 : 1));
    const isAgreed = configured.every((id) => {
      const theirs = heard.get(id)?.founders ?? [];
      return theirs.length === 0 || areSameFounders(theirs, founders);
    });
    return isAgreed ? founders : null;
  }

  /** The founders are durable in this data directory. */
  stored(founders: readonly Founder[]): void {
    this.#members.found(founders);
    for (const peer of this.#heard.values()) if (areSameFounders(peer.founders, founders)) this.#learn(peer);
    this.#completeIfReady();
  }

  #completeIfReady(): void {
    const { id: self } = this.#settings.self;
    const { founders } = this.#members;
    if (founders.length === 0) return;
    // It joined a cluster that had been founded.
    if (!this.isFounderDirectory) this.#isFounded = true;
    if (founders.every(({ id }) => id === self || this.#ready.has(id))) this.#isFounded = true;
  }

  /**
   * What is wrong or missing.
   * @param unconnected why this member is not connected to peers
   * @param silent peers to which it is connected, and that send nothing
   * @param active members of its cluster that send messages
   */
  diagnose(
    nowMs: number,
    unconnected: ReadonlyMap<NodeId, UnconnectedPeer> = new Map(),
    silent: readonly NodeId[] = [],
    active: readonly NodeId[] = [],
    generation = 0,
  ): readonly Finding[] {
    const { self, configured, joins } = this.#settings;
    const { founders, latest: membership } = this.#members;
    const displacedBy = this.#displacement.by(nowMs);
    const isWrong = this.#isFounded && this.#isWrongDirectory(nowMs);
    if (this.#isFounded && !isWrong && this.#isListening(nowMs)) return [finding('listening', [self.id])];
    if (this.#lostDirectory(nowMs) !== undefined) return [finding('rejoining', [self.id])];
    const isWaiting = isWrong || (this.#isReplaced && !this.#isFounded);
    const heard = isWaiting ? this.#heard : this.#recent(nowMs);
    const known = { self, configured, joins, founders, membership, heard, unconnected, silent, active, displacedBy };
    const inMemory = this.#settings.isInMemory ? self.id : undefined;
    if (!this.#hasCluster(nowMs)) return diagnoseWaitingMember({ ...known, inMemory, rejoins: this.#mayRejoin });
    const addresses = this.#addresses(nowMs);
    return [...diagnoseMember({ ...known, inMemory, generation, addresses }), ...this.#reminder(addresses)];
  }

  /** With an empty data directory, only `--peers` tells the first member of a cluster that others joined it. */
  #reminder(addresses: ReadonlyMap<NodeId, string>): readonly Finding[] {
    const { self, configured, needsDataDir } = this.#settings;
    const { founders, latest, isAlone } = this.#members;
    if (needsDataDir || configured.length > 1 || founders.length > 1 || isAlone) return [];
    const option = latest && isMember(latest, self.id) && peersOption(memberIds(latest), addresses);
    return option ? [finding('peers-reminder', [self.id], option)] : [];
  }

  #addresses(nowMs: number): ReadonlyMap<NodeId, string> {
    const { self, address, peers = [] } = this.#settings;
    const learned = this.unconfigured(nowMs).map((member) => [member.id, member.address] as const);
    return new Map([...peers, ...learned, [self.id, address]]);
  }

  #recent(nowMs: number): ReadonlyMap<NodeId, HeardIntroduction> {
    return new Map([...this.#heard].filter(([, { atMs }]) => nowMs - atMs <= this.#settings.recentMs));
  }

  /** Equal on all members of a cluster, and different for each cluster: the founders' data directories are random. */
  identity(clusterId: string): string | null {
    return this.#isFounded ? identityOf(clusterId, this.#members.founders) : null;
  }
}

export function identityOf(clusterId: string, founders: readonly Founder[]): string {
  const facts = JSON.stringify([clusterId, founders.map(({ id, incarnation }) => [id, incarnation])]);
  return createHash('sha256').update(facts).digest('hex').slice(0, 32);
}

function hasAdded({ membership }: Introduction, self: Founder): boolean {
  return membership?.joined.some((member) => isSameDirectory(member, self)) ?? false;
}

/** Of the cluster that has added this data directory; `null` until then, and while peers belong to different clusters. */
function joinedFounders(self: Founder, peers: readonly HeardIntroduction[]): readonly Founder[] | null {
  const clusters = peers.filter(({ founded }) => founded);
  const joined = clusters.find((peer) => hasAdded(peer, self));
  if (!joined) return null;
  return clusters.every(({ founders }) => areSameFounders(founders, joined.founders)) ? joined.founders : null;
}
