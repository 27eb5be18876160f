import {
  earlierClusterAdvice,
  inviteAdvice,
  mistakenClusterAdvice,
  names,
  peersOption,
  putBackOr,
  removeCommand,
  replaceAdvice,
} from '../../model/advice/advice-text.ts';
import { wasRemoved } from '../../model/advice/next-step.ts';
import { generationOf, isMember, memberIds } from '../../raft/membership.ts';
import type { Founder, Membership, NodeId } from '../../raft/types.ts';
import { rebuildAdvice } from '../../storage/failures.ts';
import type { ConnectionProblem, Introduction } from '../../transport/transport.ts';
import { areSameFounders, directoriesOf } from './known-members.ts';
import {
  keepDataAdvice,
  replacedAdvice,
  restoredAdvice,
  unansweredRestoreAdvice,
  unfinishedRestoreAdvice,
  waitingBackupAdvice,
  waitingToJoinAdvice,
} from './restored-advice.ts';

/** The last introduction of a peer. */
export interface HeardIntroduction extends Introduction {
  readonly incarnation: string;
  readonly atMs: number;
  /** IP address of the sender. */
  readonly machine: string;
}

/** A peer that this member cannot send to. */
export interface UnconnectedPeer extends ConnectionProblem {
  /** It runs, because its messages have been arriving for a while. So its address is wrong here. */
  readonly isMisaddressed: boolean;
}

/** What a member knows about itself and its peers. */
export interface Situation {
  readonly self: Founder;
  /** Of this member's data directory. */
  readonly generation?: number | undefined;
  readonly configured: readonly NodeId[];
  /** Of the members, as far as this one knows them. */
  readonly addresses?: ReadonlyMap<NodeId, string> | undefined;
  /** Wants to be added to a running cluster. */
  readonly joins: boolean;
  readonly rejoins?: boolean | undefined;
  /** This member, if it has `--storage memory`. */
  readonly inMemory?: NodeId | undefined;
  /** The latest that this member knows; `null` in a new data directory. */
  readonly membership: Membership | null;
  /** Empty in a new data directory. */
  readonly founders: readonly Founder[];
  readonly heard: ReadonlyMap<NodeId, HeardIntroduction>;
  readonly unconnected: ReadonlyMap<NodeId, UnconnectedPeer>;
  /** Peers to which this member is connected, and from which no message has arrived for a while. */
  readonly silent: readonly NodeId[];
  /** Members of this member's cluster from which messages arrive. */
  readonly active: readonly NodeId[];
  /** Other members of the cluster that continues in place of this member's. */
  readonly displacedBy: readonly NodeId[];
}

export const listeningAdvice =
  'This member is alone in its cluster. It is starting, and first listens for members that joined it later.';

export const rejoiningAdvice = (id: NodeId) =>
  `${id} lost its data, and asks the leader to add it again. If this takes longer than a minute, check that no other process uses the name ${id}, and read the log of the leader.`;

/** For the operator of a member that waits: what it found, and what to do. */
export function adviceToNewMember(situation: Situation): string {
  if (situation.joins) return adviceToJoiningMember(situation);
  return (
    displaced(situation) ??
    unfinishedRestore(situation) ??
    otherCluster(situation) ??
    otherConfiguration(situation) ??
    severalBackups(situation) ??
    replacedWhileFounding(situation) ??
    waitingToJoin(situation) ??
    missingMembers(situation) ??
    unconfirmed(situation) ??
    'The members are founding the cluster.'
  );
}

