import { createHash } from 'node:crypto';
import { generationOf, isMember, isValidMembership, memberIds } from '../../consensus/raft/membership.ts';
import type { Founder, JoinedMember, LearnerRole, Membership, NodeId } from '../../consensus/raft/types.ts';
import type { Introduction } from '../../consensus/transport/transport.ts';
import type { Finding } from '../../shared/model/advice/findings.ts';
import { finding } from '../../shared/model/advice/sentences.ts';
import { Displacement } from './displacement.ts';
import {
  diagnoseMember,
  diagnoseWaitingMember,
  type HeardIntroduction,
  haveSameMembers,
  isRestored,
  peersOption,
  type UnconnectedPeer,
} from './founding-diagnosis.ts';
import { areSameFounders, directoriesOf, isSameDirectory, KnownMembers, unlessInPeers } from './known-members.ts';

export interface FoundingSettings {
  readonly self: Founder;
  /** The members in this member's configuration, itself included. */
  readonly configured: readonly NodeId[];
  /** The address at which the other members reach this member. */
  readonly address: string;
  /** The addresses in `--peers`. */
  readonly peers?: ReadonlyMap<NodeId, string> | undefined;
  /** This member cannot start without its data directory, because its options are in it. */
  readonly needsDataDir?: boolean | undefined;
  /** Whether a member with a new data directory joins a running cluster instead of founding one. */
  readonly joins: boolean;
  /** The role with which this member joins; absent for a voter. */
  readonly role?: LearnerRole | undefined;
  /** Whether a new data directory replaces the directory that a running cluster has under this member's name. */
  readonly rejoins?: boolean | undefined;
  /** Whether the data is lost when this member stops. */
  readonly isInMemory?: boolean | undefined;
  /** How long an introduction proves that its sender is running. */
  readonly recentMs: number;
  /** The time until which a single member listens for an existing cluster before it founds or serves its own. */
  readonly listensUntilMs: number;
  /** After this time, every member has noticed that its leader is gone. */
  readonly leaderLossMs: number;
}

/**
 * Decides when a new cluster may begin, and whose messages are accepted.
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
 * This rule does not protect a cluster of one member. Its data directory can be new after its disk was lost, be a copy
 * from before others joined, or be left over from an earlier test, while another cluster has this member. The members
 * of that cluster contact this member all the time. So a member that is alone listens before it founds or serves a
 * cluster, and stops serving if the other cluster appears later.
 */
export class Founding {
  readonly #settings: FoundingSettings;
  readonly #members: KnownMembers;
  readonly #heard = new Map<NodeId, HeardIntroduction>();
  /** Founders that stored the same list as this member. */
  readonly #ready = new Set<NodeId>();
  #isFounded: boolean;
  /**
   * Whether an existing cluster lists this member, which is configured alone, with another data directory. The flag
   * stays set, because that cluster may only be restarting when it falls silent.
   */
  #isReplaced = false;
  readonly #displacement: Displacement;

