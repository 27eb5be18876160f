import { formatDuration, formatList } from '../../base/text/formats.ts';
import { enrolAgain } from '../nodes/enrol-again.ts';
import { memberCommand, names, namesWith, removeCommand, seeRecovery } from './advice-text.ts';
import type { Finding } from './findings.ts';
import { omissionSentences } from './xds-omissions.ts';

type Ids = readonly string[];

const them = (ids: Ids) => (ids.length === 1 ? 'it' : 'them');
const theirDirectories = (ids: Ids) => (ids.length === 1 ? 'its data directory' : 'their data directories');
const moveAway = (ids: Ids) => `${names(ids)}, move ${theirDirectories(ids)} away, and start ${them(ids)}`;
const invite = `run ${memberCommand('invite')} on a member, and use the command that it prints, with an empty data directory.`;
const rejoinIfPossible = (ids: Ids) =>
  `if you start members with --peers and keep the cluster secret elsewhere, as in Compose, stop ${moveAway(ids)} with --rejoin true or MANIFEST_REJOIN=true`;
const addAsVoter = (id?: string) => `To add ${id} as one more voter, restart it without "replaces" in its options.`;
const reduceLoad =
  'If this lasts, reduce the load, and check the CPU time, disks and network of the members: see docs/failures.md#overload.';
const whileItLeads = (id?: string) =>
  ` While ${id} leads, all writes are slow and failed instances are detected late, so let another member lead: run ${memberCommand('transfer-leader NODE-ID')}.`;
const checkNetwork = (id: string | undefined, leader: string) =>
  `the cluster works with the leader ${leader}. Check the network between ${id} and ${leader}, also for the loss of large packets (MTU)`;
const dataOf = (time: string, ageMs: number) => `its data of ${time}, which is ${formatDuration(ageMs / 1_000)} old`;
const keepRestored = (old: Ids) => `To continue with the new cluster, stop ${moveAway(old)} with --join true.`;
const restoredAndOld = (ids: Ids, old: Ids) =>
  `${names(ids)} began a new cluster with a backup, and ${namesWith(old, 'runs', 'run')} with the data of the old cluster`;

/** Advises against removing a member whose name was used to try out a backup. The real member may merely be stopped. */
const ifTrial = (ids: Ids) =>
  `If you only tried out a backup under the name ${names(ids)}, stop that process, and start the real member: do not remove it`;

/**
 * Advises how to keep the minority's data. If two clusters have the same member names, the registry cannot tell which
 * has the right data, and it need not be the cluster with the majority.
 */
const ifMistaken = (majority: Ids, others: Ids) =>
  `If ${names(majority)} began a new cluster by mistake, for example because disks were not mounted, keep the data of ${names(others)}: stop ${names(majority)}, and put the earlier data directories back.`;

/**
 * Returns the advice to put a lost data directory back, to which the caller appends the alternative. The step that
 * keeps the data comes first, because operators may act before they have read everything.
 * @param inMemory a member that runs with `--storage memory`, and so never had a directory
 */
function putBackOr(lost: Ids, inMemory: string | undefined): string {
  const ids = lost.filter((id) => id !== inMemory);
  if (ids.length === 0) return `With --storage memory, ${inMemory} loses its data when it stops. To continue,`;
  return ids.length === 1
    ? `If you have the latest data directory of ${ids[0]}, for example on a disk that is not mounted, stop ${ids[0]}, put the directory back, and start ${ids[0]}. Otherwise,`
    : `If you have the latest data directories of ${names(ids)}, for example on disks that are not mounted, stop these members, put the directories back, and start them. Otherwise,`;
}

const certificateOf = (id: string | undefined, position: number) =>
  position > 1 ? `Certificate ${position} in the TLS chain of ${id}` : `The TLS certificate of ${id}`;
const replaceCertificate = 'Replace the files of --tls-cert and --tls-key, which needs no restart.';
const replaceTokens =
  'An admin finds the names with "chora-manifest token list", gives the clients new tokens, and deletes the old tokens.';

const instancesText = (count: number) => (count === 1 ? '1 instance' : `${count} instances`);
const ifRegionIsGone = (region: string) =>
  `If the region is no longer needed, run "chora-manifest sources delete ${region}".`;

