import { generationOf, isMember, memberIds } from '../../consensus/raft/membership.ts';
import type { Founder, Membership, NodeId } from '../../consensus/raft/types.ts';
import type { ConnectionProblem, Introduction } from '../../consensus/transport/transport.ts';
import { shellWord } from '../../shared/base/text/shell-word.ts';
import type { Finding } from '../../shared/model/advice/findings.ts';
import { finding } from '../../shared/model/advice/sentences.ts';
import { areSameFounders, directoriesOf } from './known-members.ts';

/** The last introduction of a peer. */
export interface HeardIntroduction extends Introduction {
  readonly incarnation: string;
  readonly atMs: number;
  /** IP address of the sender. */
  readonly machine: string;
}

/** A peer that this member cannot send to. */
export interface UnconnectedPeer extends ConnectionProblem {
  /**
   * Whether the peer's messages have been arriving for a while. The peer then runs, so this member has a wrong address
   * for it.
   */
  readonly isMisaddressed: boolean;
}

/** What a member knows about itself and its peers. */
export interface FoundingSituation {
  readonly self: Founder;
  /** The generation of this member's data directory. */
  readonly generation?: number | undefined;
  readonly configured: readonly NodeId[];
  /** The peer addresses of the members, as far as this member knows them. */
  readonly addresses?: ReadonlyMap<NodeId, string> | undefined;
  /** Whether this member wants to be added to a running cluster. */
  readonly joins: boolean;
  readonly rejoins?: boolean | undefined;
  /** This member's id if it runs with `--storage memory`. */
  readonly inMemory?: NodeId | undefined;
  /** The latest membership that this member knows; `null` in a new data directory. */
  readonly membership: Membership | null;
  /** The stored founders; empty in a new data directory. */
  readonly founders: readonly Founder[];
  readonly heard: ReadonlyMap<NodeId, HeardIntroduction>;
  readonly unconnected: ReadonlyMap<NodeId, UnconnectedPeer>;
  /** Peers to which this member is connected, and from which no message has arrived for a while. */
  readonly silent: readonly NodeId[];
  /** Members of this member's cluster from which messages arrive. */
  readonly active: readonly NodeId[];
  /** The members of another cluster that has replaced this member's cluster. */
  readonly displacedBy: readonly NodeId[];
}

/** The result of one diagnostic check. `null` means that the check found nothing, so the next check runs. */
type Found = readonly Finding[] | null;

/** Explains why a member takes part in no cluster. */
export function diagnoseWaitingMember(situation: FoundingSituation): readonly Finding[] {
  if (situation.joins) return joining(situation);
  return (
    displaced(situation) ??
    blockedRestore(situation) ??
    otherCluster(situation) ??
    otherConfiguration(situation) ??
    severalBackups(situation) ??
    replacedWhileFounding(situation) ??
    waitingToJoin(situation) ??
    missingMembers(situation) ??
    unconfirmed(situation) ?? [finding('founding', [])]
  );
}

function joining(situation: FoundingSituation): readonly Finding[] {
  const { self, configured, rejoins, founders, heard, inMemory } = situation;
  const members = [...heard].filter(([, { founded }]) => founded);
  const others = configured.filter((id) => id !== self.id);
  if (members.some(([, peer]) => hadOtherDirectory(peer, self))) {
    const isMemberStill = members.some(([, { membership }]) => membership && isMember(membership, self.id));
    if (isMemberStill && rejoins) return [finding('rejoining-without-leader', [self.id])];
    return [finding('name-used', [self.id], isMemberStill, inMemory)];
  }
  if (founders.length > 0) return [finding('join-with-data', [self.id])];
  const [first] = members;
  if (!first) {
    const waits =
      heard.size > 0
        ? finding('join-without-cluster', [...heard.keys()], self.id)
        : finding('join-unanswered', [self.id], others);
    return [...connectionsTo(others, situation), waits];
  }
  const here = peersThat(heard, (peer) => peer.founded && areSameFounders(peer.founders, first[1].founders));
  const elsewhere = members.flatMap(([id]) => (here.includes(id) ? [] : id));
  if (elsewhere.length > 0) return [finding('join-ambiguous', [self.id], here, elsewhere)];
  return [finding('join-pending', [self.id], here)];
}

