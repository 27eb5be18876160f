import { isUntrusted } from '../../client/calls/call-errors.ts';
import { isLoopbackUrl } from '../../shared/base/loopback.ts';
import {
  inviteCommand,
  memberCommand,
  names,
  removeCommand,
  seeRecovery,
} from '../../shared/model/advice/advice-text.ts';
import { canCommit } from '../../shared/model/advice/commit-ability.ts';
import { findingsOf, has, problemTextOf, reminderOf } from '../../shared/model/advice/findings.ts';
import { isStandbyOrReplica, roleOf } from '../../shared/model/member-role.ts';
import type { ClusterStatus, MemberStatus } from '../../shared/model/service.ts';
import { asksForToken } from '../options/member-token.ts';
import { differenceOf, renderTolerance, type StatusView, type Survey } from './member-views.ts';

/** The result of one check of `chora-manifest doctor`. */
export interface DoctorCheck {
  /** What was checked: a property of the cluster, a member, or an address in --url. */
  readonly check: string;
  readonly result: 'ok' | 'warning' | 'problem';
  readonly details: string;
  /** All services that the finding is about. The details may name only the first of them. */
  readonly services?: readonly string[];
}

type Verdict = readonly [DoctorCheck['result'], details: string];

/** Where the command runs. From there, it may be unable to ask a member that has no fault. */
export interface Vantage {
  /** Whether the command calls a host agent, which keeps the CA and the token to itself. */
  readonly isThroughAgent: boolean;
  /** A container has its own loopback, so it cannot reach the ports that other containers publish on the host's. */
  readonly isInContainer: boolean;
}

/**
 * Derives the results of `doctor` from the statuses of all members. Each member reports the problems of its own disk,
 * clock and connections. This function adds the problems that only a comparison of the members shows.
 */
export function checksOf({ cluster, given, discovered }: Survey, vantage: Vantage): DoctorCheck[] {
  const viewOf = (id: string) => given.find(({ status }) => status?.node === id) ?? discovered.get(id);
  const unmatched = given.filter(
    (view) => !cluster.members.some((member) => viewOf(member.id) === view || isStopped(member, view)),
  );
  // The REST address of a member is unknown if it has been down since the other members started. An address in --url
  // that does not respond may belong to such a member, and is then not reported a second time.
  const unlocated = cluster.members.filter(
    ({ id, reachable, rest_address }) => !reachable && !rest_address && !viewOf(id),
  );
  const responding = unmatched.filter(({ status }) => status !== null);
  const others = unmatched.length - responding.length <= unlocated.length ? responding : unmatched;
  const ofMembers = (isReachable: boolean) =>
    cluster.members
      .filter(({ reachable }) => reachable === isReachable)
      .map(
        (member) =>
          [member.id, ofMember(member, viewOf(member.id), cluster, discovered.has(member.id), vantage)] as const,
      );
  const verdicts: (readonly [check: string, Verdict | null])[] = [
    // Unreachable members are listed first, because they often cause the other problems.
    ...ofMembers(false),
    ['cluster', ofCluster(cluster)],
    ['redundancy', ofRedundancy(cluster)],
    ['versions', ofVersions(cluster)],
    ...ofMembers(true),
    ...others.map((view) => [view.address, ofDifference(view, cluster)] as const),
    ...(cluster.xds_omissions ?? []).map(({ message }) => ['xds', ['warning', message]] as const),
  ];
  return verdicts.flatMap(([check, verdict]) => (verdict ? { check, result: verdict[0], details: verdict[1] } : []));
}

function ofCluster(cluster: ClusterStatus): Verdict {
  const { leader, node } = cluster;
  const problem = problemTextOf(cluster);
  if (problem !== null) return ['problem', problem];
  return leader === null ? ['problem', `${node} has no leader.`] : ['ok', `leader ${leader}`];
}

/** Whether too few voters are reachable to form a majority. In that state, no member can be replaced. */
export function lacksMajority(cluster: ClusterStatus): boolean {
  // A membership change in progress needs a majority of both the old and the new voters. The list of members does not
  // show that, so the member's own diagnosis is checked first.
  if (has(findingsOf(cluster), 'no-majority')) return true;
  const voters = cluster.members.filter(({ voter }) => voter);
  const running = voters.filter(({ reachable }) => reachable);
  return cluster.leader === null && voters.length > 0 && 2 * running.length <= voters.length;
}

export const lastResort = `if they are lost for good, ${seeRecovery}`;

function ofRedundancy(cluster: ClusterStatus): Verdict | null {
  const { members, failures_tolerated: tolerated } = cluster;
  const voters = members.filter(({ voter }) => voter).length;
  const state = `${voters} ${voters === 1 ? 'voter' : 'voters'}, ${renderTolerance(tolerated, voters)}`;
  const add = `run ${inviteCommand(members.length)}`;
  if (lacksMajority(cluster)) {
    return ['problem', `Too few voters respond. Start the others. Only ${lastResort}.`];
  }
  // Without a leader, redundancy is not reported, because the check "cluster" already explains the outage.
  if (cluster.leader === null) return null;
  if (tolerated < Math.floor((voters - 1) / 2)) {
    return ['problem', `${state}, because members are stopped, cut off or far behind. Do not stop another one.`];
  }
  if (voters < 3) return ['warning', `${state}. Three members tolerate one: ${add}.`];
  if (voters % 2 === 0) return ['warning', `${state}, as with ${voters - 1}. Use an odd number: ${add}.`];
  return ['ok', state];
}