/** The reason comes from another system. It is quoted and escaped, so that it cannot pass for the registry's advice. */
const refusalText = (reason: string) => `The reason for one refusal is ${JSON.stringify(reason)}.`;

/**
 * Builds the message for each finding code from the members that the finding is about and from further facts. A message
 * has at most three sentences; docs/ has the details.
 */
const describe = {
  // A member waits for its cluster.
  listening: ([id]) =>
    `${id} is alone in its cluster. It is starting, and first listens for members that joined it later.`,
  founding: () => 'The members are founding the cluster.',
  'founders-missing': (ids, joiner: string | null, mayBeOutdated: boolean) =>
    `Waiting for ${names(ids)}: a new cluster starts when all its members run with the same --peers.` +
    (joiner ? ` To add ${joiner} to a running cluster, start it with --join true.` : '') +
    (mayBeOutdated ? ' If --peers names a member that no longer exists, or lacks one, correct it on all members.' : ''),
  'upgrade-waits': (ids) =>
    `Waiting for ${names(ids)}. The upgrade needs all members, so keep --peers. If a member has lost its data, start it with an empty data directory.`,
  'peer-too-old': (ids, self: string) =>
    `${namesWith(ids, 'runs', 'run')} a release before 0.9.0, so ${self} does not work with ${them(ids)}. Either upgrade all members to 0.9.0 first, one after the other, or stop all members and start them all with the new release. See docs/upgrade.md.`,
  'level-too-low': (ids, self: string, level: number) =>
    `${self} takes no writes, because the cluster still has feature level ${level}. The leader ${names(ids)} raises the level when all members run 0.9.0 or later. Upgrade and start the other members, or upgrade ${names(ids)}.`,
  'founders-silent': (ids, self: string) =>
    `${namesWith(ids, 'runs, but its', 'run, but their')} messages for ${self} do not arrive here. To add ${self} to a running cluster, start it with --join true. Otherwise, check the address of ${self} in --peers, and that no other process uses the name ${self}.`,
  'founders-undecided': (ids) =>
    `The cluster begins when ${namesWith(ids, 'agrees', 'agree')}. If this takes longer than a few seconds, the status of ${names(ids)} says why.`,
  'founder-joins': (ids, hasBackup: boolean) =>
    `${namesWith(ids, 'waits', 'wait')} for a running cluster to join. To found a new cluster, start all members without --join.` +
    (hasBackup ? ' A member with damaged data waits, too: stop it, move its data away, and start it again.' : ''),
  'founder-replaced': ([id], hasBackup: boolean) =>
    `The data directory of ${id} was replaced while the cluster was being founded. Stop all members, empty all their data directories, ${hasBackup ? 'restore the backup again, ' : ''}and start all members.`,
  'cluster-exists': (ids, founders: Ids, self: string) =>
    `${namesWith(ids, 'already belongs', 'already belong')} to a cluster of ${names(founders)}. To add ${self} to it, start it with --join true.`,
  'join-unanswered': ([id], peers: Ids) =>
    `Waiting for the leader, which adds ${id} to the cluster. --peers names ${names(peers)}. This option must name all members, and an address of ${id} that they can reach.`,
  'join-pending': ([id], members: Ids) => `Waiting until the leader adds ${id} to the cluster of ${names(members)}.`,
  'join-without-cluster': (ids, self: string) =>
    `${namesWith(ids, 'runs and belongs', 'run and belong')} to no cluster yet. ${self} waits for a cluster that it can join. To found a new cluster, start all members without --join.`,
  'join-ambiguous': ([id], some: Ids, others: Ids) =>
    `The peers of ${id} belong to different clusters: ${names(some)} to one, and ${names(others)} to another. Stop the members that do not belong to the cluster to join.`,
  'join-with-data': ([id]) =>
    `This data directory belongs to a cluster of ${id} alone, for example from an earlier test, so ${id} cannot join another one. Stop it, and start it with an empty data directory. To continue with the cluster of ${id}, start it without --join.`,

  // A member has the wrong name or data.
  removed: ([id], cluster?: Ids) =>
    `${id} was removed from the cluster${cluster ? ` of ${names(cluster)}. To add it again, stop it, ${invite}` : '. Stop it, and delete its data directory.'}`,
  'name-used': ([id = ''], isMember: boolean, inMemory?: string) =>
    `The cluster already had a member ${id} with another data directory, and names are not used twice. ` +
    (isMember
      ? `${putBackOr([id], inMemory)} start it with an empty data directory and another --node-id, and remove the lost one: run ${removeCommand(id)} on another member.`
      : 'Start it with an empty data directory and another --node-id.'),
  'name-duplicated': ([id], machine: string) =>
    `Another process, on the machine ${machine}, also uses the name ${id}. The member ${id} works, so do not remove it, but stop the other process. To add the other process as a new member, ${invite}`,
  'directory-copied': ([id], machines: Ids) =>
    `${id} runs on two machines, ${names(machines)}, with copies of one data directory. Keep the process at the address that the other members have in --peers, and stop the other one. Do not remove ${id}.`,
  'directory-superseded': ([id]) =>
    `${id} runs with a data directory that the cluster has replaced, and cannot take part. Stop this process. If no other ${id} runs, move its data away, and start it with --rejoin true.`,
  'directory-outdated': ([id]) =>
    `The data directory of ${id} is an old copy, from before its cluster had all members, so ${id} cannot take part.`,
  'directory-changed': ([id], cluster: Ids) =>
    `${id} had another data directory in the cluster of ${names(cluster)}, and cannot take part.`,
  'directory-new': (ids) =>
    `${namesWith(ids, 'started with a new data directory', 'started with new data directories')} and cannot take part.`,
  'directory-foreign': (ids, others: Ids) =>
    `The data of ${names(ids)} is from another cluster than the data of ${names(others)}. ${ifMistaken(others, ids)}`,
  'needs-replacement': (ids, inMemory?: string) =>
    `${putBackOr(ids, inMemory)} ${inMemory ? '' : `${rejoinIfPossible(ids)}. If you do not, `}replace ${names(ids)}, which loses no data: run ${formatList(ids.map((id) => memberCommand(`replace ${id}`)))} on another member, ` +
    `stop ${names(ids)}, and use the printed ${ids.length === 1 ? 'command instead, with an empty data directory' : 'commands instead, with empty data directories'}.`,
  'needs-joining': (ids, inMemory?: string) =>
    `${putBackOr(ids, inMemory)} stop ${names(ids)}, and start it with an empty data directory and --join true.`,
  'replacement-needs-voters': (ids) =>
    `A replacement needs a majority of the members, so first start ${names(ids)}. If a majority is lost for good, ${seeRecovery}.`,
  'majority-lost-data': (ids, running: Ids, isOnlyCopy: boolean, inMemory?: string) =>
    `${namesWith(running, 'still runs', 'still run')} with the data of the old cluster. ${putBackOr(ids, inMemory)} empty no data directory yet: ` +
    `to recover from ${isOnlyCopy ? `that of ${names(running)}` : 'the one with the newest data'}, or to rebuild the cluster, see "A majority lost its data" in docs/recovery.md.`,
  displaced: ([id], cluster: Ids, isStopped: boolean) =>
    `The cluster of ${names(cluster)} continues in place of the cluster of ${id}.${isStopped ? ` Start ${names(cluster)}.` : ''} To continue with the data of ${id} instead, stop all members and restore its data directory: ${seeRecovery}.`,
  'configured-alone': ([id], running: Ids) =>
    `To begin a new cluster of ${id} alone instead, stop ${names(running)}, and restart ${id}.`,
  'clusters-undecided': (ids, stopped: Ids) =>
    `${names(ids)} have data of different clusters, and neither has a majority of the members. Start ${names(stopped)}: the cluster with a majority continues. If the data of ${names(stopped)} is lost, ${seeRecovery}.`,
  'earlier-cluster': (ids, members: Ids) =>
    `${namesWith(ids, 'runs', 'run')} with the data of an earlier cluster. ${ifMistaken(members, ids)} If those directories are lost, ${seeRecovery}; to continue with the new cluster instead, stop ${names(ids)}.`,
  'data-damaged': ([id], damage: string) =>
    `${id} has damaged data, and rejoins when a majority of the members works without it. Until then, its files stay as they are. ${damage}`,
  rejoining: ([id]) =>
    `${id} lost its data, and asks the leader to add it again. If this takes longer than a minute, check that no other process uses the name ${id}, and read the log of the leader.`,
  'rejoining-without-leader': ([id]) =>
    `${id} lost its data, and rejoins when the other members have a leader. Start them. If half of the members or more are lost for good, ${seeRecovery}.`,
  'rejoining-without-vote': () => 'rejoining: does not vote yet',

  // A cluster begins with a backup. docs/consistency.md explains which cluster continues, and why.
  'restore-ambiguous': (ids) =>
    `${names(ids)} each begin with a backup, and a cluster can begin with only one. Keep the member with the newest backup. Stop the other members, empty their data directories, and start them.`,
  'restore-blocked': (ids, old: Ids) =>
    `The new cluster cannot begin with the backup of ${names(ids)}, because ${namesWith(old, 'still runs', 'still run')} with the data of the old cluster. Stop ${moveAway(old)} again. ` +
    `The old data can be newer than the backup: to continue with it instead, stop ${names(ids)}, and start a majority of the old members.`,
  'restore-unanswered': (ids, restored: Ids, self: string) =>
    `${namesWith(ids, 'runs, but does', 'run, but do')} not respond to ${self}, so the new cluster cannot begin with the backup of ${names(restored)}. ` +
    `If ${ids.length === 1 ? 'it has' : 'they have'} the data of the old cluster, stop ${moveAway(ids)} again. Otherwise, check the address of ${self} in the --peers of ${names(ids)}.`,
  'restore-beside-cluster': (ids) =>
    `${ifTrial(ids)}. To restore the backup of ${names(ids)} in place of the running cluster, stop all other members, move their data away, and start them again. Their data can be newer than the backup.`,
  'old-members-run': (ids, old: Ids, isAlone: boolean) =>
    `${restoredAndOld(ids, old)}. ${keepRestored(old)} Otherwise, the old cluster continues as soon as a majority of its members runs, and ${isAlone ? `${names(ids)} stops serving` : 'both clusters serve'} clients.`,
  'two-clusters-serve': (ids, old: Ids, members: Ids) =>
    `${restoredAndOld(ids, old)}: both clusters serve clients, so their registrations differ. ${keepRestored(old)} ` +
    `To continue with the old cluster, stop all members of the new one, ${names(members)}, before you start any of them with other data.`,
  'old-cluster-continues': (ids, old: Ids) =>
    `The old cluster continues, because a majority of its members ran again: ${names(old)}. ${names(ids)} began a new cluster with a backup, and no longer serves clients. ` +
    `${ifTrial(ids)}; otherwise, keep its data, and see "Old members return" in docs/recovery.md.`,

  // Addresses and connections.
  'peers-differ': ([id], theirs: Ids, self: string, own: Ids) =>
    `${id} is configured with the members ${names(theirs)}, and ${self} with ${names(own)}. Start all members with the same --peers.`,
  'peers-in-other-cluster': (ids) =>
    `--peers also names ${names(ids)}, which ${ids.length === 1 ? 'has' : 'have'} the data of another cluster, and members that are alone in their cluster serve no clients meanwhile. ` +
    'Choose the cluster that continues, and stop the other members. Move their data away, and start them with --join true: their services register again.',
  'peers-not-members': (ids, self: string, members: Ids) =>
    `The data of ${self} belongs to a cluster of ${names(members)}. --peers also names ${names(ids)}. To add ${them(ids)} to the cluster, start ${them(ids)} with --join true.`,
  'peers-only-self': ([id], members: Ids, option: string | null) =>
    `--peers names only ${id}. Start it with the addresses of ${names(members)}${option ? ` (${option})` : ''}. Otherwise, it begins a cluster of its own if it loses its data directory while the others are stopped.`,
  'peers-incomplete': (ids, self: string, members: Ids, option: string | null) =>
    `--peers lacks ${names(ids)}, so ${self} cannot send to ${them(ids)}. Start ${self} with the addresses of ${names(members)}${option ? ` (${option})` : ''}.`,
  'peers-reminder': ([id], option: string) =>
    `No restart is needed, but add this to later starts of ${id}: ${option} (without it, ${id} begins an empty cluster if it loses its data directory).`,
  moving: ([id], address: string) =>
    `The cluster has not yet stored that ${id} has moved to ${address}. Move no other member until it has.`,
  'no-connection': ([id], problem: string) => `No connection to ${id}: ${problem}.`,
  'connection-refused': ([id], problem: string) =>
    `No connection to ${id}: ${problem}. Start all members with the same cluster-secret, cluster-id and --peers.`,
  'address-wrong': ([id], problem: string, self: string) =>
    `No connection to ${id}: ${problem}. Its messages arrive, so check its address in the --peers of ${self}. If it has moved, restart it with --join true.`,
  'address-unknown': ([id], self: string) =>
    `--peers lacks ${id}, and no messages arrive from it. If ${id} runs, add its address to the --peers of ${self}, and restart ${self}.`,
  'no-messages': ([id], self: string) =>
    `No messages arrive from ${id}, although ${self} can connect to it. Check the address of ${self} in the --peers of ${id}, and that ${id} is not suspended.`,
  'learner-unreachable': ([id], problem: string, self: string) =>
    `${id} runs and waits to join, but ${self} cannot connect to it: ${problem}. Open this port in the firewall, or restart ${id} with its correct address: --peer-address of "join", or --peers of "serve".`,
  'members-apart': ([from, to]) =>
    `${from} cannot connect to ${to}, although both run. The cluster can stop when another member fails. Check the address of ${to} in the --peers of ${from}, and the firewall between them.`,

  // A member cannot serve clients.
  'storage-failed': (_, failure: string) => `storage failed: ${failure}`,
  starting: () => 'starting: no leader has been found yet',
  'catching-up': ([id], slowLeader: string | null) =>
    `starting: not yet up to date with the leader${slowLeader ? `. Much data can take minutes. If it takes longer, check the disk of ${id}, and the speed of its connection to ${slowLeader}` : ''}`,
  electing: () => 'no leader: the members are electing one. This takes longer when their disks are slow',
  'cut-off': ([id], leader: string) => `no leader: ${checkNetwork(id, leader)}`,
  'no-data-yet': ([id]) =>
    `no leader: ${id} has not received the data of the cluster yet. Ask another member what is missing`,
  'no-backup-yet': (ids, self: string) =>
    `no leader: the cluster begins with a backup that ${self} has not received yet. Start ${names(ids)}. If the member with the backup lost it, stop all members, empty their data directories, and restore the backup again`,
  'no-majority': (ids, isChanging: boolean) =>
    'no leader: fewer than a majority of the members are running and connected.' +
    (isChanging ? ' A change of the voters is not complete, so it also needs a majority of the earlier voters.' : '') +
    ` Start the missing members or restore the connections to them: ${ids.join(', ')}`,
  'serving-from-disk': ([id], time: string, ageMs: number) =>
    `${id} answers DNS, xDS and stale reads from ${dataOf(time, ageMs)}. Writes fail until it reaches a leader.`,
  'disk-data-too-old': ([id], time: string, ageMs: number) =>
    `${id} has not caught up with a leader since it started, and does not serve ${dataOf(time, ageMs)}. To serve data of that age without a leader, restart ${id} with a greater --max-disk-age.`,
  'disk-data-from-future': ([id], time: string) =>
    `${id} has not caught up with a leader since it started, and does not serve its data of ${time}, because that time is in the future. Check the clock of ${id}.`,
  'reads-unconfirmed': ([id], leader: string, leaderOfOthers: string | null) =>
    `the leader ${leader} does not confirm reads${leaderOfOthers ? `, although ${checkNetwork(id, leaderOfOthers)}` : ''}`,
  'far-behind': ([id]) =>
    `${id} is far behind the other members, so it refuses DNS, xDS and stale reads until it has caught up. Ask another member, and check the disk, the load and the network of ${id}.`,
  'writes-blocked': (ids) =>
    `Writes fail, because fewer than a majority of the members can store them. The ${ids.length === 1 ? 'disk' : 'disks'} of ${namesWith(ids, 'does', 'do')} not respond. Failed instances stay listed as up.`,

  // The cluster works, but something needs attention.
  'missing-files': ([id], files: Ids) =>
    `Files were deleted or changed in the data directory of ${id}: ${names(files)}. Do not restart ${id}, because it needs them to start. ` +
    `First save a backup with "chora-manifest snapshot save", and then replace ${id}, or restore the backup if a majority of the members lost files.`,
  'history-failed': ([id], failure: string) =>
    `The history of ${id} cannot be stored (${failure}). Solve the problem and restart ${id} soon, or it loses its stored history.`,
  'snapshots-discarded': ([id], reason: string) =>
    `${id} cannot read the snapshots that it writes (${reason}), so it discards them and its log keeps growing. No data is lost. Report this bug with the log of ${id}, and watch its disk.`,
  'backups-failing': ([id]) =>
    `${id} cannot save backups. Check the space and the permissions of its --backup-dir, and read its log.`,
  'backups-deleted': ([id]) =>
    `${id} keeps fewer backups than --backup-keep, because its data needs the disk space. Free some space, move its --backup-dir to another disk, or lower --backup-keep.`,
  'probes-failing': ([id], reason: string) =>
    `${id} cannot probe some of its health checks (${reason}). It asks the other members to probe them. Read the log of ${id}, and check its memory, its name server, its --check-allow and its --check-only.`,
  'certificate-expiring': ([id], at: string, position: number) =>
    `${certificateOf(id, position)} expires at ${at}. ${replaceCertificate}`,
  'certificate-expired': ([id], at: string, position: number) =>
    `${certificateOf(id, position)} expired at ${at}, so clients reject it. ${replaceCertificate}`,
  'tokens-expiring': (_, count: number, at: string) =>
    `${count === 1 ? 'A token that is in use expires' : `${count} tokens that are in use expire soon, the first`} at ${at}. ${replaceTokens}`,
  'tokens-expired': (_, count: number, at: string) =>
    `${count === 1 ? 'A token expired while it was in use,' : `${count} tokens expired while they were in use, the first`} at ${at}. ${replaceTokens}`,
  'issuer-keys-outdated': ([id], issuers: Ids, isDown = false) =>
    `${id} cannot renew its keys of ${names(issuers)}, so it will refuse JWTs that are signed with a new key. Read the reason in the member's log, and ${isDown ? 'check the issuer and the connection to it' : 'correct its --jwt-issuers'}.`,
  'issuer-without-secret': ([id], issuers: Ids) =>
    `${id} cannot read the client-secret-file for ${names(issuers)}, so nobody can sign in through this member. Put the file at the path that its --jwt-issuers names.`,
  'issuer-without-keys': ([id], issuers: Ids) =>
    `${id} has no keys of the JWT ${issuers.length === 1 ? 'issuer' : 'issuers'} ${names(issuers)}, so it cannot accept their tokens. Read the reason in the member's log, and check its --jwt-issuers and its connection to the issuer.`,
  'disk-almost-full': (ids) =>
    `Almost no disk space is left on ${names(ids)}. A member stops when its disk is full or has no free inodes. Free some space there, but do not delete files in a data directory.`,
  'disk-slow': ([id], ms: number, leads: boolean) =>
    `The disk of ${id} is slow or does not respond: a write takes more than ${ms} ms. Check this disk.${leads ? whileItLeads(id) : ''}`,
  'disk-hangs': ([id], seconds: number) =>
    `The disk of ${id} does not respond: a write has taken more than ${seconds} s, so ${id} cannot help to commit writes. Check this disk, and do not stop another member now.`,
  'process-slow': ([id], ms: number, leads: boolean) =>
    `The process of ${id} is slow: it is delayed by more than ${ms} ms. Check the load of its machine and its CPU limit.${leads ? whileItLeads(id) : ''}`,
  'lease-clock-slow': ([id], since: string, client = '') =>
    `Failure detection is slow since ${since}, because heartbeats wait${id ? ` at ${id}` : ''}${client ? `, where most of the waiting requests come from ${client}` : ''}. Failed instances are detected late. ${reduceLoad}`,
  'expiry-held': (_, since: string) =>
    `Expiry is held since ${since}, because an overloaded member may have lost heartbeats. Failed instances stay listed. ${reduceLoad}`,
  'frequent-restarts': (ids, times: number) =>
    `${names(ids)} restarted more than ${times} times in the last 10 min. The log has the reason before each start, often too little memory.`,
  'frequent-failovers': (_, times: number) =>
    `The cluster lost its leader more than ${times} times in the last 10 min. All writes wait until the members have elected a new leader. Check the network between the members, and the load of their machines.`,
  'memory-low': ([id], heapMiB: number) =>
    `${id} has too little memory for the registrations: its heap limit is ${heapMiB} MiB, less than that of other members. It can fail, and while it runs, new registrations can get 429. Give ${id} as much memory as the others.`,
  'options-differ': (ids, options: Ids) =>
    `${names(ids)} have different values of ${names(options)}. Restart the member that has the wrong values with the values of all other members.`,
  'serving-differs': (ids, options: Ids) =>
    `${names(ids)} have different DNS, TLS or proxy settings: ${names(options)}. A client that works with one of these members can fail with the other. Unless you intend this, set these options on both members, and restart the member that you changed.`,
  'clock-differs': (ids) =>
    `${ids.length === 1 ? `The clock of ${ids[0]} differs from the other members' clocks` : `The clocks of ${names(ids)} differ, and either can be wrong`}. Synchronise all clocks, for example with NTP. ` +
    `Leases are not affected, but times such as last_heartbeat are wrong while ${ids.length === 1 ? ids[0] : 'the member with the wrong clock'} leads.`,
  'votes-delayed': (ids, learners: Ids) =>
    `${namesWith(learners, 'does', 'do')} not vote yet, because ${namesWith(ids, 'does', 'do')} not run: with more voters, one more failure could stop the cluster. Start ${names(ids)}, or run ${ids.map(removeCommand).join(' and ')}.`,
  'replaces-learner': ([id, old = '']) =>
    `${id} gets no vote, because its --replaces names ${old}, which does not vote yet. If ${old} is lost, first restart ${id} with the --replaces that ${old} had. Then run ${removeCommand(old)}.`,
  'replaces-unknown': ([id], old: string) =>
    `${id} gets no vote, because its --replaces names "${old}", which was never a member. Restart it with the correct name. ${addAsVoter(id)}`,
  'replaces-replaced': ([id = ''], old: string, first: string) =>
    `${id} gets no vote, because ${first} has already replaced ${old}. Run ${removeCommand(id)}. ${addAsVoter(id)}`,
  drained: ([id]) =>
    `${id} is drained. After the maintenance, restart it, or run ${memberCommand(`drain ${id} --undo`)}.`,
  'drained-needed': (ids, tolerated: number) =>
    tolerated === 0
      ? `Do not stop ${names(ids)} now: the cluster tolerates no failure.`
      : `Do not stop more than ${tolerated} of ${names(ids)} now: the cluster needs the others.`,
  'gateway-slow': (_, addresses: Ids) =>
    `Heartbeats wait in the gateway on ${names(addresses)}. Failed instances that use this gateway are detected late. Check the gateway's CPU time, its load, and its connections to the members: see docs/failures.md#overload.`,
  'heartbeats-rejected': ([id], count: number, clients: Ids) =>
    `${id} rejected ${count === 1 ? 'a heartbeat' : `${count} heartbeats`} with 401, most recently from ${names(clients)}. ${enrolAgain} ` +
    'If one of your services sends them, its instances are removed, so give it a valid token, or let all members accept the old auth-token too, unless it was leaked: see "Replace the shared token" in docs/access.md.',
  'xds-clients-rejected': ([id], clients: Ids) =>
    `${id} rejected xDS clients that have no valid token, most recently ${names(clients)}. Such a client learns of no change, and keeps calling the instances that it knows, even drained instances. ` +
    'Write a valid token into its bootstrap file with "chora-manifest xds-bootstrap --client-token-file FILE", and restart the client.',
  ...omissionSentences,
  'registrations-rejected': ([id], quota: string, remedy: string) =>
    `${id} rejected registrations with 429 in the last minute, because of ${quota}. ${remedy}`,
  'writes-rejected': ([id], problem: string) =>
    `${id} rejected writes in the last minute. ${problem} Send fewer writes, or give all members more memory (--max-old-space-size).`,
  'consul-id-shared': (_, id: string, endpoints: Ids, agent: string) =>
    `Registrations of the Consul id ${JSON.stringify(id)} from ${agent} keep replacing each other, so only one of ${names(endpoints)} is listed at a time. If ${agent} is a proxy, let it send X-Forwarded-For, or else give each replica its own id: see "Agents and ids" in docs/consul.md.`,
  'consul-id-reused': (_, id: string, endpoints: Ids) =>
    `Registrations of the Consul id ${JSON.stringify(id)} keep replacing each other, so only one of ${names(endpoints)} is listed at a time. Give each replica its own id, because consul-ids is "cluster": see "Agents and ids" in docs/consul.md.`,
  'keys-almost-full': (_, percent: number) =>
    `The keys of Consul's API use ${percent} % of their quota, and writes that add to them get 429 when it is reached. Delete keys that are no longer needed, or raise the quota: see "The quota of keys" in docs/limits.md.`,
  'sessions-almost-full': (_, percent: number) =>
    `Consul's sessions use ${percent} % of their quota, and new sessions get 429 when it is reached. Find the client that creates sessions and does not destroy them: GET /v1/session/list shows their names and nodes.`,
  'claims-almost-full': (_, percent: number) =>
    `The claims on locks use ${percent} % of their quota, and new claims get 429 when it is reached. Find the client that claims locks and does not release them: GET /v1/locks shows the owners.`,
  'source-behind': (_, source: string, holder: string) =>
    `The source ${source} is not in sync with its origin, so its instances may be out of date. Read the log of its holder, ${holder}.`,
  'source-without-holder': (_, source: string) =>
    `No process holds the source ${source}, so its instances may be out of date. Start its sync, or check that the sync reaches its origin. If the source is no longer needed, run "chora-manifest sources delete ${source}".`,
  'source-stale': (_, source: string) =>
    `The source ${source} is stale, so its instances have become unknown and will be removed. Start its sync, or read the log of the sync. If the source is no longer needed, run "chora-manifest sources delete ${source}".`,
  'source-incomplete': (_, source: string, count: number, example: string) =>
    `The source ${source} lacks ${instancesText(count)} of its origin, which readers cannot find here. ${refusalText(example)} Remove that cause, and read the log of the sync for the others.`,
  'region-behind': (_, region: string, sync: string) =>
    `The copy of the region ${region} is behind, so its instances may be out of date. Check that ${region} has a leader and can be reached from here, and read the log of the sync, ${sync}.`,
  'region-without-follower': (_, region: string) =>
    `No process follows the region ${region}, so its copy may be out of date. Start "chora-manifest sync manifest" for ${region}, or read in its log why it cannot reach that region. ${ifRegionIsGone(region)}`,
  'region-stale': (_, region: string, sync: string | undefined) =>
    `The copy of the region ${region} is stale, so its instances have become unknown and will be removed; local instances are not affected. ` +
    (sync === undefined
      ? `Start "chora-manifest sync manifest" for ${region}, or read in its log why it cannot reach that region. ${ifRegionIsGone(region)}`
      : `Check that ${region} has a leader and can be reached from here, and read the log of the sync, ${sync}.`),
  'region-incomplete': (_, region: string, count: number, example: string) =>
    `The copy of the region ${region} lacks ${instancesText(count)}, so a failover cannot use all of that region. ${refusalText(example)} Remove that cause, or copy fewer services with the sync's --service.`,
  'granting-paused': (_, seconds: number) =>
    `For the first ${seconds} s after a restore, no lock is granted and no leader of a service is elected, because a holder from before the restore may still run. Claims wait or are refused until the pause ends by itself.`,
  'anonymous-undoes-limits': (ids) =>
    `Some tokens may read only some services, but ${names(ids)} shows all services to callers without a token. To close that way, set --anonymous none on all members.`,
  'dns-undoes-limits': (ids) =>
    `Some tokens may read only some services, but the DNS port of ${names(ids)} shows all services, because DNS has no tokens. Keep the programs with those tokens out of --dns-allow, or omit --dns-port and use the DNS of host agents.`,
} satisfies Record<string, (members: Ids, ...facts: never[]) => string>;

export type FindingCode = keyof typeof describe;

export const findingCodes = Object.keys(describe) as readonly FindingCode[];

export type FindingFacts<Code extends FindingCode> =
  Parameters<(typeof describe)[Code]> extends [Ids, ...infer Rest] ? Rest : [];

export function finding<Code extends FindingCode>(code: Code, members: Ids, ...facts: FindingFacts<Code>): Finding {
  const sentences = describe[code] as (members: Ids, ...facts: readonly unknown[]) => string;
  return { code, members, message: sentences(members, ...facts) };
}