/**
 * Advises what to do about members whose data directories were replaced. If they are the majority, an operator may be
 * rebuilding the cluster, while a member that was not stopped keeps the old cluster alive.
 * @param running the members that run with the old data
 */
function lostData(
  replaced: readonly NodeId[],
  running: readonly NodeId[],
  voters: readonly NodeId[],
  situation: FoundingSituation,
): readonly Finding[] {
  const { unconnected, inMemory } = situation;
  // The running cluster may be an empty cluster that founded itself after all disks were lost.
  const restored = restoring(situation);
  const backup = restored.length > 0 ? [finding('restore-beside-cluster', restored)] : [];
  const remaining = voters.filter((id) => !replaced.includes(id));
  if (remaining.length * 2 <= voters.length) {
    const isOnlyCopy = remaining.length === 1 && running.every((id) => remaining.includes(id));
    return [...backup, finding('majority-lost-data', replaced, running, isOnlyCopy, inMemory)];
  }
  const stopped = stoppedPeers(unconnected).filter((id) => remaining.includes(id));
  const start = stopped.length > 0 ? [finding('replacement-needs-voters', stopped)] : [];
  return [...backup, ...start, finding('needs-replacement', replaced, inMemory)];
}

function displaced({ self, founders, heard, displacedBy }: FoundingSituation): Found {
  const isRemoved = [...heard.values()].some(({ membership }) => membership && !isMember(membership, self.id));
  if (displacedBy.length === 0 || isRemoved) return null;
  const stopped = displacedBy.some((id) => heard.has(id)) ? null : [finding('displaced', [self.id], displacedBy, true)];
  if (isRestored(founders)) return [finding('old-cluster-continues', [self.id], displacedBy), ...(stopped ?? [])];
  return stopped && [finding('directory-changed', [self.id], displacedBy), ...stopped];
}

function otherCluster(situation: FoundingSituation): Found {
  const { self, configured, heard, displacedBy } = situation;
  // A peer with a membership has data, even while it does not serve clients.
  const founded = [...heard].filter(
    ([, { founded, founders, membership }]) =>
      founded || membership !== null || (founders.length > 0 && !haveSameMembers(idsOf(founders), configured)),
  );
  const [first] = founded;
  if (!first) return null;
  const knowing = founded.filter(([, peer]) => incarnationIn(everMembers(peer), self.id) !== undefined);
  const ids = founded.map(([id]) => id);
  if (knowing.length === 0) return [finding('cluster-exists', ids, idsOf(first[1].founders), self.id)];
  const [, latest] = knowing.reduce((one, other) => (other[1].appliedIndex > one[1].appliedIndex ? other : one));
  const { membership, founders } = latest;
  if (membership && !isMember(membership, self.id)) return [finding('removed', [self.id], memberIds(membership))];
  const known = everMembers(latest);
  const running = knowing.map(([id]) => id);
  const voters = membership?.voters ?? idsOf(founders);
  const replaced = [...new Set([...voters, self.id])].filter((id) => {
    return id === self.id || (heard.get(id)?.incarnation ?? incarnationIn(known, id)) !== incarnationIn(known, id);
  });
  const isOldCopy = knowing.some(([, peer]) => !hadOtherDirectory(peer, self));
  const cause = isOldCopy ? finding('directory-outdated', [self.id]) : finding('directory-changed', [self.id], running);
  const findings = [cause, ...lostData(replaced, running, voters, situation)];
  if (displacedBy.length > 0) return [...findings, finding('displaced', [self.id], displacedBy, false)];
  return configured.length > 1 ? findings : [...findings, finding('configured-alone', [self.id], running)];
}

function otherConfiguration({ self, configured, founders, heard }: FoundingSituation): Found {
  const other = [...heard].find(([, peer]) => !haveSameMembers(peer.configured, configured));
  if (founders.length > 0 || !other) return null;
  return [finding('peers-differ', [other[0]], other[1].configured, self.id, configured)];
}