function adviceToJoiningMember(situation: Situation): string {
  const { self, configured, rejoins, founders, heard, unconnected, inMemory } = situation;
  const members = [...heard].filter(([, { founded }]) => founded);
  const others = configured.filter((id) => id !== self.id);
  const isUsed = members.some(([, peer]) => {
    const earlier = incarnationIn(everMembers(peer), self.id);
    return earlier !== undefined && earlier !== self.incarnation;
  });
  if (isUsed) {
    const isMemberStill = members.some(([, { membership }]) => membership && isMember(membership, self.id));
    if (isMemberStill && rejoins) {
      return `${self.id} lost its data, and rejoins when the other members have a leader. Start them. If half of the members or more are lost for good, see "Recover from a lost majority" in docs/backup.md.`;
    }
    const start = isMemberStill ? `${putBackOr([self.id], inMemory)} start` : 'Start';
    const remove = isMemberStill ? ` ${removeCommand(self.id)} on another member removes the lost one.` : '';
    return `The cluster already had a member ${self.id} with another data directory, and names are not used twice. ${start} this member with an empty data directory and another --node-id.${remove}`;
  }
  if (founders.length > 0) {
    return (
      `This data directory belongs to a cluster of ${self.id} alone, for example from an earlier test, so this member cannot join another one. ` +
      `Stop it, and start it with an empty data directory. To continue with the cluster of ${self.id}, start it without --join.`
    );
  }
  if (members.length === 0 && heard.size > 0) {
    const found = `${names([...heard.keys()])} ${heard.size === 1 ? 'runs and belongs' : 'run and belong'} to no cluster yet.`;
    return [
      `${found} This member waits for a cluster that it can join.`,
      ...problemsOf(others, unconnected),
      'To found a new cluster, start all members without --join.',
    ].join(' ');
  }
  if (members.length === 0) {
    return [
      `Waiting for the leader, which adds this member to the cluster. --peers names ${names(others)}. It has to name all members, and an address of ${self.id} that they can reach.`,
      ...problemsOf(others, unconnected),
    ].join(' ');
  }
  const [first] = members;
  const elsewhere = members.filter(([, peer]) => !areSameFounders(peer.founders, first?.[1].founders ?? []));
  if (elsewhere.length > 0) {
    const here = members.filter((member) => !elsewhere.includes(member));
    const clusters = [here, elsewhere].map((some) => names(some.map(([id]) => id)));
    return `The peers of this member belong to different clusters: ${clusters.join(' to one, and ')} to another. Stop the members that do not belong to the cluster to join.`;
  }
  return `Waiting until the leader adds this member to the cluster of ${names(members.map(([id]) => id))}.`;
}

/**
 * What to do about members that have new data directories. If these are the majority, somebody may be rebuilding the cluster, and
 * a member that was not stopped keeps the old one. The steps that keep data come first: operators may act before they have read all.
 * @param running members that run with the old data
 */
function adviceOnLostData(
  replaced: readonly NodeId[],
  running: readonly NodeId[],
  voters: readonly NodeId[],
  { unconnected, inMemory }: Situation,
): string {
  const remaining = voters.filter((id) => !replaced.includes(id));
  if (remaining.length * 2 > voters.length) {
    const stopped = stoppedPeers(unconnected, replaced).filter((id) => voters.includes(id));
    const lost =
      'If a majority is lost for good, a replacement fails: see "Recover from a lost majority" in docs/backup.md';
    const first = stopped.length === 0 ? '' : `, so first start ${names(stopped)}. ${lost}`;
    const works = `The cluster works without ${names(replaced)} while a majority of the members takes part${first}.`;
    return `${works} ${putBackOr(replaced, inMemory)} ${replaceAdvice(replaced)}`;
  }
  const [run, directories, them] =
    running.length === 1 ? ['runs', 'its data directory', 'it'] : ['run', 'their data directories', 'them'];
  const keepData =
    remaining.length === 1 && running.every((id) => remaining.includes(id))
      ? `stop ${running[0]}, move the data directory of ${running[0]} away instead of emptying it, and run "chora-manifest recover --from OLD-DIRECTORY --data-dir NEW-DIRECTORY" before you start ${running[0]}.`
      : 'do not empty the data directories of the other members, but move them away, and restore the one with the newest data. See "Recover from a lost majority" in docs/backup.md.';
  return (
    `${names(running)} still ${run} with the data of the old cluster. ${putBackOr(replaced, inMemory)} to keep the registrations, ${keepData} ` +
    `To begin without them, ${rebuildAdvice} If you are already rebuilding it, stop ${names(running)}, empty ${directories}, and start ${them} again.`
  );
}