function ofVersions({ members }: ClusterStatus): Verdict | null {
  const [first, ...others] = new Set(members.flatMap(({ version }) => version || []));
  if (first === undefined) return null;
  if (others.length === 0) return ['ok', first];
  const having = (version: string) => members.flatMap((member) => (member.version === version ? member.id : []));
  const versions = [first, ...others].map((version) => `${version} on ${names(having(version))}`);
  return ['warning', `${versions.join('; ')}. New features work when all members run the same release.`];
}

function ofMember(
  member: MemberStatus,
  view: StatusView | undefined,
  cluster: ClusterStatus,
  isDiscovered: boolean,
  { isThroughAgent, isInContainer }: Vantage,
): Verdict {
  const { id, reachable, rest_address: address } = member;
  // A member that has not joined a cluster yet has the identity `null`, and does not count as part of another cluster.
  const isOfCluster = [null, cluster.cluster_identity].includes(view?.status?.cluster_identity ?? null);
  const isItself = view?.status?.node === id && (isOfCluster || !isDiscovered);
  const own = isItself ? ofDifference(view, cluster) : null;
  if (own) return own;
  if (!reachable && view?.status?.node === id && !isOfCluster) {
    return [
      'problem',
      `${cluster.node} receives nothing from ${id}. The ${id} that runs at ${view.address} belongs to another cluster. ` +
        'Check its --data-dir and --peers, and see "Replace a member" in docs/members.md.',
    ];
  }
  if (!reachable) return judgeUnreachable(member, cluster, isItself);
  const slowness = slownessOf(member, cluster);
  if (slowness !== null) return ['problem', `${slowness}: ${describe(member)}`];
  const reminder = view?.status && reminderOf(view.status);
  if (isItself && reminder) return ['warning', reminder];
  const result = cluster.leader === null ? 'warning' : 'ok';
  if (isItself) return [result, describe(member)];
  if (view?.status === null && view.error.problem === 'certificate_dates') return ['problem', view.error.message];
  const isOnLoopbackOfHost = isInContainer && isLoopbackUrl(address) && isOfCluster;
  if (isOnLoopbackOfHost || (isThroughAgent && view && needsCredentials(view)))
    return [result, `${describe(member)}, as ${cluster.node} reports`];
  return [
    'warning',
    `${id} runs, but does not respond at ${address || 'a known address'} on this machine, so it was not checked. Add its address to --url. ` +
      'Clients on this machine find it by themselves only with a correct --rest-address' +
      (address.startsWith('https:') ? ', and a certificate that they trust.' : '.'),
  ];
}

/** @param isRunning whether the member has responded to this command, although the cluster receives nothing from it */
function judgeUnreachable(member: MemberStatus, cluster: ClusterStatus, isRunning: boolean): Verdict {
  const { id } = member;
  const ifLost = lacksMajority(cluster) ? '' : ` If it is lost, run ${memberCommand(`replace ${id}`)}.`;
  const fix = isRunning ? 'It runs, so check the network between them.' : `Start it, or read its log.${ifLost}`;
  if (isStandbyOrReplica(member)) {
    return [
      'warning',
      `${cluster.node} receives nothing from the ${member.member_role} ${id}, which does not vote. ${fix}`,
    ];
  }
  if (!member.voter && !isRunning) {
    // A lost learner should be removed, not replaced, because its replacement would join as an additional voter.
    const remedy = `Start it, or read its log. If you no longer need it, run ${removeCommand(id)}.`;
    return ['problem', `${cluster.node} receives nothing from ${id}, which does not vote yet. ${remedy}`];
  }
  return ['problem', `${cluster.node} receives nothing from ${id}. ${fix}`];
}

/** Whether a server runs at the address, but the command lacks the CA or the token for it. */
export function needsCredentials(view: StatusView): boolean {
  return view.status === null && (isUntrusted(view.error) || asksForToken(view.error));
}

/** The check "cluster" has the advice for these problems, but the member's own row must not contradict it. */
function slownessOf(member: MemberStatus, cluster: ClusterStatus): string | null {
  const findings = findingsOf(cluster);
  if (has(findings, 'process-slow', member.id)) return 'slow process';
  // The findings name only one slow member at a time.
  const hangs = member.role !== 'waiting' && !canCommit(member);
  if (hangs || has(findings, 'disk-slow', member.id)) return 'slow disk';
  return has(findings, 'far-behind', member.id) ? 'far behind' : null;
}

/** Whether `view` is the failed request to this member, and the cluster also reports the member as unreachable. */
function isStopped({ reachable, rest_address: address }: MemberStatus, view: StatusView): boolean {
  return !reachable && view.status === null && view.address === address;
}

function ofDifference(view: StatusView, cluster: ClusterStatus): Verdict | null {
  const difference = differenceOf(view, cluster);
  return difference === null ? null : ['problem', difference];
}

function describe(member: MemberStatus): string {
  const { sync_ms: syncMs = null, event_loop_delay_ms: delayMs = null } = member.figures ?? {};
  const disk = syncMs === null ? [] : [`disk write ${syncMs.toFixed(1)} ms`];
  const delay = delayMs === null ? [] : [`event loop delay ${delayMs.toFixed(1)} ms`];
  return [roleOf(member), ...disk, ...delay].join(', ');
}