/** Returns the members that wait to found a cluster from a backup. */
function restoring({ self, founders, heard }: FoundingSituation): readonly NodeId[] {
  const ids = peersThat(heard, (peer) => peer.restored && peer.founders.length === 0);
  return self.restored && founders.length === 0 ? [...ids, self.id] : ids;
}

/**
 * Reports a restore that running members of the old cluster block. If the old cluster has a leader, nothing is
 * reported, because the operator may only be trying out a backup.
 */
function blockedRestore(situation: FoundingSituation): Found {
  const restored = restoring(situation);
  const old = peersThat(situation.heard, ({ founded }) => founded);
  if (restored.length === 0 || old.length === 0 || old.some((id) => situation.heard.get(id)?.led)) return null;
  return [finding('restore-blocked', restored, old)];
}

function severalBackups(situation: FoundingSituation): Found {
  const restored = restoring(situation);
  const isMigrated = (id: NodeId) => (situation.heard.get(id) ?? situation.self).migratedIndex;
  return restored.length < 2 || restored.every(isMigrated) ? null : [finding('restore-ambiguous', restored)];
}

/**
 * Reports peers that wait to join instead of founding. With --rejoin, a member with damaged data does so too, and
 * without a backup its files may be the last copy.
 */
function waitingToJoin(situation: FoundingSituation): Found {
  const ids = peersThat(situation.heard, ({ founded, joins }) => joins && !founded);
  return ids.length === 0 ? null : [finding('founder-joins', ids, restoring(situation).length > 0)];
}

/**
 * Reports a founder whose data directory was replaced before founding completed. No data exists yet, except a backup.
 */
function replacedWhileFounding({ self, founders, heard }: FoundingSituation): Found {
  const hasBackup = [self, ...heard.values()].some(({ restored }) => restored);
  for (const { id, incarnation } of [...founders, ...[...heard.values()].flatMap((peer) => peer.founders)]) {
    const actual = id === self.id ? self.incarnation : heard.get(id)?.incarnation;
    if (actual !== undefined && actual !== incarnation) return [finding('founder-replaced', [id], hasBackup)];
  }
  return null;
}

function missingMembers(situation: FoundingSituation): Found {
  const { self, configured, founders, heard, silent } = situation;
  const members = founders.length > 0 ? idsOf(founders) : configured;
  const missing = members.filter((id) => id !== self.id && !heard.has(id));
  if (missing.length === 0) return null;
  // Silent peers are suspicious: the members of an existing cluster do not respond to a member that they do not know.
  const misled = missing.filter((id) => silent.includes(id));
  const restored = restoring(situation);
  if (misled.length > 0 && restored.length > 0) return [finding('restore-unanswered', misled, restored, self.id)];
  if (misled.length > 0) return [finding('founders-silent', misled, self.id)];
  // Connection problems are listed first, because --join does not help against a wrong secret or address.
  const observed = connectionsTo(missing, situation);
  // A migration waits for all members, because a missing member may have the newest writes.
  if (self.migratedIndex) return [...observed, finding('upgrade-waits', missing)];
  // A member with a backup cannot join. Its --peers can be from before members were replaced.
  const joiner = restored.length > 0 ? null : self.id;
  return [...observed, finding('founders-missing', missing, joiner, founders.length === 0)];
}

/**
 * Reports peers that have not stored the founders yet. One cause is that they hear from an old cluster that this member
 * does not know.
 */
function unconfirmed(situation: FoundingSituation): Found {
  const ids = peersThat(situation.heard, (peer) => peer.founders.length === 0);
  if (situation.founders.length === 0 || ids.length === 0) return null;
  return [finding('founders-undecided', ids), ...connectionsTo(ids, situation)];
}

/** Explains, from the view of a member that takes part in a cluster, why other members do not. */
export function diagnoseMember(situation: FoundingSituation): readonly Finding[] {
  const { self, founders, membership } = situation;
  if (membership !== null && !isMember(membership, self.id)) {
    // After a restart, the log may not be applied up to the entry that added this member.
    return idsOf(directoriesOf(founders, membership)).includes(self.id) ? [finding('removed', [self.id])] : [];
  }
  const census = takeCensus(situation);
  return (
    findSupersededDirectory(situation, census) ??
    findDuplicateName(situation, census) ??
    findOwnForeignDirectory(situation, census) ??
    findRestoredCluster(situation, census) ??
    findEarlierCluster(situation, census) ??
    findBlockedRestore(situation, census) ??
    findLostData(situation, census) ??
    findWrongSettings(situation, census)
  );
}