function stoppedPeers(unconnected: Situation['unconnected'], replaced: readonly NodeId[]): readonly NodeId[] {
  return [...unconnected].flatMap(([id, { kind, isMisaddressed }]) =>
    kind === 'unanswered' && !isMisaddressed && !replaced.includes(id) ? [id] : [],
  );
}

function isRestored(founders: readonly Founder[]): boolean {
  return founders.some(({ restored }) => restored);
}

function displaced({ self, founders, heard, displacedBy }: Situation): string | null {
  const isRemoved = [...heard.values()].some(({ membership }) => membership && !isMember(membership, self.id));
  if (displacedBy.length === 0 || isRemoved) return null;
  const missing = displacedBy.every((id) => !heard.has(id)) ? ` Start ${names(displacedBy)}.` : '';
  if (isRestored(founders)) return `${replacedAdvice([self.id], displacedBy)}${missing}`;
  if (missing === '') return null;
  return `${self.id} had another data directory in the cluster of ${names(displacedBy)}, which continues. This member cannot take part.${missing} ${keepDataAdvice(self.id)}`;
}

function otherCluster(situation: Situation): string | null {
  const { self, configured, heard, displacedBy } = situation;
  // A peer with a membership has data, also while it does not serve clients.
  const founded = [...heard].filter(
    ([, { founded, founders, membership }]) =>
      founded || membership !== null || (founders.length > 0 && !haveSameMembers(idsOf(founders), configured)),
  );
  const [first] = founded;
  if (!first) return null;
  const knowing = founded.filter(([, peer]) => incarnationIn(everMembers(peer), self.id) !== undefined);
  if (knowing.length > 0) {
    const [, latest] = knowing.reduce((one, other) => (other[1].appliedIndex > one[1].appliedIndex ? other : one));
    const { membership, founders } = latest;
    const known = everMembers(latest);
    if (membership && !isMember(membership, self.id)) {
      return `${wasRemoved(self.id)} of ${names(memberIds(membership))}. To add this member again, stop it, ${inviteAdvice}`;
    }
    const isOldCopy = knowing.some(([, peer]) => incarnationIn(everMembers(peer), self.id) === self.incarnation);
    const found = isOldCopy
      ? 'This data directory is an old copy, from before its cluster had all members.'
      : `${self.id} had another data directory in the cluster of ${names(knowing.map(([id]) => id))}.`;
    const running = knowing.map(([id]) => id);
    const voters = membership?.voters ?? idsOf(founders);
    const replaced = [...new Set([...voters, self.id])].filter((id) => {
      return id === self.id || (heard.get(id)?.incarnation ?? incarnationIn(known, id)) !== incarnationIn(known, id);
    });
    const advice = `${found} This member cannot take part.${waitingBackupAdvice(restoring(situation))} ${adviceOnLostData(replaced, running, voters, situation)}`;
    if (displacedBy.length > 0) return `${advice} ${keepDataAdvice(self.id)}`;
    if (configured.length > 1) return advice;
    return `${advice} To begin a new cluster of ${self.id} alone, stop ${names(running)}, and restart ${self.id}.`;
  }
  const ids = founded.map(([id]) => id);
  return (
    `${names(ids)} already ${ids.length === 1 ? 'belongs' : 'belong'} to a cluster of ${names(idsOf(first[1].founders))}. ` +
    'To add this member to it, start it with --join true.'
  );
}

function otherConfiguration({ configured, founders, heard }: Situation): string | null {
  if (founders.length > 0) return null;
  for (const [id, peer] of heard) {
    if (!haveSameMembers(peer.configured, configured)) {
      return `${id} is configured with the members ${names(peer.configured)}, and this member with ${names(configured)}. Start all members with the same --peers.`;
    }
  }
  return null;
}