  /**
   * @param founders the stored founders; empty in a new data directory
   * @param hasVoted whether this directory took part in an election
   * @param displacedBy the stored value of `displacedBy`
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
   * The members of the cluster that has permanently replaced this single-member cluster. The caller must store them:
   * after a power failure, this member could be the first to start, and would serve old data.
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
   * Whether this member is alone in its cluster, while a configured peer that also lists it serves another cluster.
   * Clients would get different registrations from the two. A cluster of several members keeps serving, so that a
   * directory left over from a test cannot stop it.
   */
  #hasRival(nowMs: number): boolean {
    const { self, configured, listensUntilMs } = this.#settings;
    if (!this.#members.isAlone || configured.length === 1) return false;
    return [...this.#recent(nowMs)].some(([id, peer]) => {
      // A peer that was heard during this member's listening time may have finished its own listening and begun to
      // serve.
      const mayServe = peer.founded || (peer.founders.length > 0 && peer.atMs < listensUntilMs);
      // A cluster that lists this member is no rival, because `Displacement` handles that case.
      const isOther = mayServe && !areSameFounders(peer.founders, this.founders) && !this.#isReplacedIn(peer);
      return isOther && configured.includes(id) && peer.configured.includes(self.id);
    });
  }

  /** Whether this member is alone in the cluster of its data directory, but really belongs to another cluster. */
  #isWrongDirectory(nowMs: number): boolean {
    const { joins } = this.#settings;
    // A directory whose cluster had other members is no leftover: it may hold that cluster's only data.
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

  /** Whether to accept Raft and registry messages from this member with this data directory. */
  admits(from: NodeId, incarnation: string): boolean {
    return this.#isFounded && this.#members.hasDirectory(from, incarnation) && !this.hasLeft(from);
  }

  hasLeft(id: NodeId): boolean {
    return this.#members.hasLeft(id);
  }

  /**
   * Returns the members that need a connection apart from `--peers`: those that are not configured, or may have moved.
   * Members that left but still run are included, so that they learn of their removal.
   */
  unconfigured(nowMs: number): readonly JoinedMember[] {
    const { self, configured } = this.#settings;
    const recent = this.#recent(nowMs);
    const isElsewhere = (id: NodeId) => !configured.includes(id) || recent.get(id)?.joins;
    const founders = this.#members.founders.filter(({ id }) => isElsewhere(id));
    const joined = unlessInPeers(this.#members.joined, (id) => !isElsewhere(id));
    const latest = new Map([...founders, ...joined].map((member) => [member.id, { address: '', ...member }]));
    for (const [id, peer] of recent) {
      // A known member keeps its address, even if another process with its name introduces itself.
      if (!configured.includes(id) && !latest.has(id) && this.#isReplacedIn(peer))
        latest.set(id, { id, incarnation: peer.incarnation, address: peer.address });
    }
    return [...latest.values()].flatMap((member) => {
      const heard = recent.get(member.id);
      if (member.id === self.id) return [];
      // The address from the introduction wins, because the cluster may need the moved member's vote to store it.
      if (heard?.incarnation === member.incarnation) return [{ ...member, address: heard.address }];
      return member.address === '' || this.hasLeft(member.id) ? [] : [member];
    });
  }

  /** All other members that take part or are configured. */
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

  /**
   * Whether this name is in the configuration, in this cluster, or in a cluster that lists this member. No state is
   * kept for other names.
   */
  knows(peer: NodeId): boolean {
    const { self, configured } = this.#settings;
    return peer !== self.id && (configured.includes(peer) || this.#members.has(peer) || this.#heard.has(peer));
  }

  /** Whether the cluster began with a backup. Members that have not received it must not elect each other. */
  get isRestored(): boolean {
    return isRestored(this.founders);
  }

  /**
   * The index that a member's log must reach before it may lead: that of the backup, or of the newest migrated data.
   */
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
      // This stays true while a rival exists. Otherwise the rival would see no conflict, and would serve again.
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

  /**
   * Returns the incarnation of the lost directory that this new directory asks to replace. Only a cluster with a leader
   * can grant that.
   */
  #lostDirectory(nowMs: number): string | undefined {
    if (!this.#mayRejoin) return undefined;
    const peers = [...this.#recent(nowMs).values()].filter((peer) => peer.led && this.#isReplacedIn(peer));
    const [latest] = peers.sort((one, other) => other.appliedIndex - one.appliedIndex);
    const directories = latest ? directoriesOf(latest.founders, latest.membership) : [];
    return directories.find(({ id }) => id === this.#settings.self.id)?.incarnation;
  }

  /** A directory with a backup never rejoins, because a backup begins a new cluster. */
  get #mayRejoin(): boolean {
    const { self, rejoins = false } = this.#settings;
    return rejoins && !self.restored && this.#members.founders.length === 0;
  }

  /** The generation with which a cluster has added this data directory. The caller stores it with the list of founders. */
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
    // The others get a founder's address from their configuration, so a founder announces it only with --join,
    // or if it has moved and cannot use that option.
    const announces = joins || this.#hasMovedWithoutPeers;
    if (this.isFounderDirectory && !(announces && this.#isFounded && !this.#members.isAlone)) return false;
    const { membership } = this.#members.own ?? {};
    return !membership?.joined.some(
      (member) => member.id === self.id && member.address === address && !member.isConfigured,
    );
  }

  /** Whether the cluster has recorded another address for a founder from `setup` or a restore, which has no `--peers`. */
  get #hasMovedWithoutPeers(): boolean {
    const { self, address, configured, needsDataDir } = this.#settings;
    // A member that listens on all interfaces calls itself localhost, which is of no use to the others.
    if (!needsDataDir || configured.length > 1 || address.startsWith('localhost:')) return false;
    const recorded = this.#members.own?.membership.joined.find(({ id }) => id === self.id)?.address;
    return Boolean(recorded) && recorded !== address;
  }

  /**
   * Whether the sender must be added to this cluster, or has moved. A sender with stored founders was added before. If
   * this member's log does not show that, the log may be an old copy, and must not replace the sender's data.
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
    // A founder that already takes part has seen that all founders stored the list.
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
    // A cluster without a leader does not displace this member: it may be a leftover that never works again.
    const others = led ? membership.voters.filter((id) => id !== this.#settings.self.id) : [];
    this.#displacement.heard(from, others, nowMs);
  }

  /** The greatest feature level that a member supports; `null` if it has not introduced itself lately. */
  featureLevelOf(id: NodeId, nowMs: number): number | null {
    const peer = this.#recent(nowMs).get(id);
    if (!peer) return null;
    return this.#members.hasDirectory(id, peer.incarnation) ? (peer.featureLevel ?? null) : null;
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

  /** Records that the founders are now durable in this data directory. */
  stored(founders: readonly Founder[]): void {
    this.#members.found(founders);
    for (const peer of this.#heard.values()) if (areSameFounders(peer.founders, founders)) this.#learn(peer);
    this.#completeIfReady();
  }

  #completeIfReady(): void {
    const { id: self } = this.#settings.self;
    const { founders } = this.#members;
    if (founders.length === 0) return;
    // A member that is no founder has joined a founded cluster, so it need not wait for the founders.
    if (!this.isFounderDirectory) this.#isFounded = true;
    if (founders.every(({ id }) => id === self || this.#ready.has(id))) this.#isFounded = true;
  }

  /**
   * Returns the problems that keep this member or its peers out of the cluster.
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

  /**
   * Reminds the operator to set `--peers` on the first member of a cluster that has grown. If that member loses its
   * data directory, only `--peers` tells it that other members exist.
   */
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

  /**
   * Returns an id that is equal on all members and unique to the cluster, because it hashes the founders' random
   * incarnations.
   */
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

/**
 * Returns the founders of the cluster that has added this data directory; `null` if none has, or if the peers belong to
 * different clusters.
 */
function joinedFounders(self: Founder, peers: readonly HeardIntroduction[]): readonly Founder[] | null {
  const clusters = peers.filter(({ founded }) => founded);
  const joined = clusters.find((peer) => hasAdded(peer, self));
  if (!joined) return null;
  return clusters.every(({ founders }) => areSameFounders(founders, joined.founders)) ? joined.founders : null;
}