/** Which members of this member's cluster run, and with which data. */
interface Census {
  readonly members: readonly NodeId[];
  readonly voters: readonly NodeId[];
  /** The voters that run with this cluster's data. */
  readonly running: readonly NodeId[];
  readonly hasMajority: boolean;
  /** The running voters and this member, which is listed even if it does not vote. */
  readonly withOldData: readonly NodeId[];
  /** The members that introduce themselves with another data directory than this cluster knows. */
  readonly replaced: readonly NodeId[];
  /** The replaced members that take part in another cluster. */
  readonly elsewhere: readonly NodeId[];
  /** Whether that other cluster has a founder with this member's name. */
  readonly isReplaced: boolean;
}

function takeCensus({ self, founders, membership, heard, active }: FoundingSituation): Census {
  const belongs = (id: NodeId) => membership === null || isMember(membership, id);
  const replaced = idsOf(
    directoriesOf(founders, membership).filter(
      ({ id, incarnation }) => belongs(id) && (heard.get(id)?.incarnation ?? incarnation) !== incarnation,
    ),
  );
  const members = membership ? memberIds(membership) : idsOf(founders);
  const voters = membership?.voters ?? idsOf(founders);
  const elsewhere = replaced.filter((id) => heard.get(id)?.founded);
  const isReplaced = elsewhere.some((id) => incarnationIn(heard.get(id)?.founders ?? [], self.id) !== undefined);
  const running = [self.id, ...active].filter((id) => voters.includes(id));
  const hasMajority = running.length * 2 > voters.length;
  const withOldData = [...new Set([self.id, ...running])];
  return { members, voters, running, hasMajority, withOldData, replaced, elsewhere, isReplaced };
}

function findSupersededDirectory(situation: FoundingSituation, { replaced }: Census): Found {
  const { self, founders, membership, heard, generation = 0 } = situation;
  const outdated = directoriesOf(founders, membership).find(({ id, incarnation }) => {
    if (id === self.id) return incarnation !== self.incarnation;
    return replaced.includes(id) && areSameFounders(heard.get(id)?.founders ?? [], founders);
  });
  if (!outdated || !membership) return null;
  // A member that rejoined sees its earlier directory in the membership until it has applied the log, which is fine.
  const isSuperseded = generationOf(membership, outdated.id) > (outdated.id === self.id ? generation : 0);
  return isSuperseded ? [finding('directory-superseded', [outdated.id])] : null;
}

/** A name that is active and also arrives with another directory runs twice: its configuration was probably copied. */
function findDuplicateName({ heard, active }: FoundingSituation, { replaced }: Census): Found {
  const twice = replaced.find((id) => active.includes(id));
  return twice ? [finding('name-duplicated', [twice], heard.get(twice)?.machine ?? '')] : null;
}

/**
 * Reports that the other members have formed a cluster without this member's data. If this member's cluster has a
 * majority, its data wins instead, and the members of the other cluster must give up theirs.
 */
function findOwnForeignDirectory({ self, unconnected, inMemory }: FoundingSituation, census: Census): Found {
  const { members, voters, hasMajority, elsewhere, isReplaced } = census;
  const isMajorityElsewhere = elsewhere.length * 2 > voters.length;
  if (hasMajority || !(isReplaced || isMajorityElsewhere)) return null;
  const stopped = stoppedPeers(unconnected).filter((id) => members.includes(id) && !elsewhere.includes(id));
  if (!isMajorityElsewhere && stopped.length > 0) {
    return [finding('clusters-undecided', [self.id, ...elsewhere], stopped)];
  }
  const remedy = finding(isReplaced ? 'needs-replacement' : 'needs-joining', [self.id], inMemory);
  return [finding('directory-foreign', [self.id], elsewhere), remedy];
}