/** Members that wait to begin a cluster with a backup. */
function restoring({ self, founders, heard }: Situation): readonly NodeId[] {
  const ids = [...heard].flatMap(([id, peer]) => (peer.restored && peer.founders.length === 0 ? [id] : []));
  return self.restored && founders.length === 0 ? [...ids, self.id] : ids;
}

/** If the old cluster works, somebody may only try out a backup. */
function unfinishedRestore(situation: Situation): string | null {
  const restored = restoring(situation);
  const old = [...situation.heard].filter(([, { founded }]) => founded);
  if (restored.length === 0 || old.length === 0 || old.some(([, { led }]) => led)) return null;
  return unfinishedRestoreAdvice(
    restored,
    old.map(([id]) => id),
  );
}

function severalBackups(situation: Situation): string | null {
  const restored = restoring(situation);
  const isMigrated = (id: NodeId) => (situation.heard.get(id) ?? situation.self).migratedIndex;
  if (restored.length < 2 || restored.every(isMigrated)) return null;
  return `${names(restored)} each begin with a backup, and a cluster can begin with only one. Keep the one with the newest data. Stop the others, empty their data directories, and start them.`;
}

function waitingToJoin(situation: Situation): string | null {
  const ids = [...situation.heard].flatMap(([id, { founded, joins }]) => (joins && !founded ? [id] : []));
  return ids.length === 0 ? null : waitingToJoinAdvice(ids, restoring(situation).length > 0);
}

/** Some member counts on a data directory that is gone. No cluster was founded, so there is no data except a backup. */
function replacedWhileFounding({ self, founders, heard }: Situation): string | null {
  const restore = [self, ...heard.values()].some(({ restored }) => restored) ? 'restore the backup again, ' : '';
  for (const expected of [founders, ...[...heard.values()].map((peer) => peer.founders)]) {
    for (const { id, incarnation } of expected) {
      const actual = id === self.id ? self.incarnation : heard.get(id)?.incarnation;
      if (actual !== undefined && actual !== incarnation) {
        return `The data directory of ${id} was replaced while the cluster was being founded. Stop all members, empty all their data directories, ${restore}and start all members.`;
      }
    }
  }
  return null;
}

function missingMembers(situation: Situation): string | null {
  const { self, configured, founders, heard, unconnected, silent } = situation;
  const members = founders.length > 0 ? idsOf(founders) : configured;
  const missing = members.filter((id) => id !== self.id && !heard.has(id));
  if (missing.length === 0) return null;
  // The members of a running cluster do not respond to a member that they do not know.
  const join = 'To add this member to a running cluster, start it with --join true.';
  const misled = missing.filter((id) => silent.includes(id));
  const restored = restoring(situation);
  if (misled.length > 0 && restored.length > 0) return unansweredRestoreAdvice(restored, misled, self.id);
  if (misled.length > 0) {
    return `${names(misled)} ${misled.length === 1 ? 'runs, but its' : 'run, but their'} messages for ${self.id} do not arrive here. ${join} Otherwise, check the address of ${self.id} in --peers, and that no other process uses the name ${self.id}.`;
  }
  // A member with a backup cannot join. Its --peers can be from before members were replaced.
  const start = 'A new cluster starts when all its members run with the same --peers.';
  const outdated = 'If --peers names a member that no longer exists, or lacks one, correct it on all members.';
  // What was observed comes first: --join does not help against a wrong secret or address.
  const waiting = [`Waiting for ${names(missing)}.`, ...problemsOf(missing, unconnected)];
  // Without one of them, the newest writes can be missing.
  const migration =
    'The upgrade needs all members, so keep --peers. Start one whose data is lost with an empty directory.';
  if (self.migratedIndex) return [...waiting, migration].join(' ');
  return [
    ...waiting,
    ...(restored.length > 0 ? [start] : [join, start]),
    ...(founders.length === 0 ? [outdated] : []),
  ].join(' ');
}