function findRestoredCluster({ heard }: FoundingSituation, { replaced, withOldData, hasMajority }: Census): Found {
  const restored = replaced.filter((id) => isRestored(heard.get(id)?.founders ?? []));
  if (restored.length === 0) return null;
  const isAlone = restored.every((id) => memberCount(heard.get(id)) === 1);
  const theirs = restored.flatMap((id) => {
    const { membership } = heard.get(id) ?? {};
    return membership ? memberIds(membership) : [id];
  });
  return [oldAndRestored(restored, [...new Set(theirs)], isAlone, withOldData, hasMajority)];
}

/**
 * Reports that the founders began a new cluster while the members that joined later were down. Those members get no
 * response, so only this member can report it.
 */
function findEarlierCluster({ self, founders, heard }: FoundingSituation, { members }: Census): Found {
  const returned = peersThat(
    heard,
    (peer) => peer.founded && hadOtherDirectory(peer, self) && !areSameFounders(peer.founders, founders),
  ).filter((id) => !members.includes(id));
  if (returned.length === 0) return null;
  if (!isRestored(founders)) return [finding('earlier-cluster', returned, members)];
  const hasOldMajority = returned.some((id) => heard.get(id)?.led);
  return [oldAndRestored([self.id], members, members.length === 1, returned, hasOldMajority)];
}

function findBlockedRestore(situation: FoundingSituation, { hasMajority, withOldData }: Census): Found {
  const waiting = restoring(situation);
  return waiting.length > 0 && !hasMajority ? [finding('restore-blocked', waiting, withOldData)] : null;
}

function findLostData(situation: FoundingSituation, census: Census): Found {
  const { self, heard } = situation;
  const { voters, running, hasMajority, replaced, elsewhere, isReplaced } = census;
  if (replaced.length === 0) return null;
  if (hasMajority && replaced.every((id) => heard.get(id)?.lostDirectory)) {
    return replaced.map((id) => finding('rejoining', [id]));
  }
  const cause = isReplaced ? finding('directory-foreign', elsewhere, running) : finding('directory-new', replaced);
  return [cause, ...lostData(replaced, [self.id], voters, situation)];
}

function findWrongSettings(situation: FoundingSituation, { members, hasMajority }: Census): readonly Finding[] {
  const { self, configured, founders, unconnected, silent } = situation;
  // Other peers are ignored here: they may belong to the cluster from before a backup was restored.
  const isExpected = (id: NodeId) => members.includes(id) || configured.includes(id);
  // Without a majority, unreachable members are reported before a wrong --peers, unless --peers lacks all addresses.
  const hasNoAddresses = configured.length === 1 && founders.length > 1;
  return (
    (hasMajority || hasNoAddresses ? wrongPeers(situation, members) : null) ??
    wrongConnections(
      self.id,
      [...unconnected].filter(([id]) => isExpected(id)),
    ) ??
    silence(situation, silent.find(isExpected))
  );
}

/**
 * Reports that a cluster was restored from a backup while some members still run with the old cluster's data.
 * @param members all members of the restored cluster
 * @param isAlone whether the restored cluster has only one member
 */
function oldAndRestored(
  restored: readonly NodeId[],
  members: readonly NodeId[],
  isAlone: boolean,
  old: readonly NodeId[],
  hasOldMajority: boolean,
): Finding {
  if (!hasOldMajority) return finding('old-members-run', restored, old, isAlone);
  if (isAlone) return finding('old-cluster-continues', restored, old);
  return finding('two-clusters-serve', restored, old, members);
}

/** Reports that --peers names other members than the cluster has. */
function wrongPeers(situation: FoundingSituation, members: readonly NodeId[]): Found {
  const { self, configured, addresses, founders, membership, heard } = situation;
  const joined = idsOf(membership?.joined ?? []);
  // --peers may still name members that joined and left, which is harmless.
  const others = configured.filter((id) => !idsOf(founders).includes(id) && !joined.includes(id));
  // Each of these peers may have run alone before. Only the operator knows whose data matters.
  const serving = peersThat(heard, (peer) => peer.founded && !areSameFounders(peer.founders, founders));
  const rivals = others.filter((id) => serving.includes(id));
  if (rivals.length > 0) return [finding('peers-in-other-cluster', rivals)];
  if (others.length > 0) return [finding('peers-not-members', others, self.id, members)];
  const option = peersOption(members, addresses);
  // A cluster that grew from one member has all addresses in its log, and gets a reminder instead.
  if (configured.length === 1 && members.length > 1 && founders.length > 1) {
    return [finding('peers-only-self', [self.id], members, option)];
  }
  // A joined member need not be in --peers: the others have its address, and send it their own.
  const unnamed = members.filter((id) => !configured.includes(id) && !joined.includes(id) && !joined.includes(self.id));
  return unnamed.length > 0 ? [finding('peers-incomplete', unnamed, self.id, members, option)] : null;
}

/** Builds the complete `--peers` option for these members; `null` if an address is unknown. */
export function peersOption(ids: readonly NodeId[], addresses: FoundingSituation['addresses']): string | null {
  if (!ids.every((id) => addresses?.get(id))) return null;
  const peers = ids.toSorted().map((id) => `${id}=${addresses?.get(id)}`);
  return `--peers ${shellWord(peers.join(','))}`;
}

/** Reports connection problems with peers that are known to run. Other peers may have been stopped on purpose. */
function wrongConnections(self: NodeId, unconnected: readonly (readonly [NodeId, UnconnectedPeer])[]): Found {
  const findings = unconnected.flatMap(([id, { kind, message, isMisaddressed }]) => {
    if (kind === 'refused') return finding('connection-refused', [id], message);
    return isMisaddressed ? finding('address-wrong', [id], message, self) : [];
  });
  return findings.length > 0 ? findings : null;
}

function silence({ self, configured, membership }: FoundingSituation, peer: NodeId | undefined): readonly Finding[] {
  if (peer === undefined) return [];
  // The address may be unknown: the log can lack a founder's address, and a founder that was offline does not know the
  // members that joined meanwhile.
  const hasAddress = configured.includes(peer) || membership?.joined.some(({ id, address }) => id === peer && address);
  return [finding(hasAddress ? 'no-messages' : 'address-unknown', [peer], self.id)];
}

function connectionsTo(peers: readonly NodeId[], { unconnected }: FoundingSituation): readonly Finding[] {
  return [...unconnected].flatMap(([id, { message }]) =>
    peers.includes(id) ? finding('no-connection', [id], message) : [],
  );
}

function peersThat<Peer>(peers: ReadonlyMap<NodeId, Peer>, test: (peer: Peer) => unknown): readonly NodeId[] {
  return [...peers].flatMap(([id, peer]) => (test(peer) ? id : []));
}

function stoppedPeers(unconnected: FoundingSituation['unconnected']): readonly NodeId[] {
  return peersThat(unconnected, ({ kind, isMisaddressed }) => kind === 'unanswered' && !isMisaddressed);
}

export function isRestored(founders: readonly Founder[]): boolean {
  return founders.some(({ restored }) => restored);
}

function idsOf(founders: readonly Founder[]): readonly NodeId[] {
  return founders.map(({ id }) => id);
}

function memberCount(peer: HeardIntroduction | undefined): number {
  return peer?.membership ? memberIds(peer.membership).length : (peer?.founders.length ?? 0);
}

/** Whether the peer's cluster has or had `self` with another data directory. */
function hadOtherDirectory(peer: HeardIntroduction, self: Founder): boolean {
  return (incarnationIn(everMembers(peer), self.id) ?? self.incarnation) !== self.incarnation;
}

/** Returns everyone who ever was a member of the peer's cluster, including members that left. */
function everMembers({ founders, membership }: HeardIntroduction): readonly Founder[] {
  return directoriesOf(founders, membership);
}

function incarnationIn(founders: readonly Founder[], member: NodeId): string | undefined {
  return founders.find(({ id }) => id === member)?.incarnation;
}

export function haveSameMembers(some: readonly NodeId[], others: readonly NodeId[]): boolean {
  return some.length === others.length && some.every((id) => others.includes(id));
}