/** Such as a member that hears from the old cluster, which this one does not know. */
function unconfirmed({ founders, heard, unconnected }: Situation): string | null {
  const ids = [...heard].flatMap(([id, peer]) => (peer.founders.length === 0 ? [id] : []));
  if (founders.length === 0 || ids.length === 0) return null;
  return [
    `The cluster begins when ${names(ids)} ${ids.length === 1 ? 'agrees' : 'agree'}. If this takes longer than a few seconds, the status of ${names(ids)} says why.`,
    ...problemsOf(ids, unconnected),
  ].join(' ');
}

/** For the operator of a member that takes part: which members do not, and what to do. `null` when all is well. */
export function adviceToMember(situation: Situation): string | null {
  const { self, configured, founders, membership, heard, unconnected, silent, active, generation = 0 } = situation;
  const belongs = (id: NodeId) => membership === null || isMember(membership, id);
  if (!belongs(self.id)) {
    // After a restart, the log may not be applied up to the entry that added this member.
    if (!isFounderOrJoined(situation)) return null;
    return `${wasRemoved(self.id)}. Stop it, and delete its data directory.`;
  }
  const replaced = directoriesOf(founders, membership).filter(
    ({ id, incarnation }) => belongs(id) && (heard.get(id)?.incarnation ?? incarnation) !== incarnation,
  );
  const outdated = directoriesOf(founders, membership).find(({ id, incarnation }) => {
    if (id === self.id) return incarnation !== self.incarnation;
    return replaced.some((each) => each.id === id) && areSameFounders(heard.get(id)?.founders ?? [], founders);
  });
  // While a member that rejoined applies the log, its membership has its earlier directory.
  if (outdated && membership && generationOf(membership, outdated.id) > (outdated.id === self.id ? generation : 0)) {
    return `${outdated.id} runs with a data directory that the cluster has replaced, and cannot take part. Stop this process. If no other ${outdated.id} runs, move its data away, and start it with --rejoin true.`;
  }
  const twice = replaced.find(({ id }) => active.includes(id));
  if (twice) return adviceOnDuplicate(twice.id, heard.get(twice.id)?.machine ?? '');
  const members = membership ? memberIds(membership) : idsOf(founders);
  const voters = membership?.voters ?? idsOf(founders);
  const elsewhere = replaced.filter(({ id }) => heard.get(id)?.founded).map(({ id }) => id);
  const isReplaced = elsewhere.some((id) => incarnationIn(heard.get(id)?.founders ?? [], self.id) !== undefined);
  // While this cluster has a majority, the data of the others is the wrong one.
  const running = [self.id, ...active].filter((id) => membership?.voters.includes(id) ?? members.includes(id));
  const hasMajority = running.length * 2 > voters.length;
  if (!hasMajority && (isReplaced || elsewhere.length * 2 > voters.length)) {
    const stopped = stoppedPeers(unconnected, elsewhere).filter((id) => members.includes(id));
    if (elsewhere.length * 2 <= voters.length && stopped.length > 0) {
      return (
        `${names([self.id, ...elsewhere])} have data of different clusters, and neither has a majority of the members. Start ${names(stopped)}: ` +
        `the cluster with a majority continues. If the data of ${names(stopped)} is lost, see "Recover from a lost majority" in docs/backup.md.`
      );
    }
    const join = `stop ${self.id}, and start it with an empty data directory and --join true.`;
    return `This data directory is from another cluster than the one of ${names(elsewhere)}. ${mistakenClusterAdvice(elsewhere, [self.id])} ${putBackOr([self.id], situation.inMemory)} ${isReplaced ? replaceAdvice([self.id]) : join}`;
  }
  // This member has old data, also if it does not vote.
  const withOldData = [...new Set([self.id, ...running])];
  const restored = replaced.map(({ id }) => id).filter((id) => isRestored(heard.get(id)?.founders ?? []));
  if (restored.length > 0) {
    const isAlone = restored.every((id) => memberCount(heard.get(id)) === 1);
    const theirs = restored.flatMap((id) => {
      const { membership } = heard.get(id) ?? {};
      return membership ? memberIds(membership) : [id];
    });
    const all = [...new Set(theirs)].sort();
    return restoredAdvice({ restored, members: all, old: withOldData, hasOldMajority: hasMajority, isAlone });
  }
  const returned = [...heard].filter(([id, peer]) => !members.includes(id) && isOld(peer, self, founders));
  if (returned.length > 0) {
    const old = returned.map(([id]) => id);
    if (!isRestored(founders)) return earlierClusterAdvice(members, old);
    const hasOldMajority = returned.some(([, { led }]) => led);
    return restoredAdvice({ restored: [self.id], members, old, hasOldMajority, isAlone: members.length === 1 });
  }
  const waiting = restoring(situation);
  if (waiting.length > 0 && !hasMajority) return unfinishedRestoreAdvice(waiting, withOldData);
  const [rejoining] = replaced;
  if (rejoining && hasMajority && replaced.every(({ id }) => heard.get(id)?.lostDirectory))
    return rejoiningAdvice(rejoining.id);
  if (replaced.length > 0) {
    const ids = replaced.map(({ id }) => id);
    const directories = ids.length === 1 ? 'a new data directory' : 'new data directories';
    const found = isReplaced
      ? `the data of another cluster and cannot take part. ${mistakenClusterAdvice(running, elsewhere)}`
      : `${directories} and cannot take part.`;
    return `${names(ids)} started with ${found}${waitingBackupAdvice(waiting)} ${adviceOnLostData(ids, [self.id], voters, situation)}`;
  }
  // Others can be members of a cluster from before a backup was restored.
  const isExpected = (id: NodeId) => members.includes(id) || configured.includes(id);
  const expected = new Map([...unconnected].filter(([id]) => isExpected(id)));
  // Without a majority, the missing members matter more, unless this member has no address to reach them.
  const hasNoAddresses = configured.length === 1 && founders.length > 1;
  return (
    (hasMajority || hasNoAddresses ? adviceOnPeers(situation, members) : null) ??
    adviceOnConnections(expected) ??
    adviceOnSilence(situation, silent.find(isExpected))
  );
}

function isFounderOrJoined({ self, founders, membership }: Situation): boolean {
  return [...founders, ...(membership?.joined ?? [])].some(({ id }) => id === self.id);
}

/** --peers names other members than the cluster has. */
function adviceOnPeers(
  { self, configured, addresses, founders, membership, heard }: Situation,
  members: readonly NodeId[],
): string | null {
  const joined = membership?.joined.map(({ id }) => id) ?? [];
  // Members that joined and left may still be named.
  const known = [...idsOf(founders), ...joined];
  const others = configured.filter((id) => !known.includes(id));
  // Each may have run alone before. Only the operator knows which data matters.
  const serving = others.filter((id) => {
    const peer = heard.get(id);
    return peer?.founded && !areSameFounders(peer.founders, founders);
  });
  if (serving.length > 0) {
    return (
      `--peers also names ${names(serving)}, which ${serving.length === 1 ? 'has' : 'have'} the data of another cluster. Meanwhile, members that are alone in their cluster serve no clients. ` +
      'Choose the cluster that continues, and stop the other members. ' +
      'Move their data away, and start them with --join true. Their services register again.'
    );
  }
  if (others.length > 0) {
    const them = others.length === 1 ? 'it' : 'them';
    return `The data of this member belongs to a cluster of ${names(members)}. --peers also names ${names(others)}. To add ${them} to the cluster, start ${them} with --join true.`;
  }
  const option = peersOption(members, addresses);
  const all = `with the addresses of ${names(members)}${option === null ? '' : ` (${option})`}`;
  // A cluster that grew from one member has all addresses in its log, and gets a reminder instead.
  if (configured.length === 1 && members.length > 1 && founders.length > 1) {
    return `--peers names only ${self.id}. Start it ${all}. Otherwise, it begins a cluster of its own if it loses its data directory while the others are stopped.`;
  }
  // The others have the address of a member that joined, and tell it theirs.
  const isToName = (id: NodeId) => !configured.includes(id) && !joined.includes(id) && !joined.includes(self.id);
  const unnamed = members.filter(isToName);
  if (unnamed.length > 0) {
    return `--peers lacks ${names(unnamed)}, so this member cannot send to ${unnamed.length === 1 ? 'it' : 'them'}. Start this member ${all}.`;
  }
  return null;
}

/** Somebody copied the configuration of a member. */
function adviceOnDuplicate(id: NodeId, machine: string): string {
  return (
    `Another process, on the machine ${machine}, also uses the name ${id}. The member ${id} works, so do not remove it. Stop the other process. ` +
    `To add that one as a new member, ${inviteAdvice}`
  );
}

function adviceOnSilence({ self, configured, membership }: Situation, peer: NodeId | undefined): string | null {
  if (peer === undefined) return null;
  // The log can lack the address of a founder, and one that was away does not know the members that joined meanwhile.
  if (!configured.includes(peer) && !membership?.joined.some(({ id, address }) => id === peer && address)) {
    return `--peers lacks ${peer}, and no messages arrive from it. If ${peer} runs, add its address to the --peers of ${self.id}, and restart ${self.id}.`;
  }
  return `No messages arrive from ${peer}, although this member can connect to it. Check the address of ${self.id} in the --peers of ${peer}, and that ${peer} is not suspended.`;
}

/** About peers that run. Others may be stopped on purpose. */
function adviceOnConnections(unconnected: Situation['unconnected']): string | null {
  const peers = (which: (peer: UnconnectedPeer) => boolean) =>
    [...unconnected].filter(([, peer]) => which(peer)).map(([id]) => id);
  const refused = peers(({ kind }) => kind === 'refused');
  if (refused.length > 0) {
    return `${problemsOf(refused, unconnected).join(' ')} Start all members with the same cluster-secret, cluster-id and --peers.`;
  }
  const misaddressed = peers(({ isMisaddressed }) => isMisaddressed);
  if (misaddressed.length === 0) return null;
  return `${problemsOf(misaddressed, unconnected).join(' ')} It is running: its messages arrive. Check its address in the --peers of this member. If it has moved, restart it with --join true.`;
}

function problemsOf(peers: readonly NodeId[], unconnected: Situation['unconnected']): string[] {
  return peers.flatMap((id) => {
    const peer = unconnected.get(id);
    return peer ? [`No connection to ${id}: ${peer.message}.`] : [];
  });
}

function idsOf(founders: readonly Founder[]): readonly NodeId[] {
  return founders.map(({ id }) => id);
}

function memberCount(peer: HeardIntroduction | undefined): number {
  return peer?.membership ? memberIds(peer.membership).length : (peer?.founders.length ?? 0);
}

/** Whether the peer's cluster has `self` with another data directory, as the cluster from before a backup was restored. */
function isOld(peer: HeardIntroduction, self: Founder, founders: readonly Founder[]): boolean {
  const earlier = incarnationIn(everMembers(peer), self.id);
  return (
    peer.founded && earlier !== undefined && earlier !== self.incarnation && !areSameFounders(peer.founders, founders)
  );
}

/** Also those that left. */
function everMembers({ founders, membership }: HeardIntroduction): readonly Founder[] {
  return directoriesOf(founders, membership);
}

function incarnationIn(founders: readonly Founder[], member: NodeId): string | undefined {
  return founders.find(({ id }) => id === member)?.incarnation;
}

export function haveSameMembers(some: readonly NodeId[], others: readonly NodeId[]): boolean {
  return some.length === others.length && some.every((id) => others.includes(id));
}
