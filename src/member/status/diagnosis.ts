import { memberIds } from '../../consensus/raft/membership.ts';
import type { Founder, NodeId, RaftStatus } from '../../consensus/raft/types.ts';
import type { LeaseClockReport, MemberReport } from '../../consensus/transport/transport.ts';
import { memoryBudget } from '../../shared/base/runtime/memory-budget.ts';
import { writeBlockers } from '../../shared/model/advice/commit-ability.ts';
import { type Finding, isReminder } from '../../shared/model/advice/findings.ts';
import { finding } from '../../shared/model/advice/sentences.ts';
import { isXdsOmission } from '../../shared/model/advice/xds-omissions.ts';
import type { MemberStatus } from '../../shared/model/service.ts';
import { roomForNewInstances } from '../../shared/replicated/stored/memory-estimate.ts';
import { formatTimestamp } from '../../state/registry/catalog/views.ts';
import { maxClockOffsetMs } from '../context/settings.ts';
import { differingOptions, servingOptions } from '../context/shared-options.ts';
import { isUpToDate } from '../log/replicated-log.ts';
import { canLoseNewVoter, canLoseReplacement, uselessReplacement, votesSoon } from '../membership/membership-keeper.ts';
import { certificateCodes, credentialCodes, issuerCodes, ofRunningMembers } from './credential-findings.ts';
import { type HeardReport, reachableMs } from './member-reports.ts';
import type { RecentClients } from './recent-clients.ts';

/** A disk that needs this long for a write is overloaded or defective, and delays all writes while its member leads. */
export const slowDiskMs = 500;

/** A disk counts as hanging when a single write has taken this long, and has not ended. */
const hangingWriteMs = 15_000;

/** A process that waits this long for the CPU delays all its clients. */
export const slowProcessMs = 500;

/** Up to this many failovers in 10 minutes cause no warning, because a single failing machine can explain them. */
const usualFailovers = 3;

/**
 * Up to this many restarts in 10 minutes cause no warning, because upgrades and changes of options require restarts.
 */
export const usualRestarts = 3;

/** A member may still be connecting to the other members for this long after its start. */
const settledSeconds = 30;

/** What a member knows about itself and its cluster at one moment. */
export interface Situation {
  readonly self: NodeId;
  readonly nowMs: number;
  readonly startedMs: number;
  readonly caughtUpAtMs: number | null;
  readonly isFarBehind: boolean;
  readonly storageFailure: string | null;
  /** How long this member's current write to its log has taken so far, or 0 if no write is in progress. */
  readonly writeAgeMs: number;
  readonly raft: RaftStatus;
  readonly state: { readonly appliedIndex: number; readonly memoryBytes: number };
  readonly founding: {
    readonly findings: readonly Finding[];
    readonly founders: readonly Founder[];
    /** Whether the cluster began with a backup. */
    readonly isRestored: boolean;
  };
  readonly members: readonly MemberStatus[];
  /** Voters that can be part of a majority now. */
  readonly able: readonly NodeId[];
  readonly failuresTolerated: number;
  readonly own: MemberReport;
  /** The latest report of each member, including members that have stopped. This member's own report comes first. */
  readonly reports: ReadonlyMap<NodeId, HeardReport>;
  /** The members to which this member cannot send, each with the reason. */
  readonly unconnected: ReadonlyMap<NodeId, string>;
  /** Members that run, and wait until they can take part in a cluster. */
  readonly waiting: readonly NodeId[];
  readonly slowProcesses: readonly NodeId[];
  readonly slowDisks: readonly NodeId[];
  /** The members that run on several machines, each with these machines. */
  readonly copies: ReadonlyMap<NodeId, readonly string[]>;
  /** How far this member's clock is ahead of the other members' clocks. */
  readonly clockOffsetMs: number;
}

/** The result of one diagnostic rule; `null` if the rule finds no problem. */
type Found = Finding | null;

const found = (...findings: readonly Found[]) => findings.filter((each) => each !== null);

/**
 * Returns all findings for the status, with the most urgent first.
 * @param ofState the findings about the replicated state: expiring tokens, almost full quotas, the pause after a restore
 */
export function diagnose(situation: Situation, ofState: readonly Finding[] = []): readonly Finding[] {
  const { raft, members, able, failuresTolerated, founding, reports } = situation;
  const alerts = alertsIn(situation);
  const blockers = writeBlockers({ leader: raft.leaderId, members });
  const drained = members.flatMap(({ id, drained }) => (drained ? id : []));
  // A drained member can become necessary for the majority, because another member can fail after the drain.
  const needed = drained.filter((id) => able.includes(id));
  const replacedBy = (id: NodeId) => reports.get(id)?.report.replaces ?? null;
  return found(
    blockers.length > 0 ? finding('writes-blocked', blockers) : null,
    needed.length > failuresTolerated ? finding('drained-needed', needed, failuresTolerated) : null,
    ...alerts.filter((each) => !isReminder(each)),
    ...raft.membership.learners.map((id) => uselessReplacement(id, raft.membership, founding.founders, { replacedBy })),
    ...rejectedClients(situation),
    // These findings are only in the status, because they concern some clients and not the health of a member.
    ...ofRunningMembers(situation, issuerCodes),
    ...ofState,
    ...drained.map((id) => finding('drained', [id])),
    ...alerts.filter(isReminder),
    differentOptions(situation, 'serving-differs'),
  );
}

/** Returns the findings that appear not only in the status, but also in the health report, the log and the metrics. */
export function alertsIn(situation: Situation): readonly Finding[] {
  const { raft, reports, founding, storageFailure } = situation;
  const outage = outageIn(situation);
  if (storageFailure !== null) return found(outage);
  const ofFounding = founding.findings.filter((each) => !isReminder(each));
  const { leaseClock } = reports.get(raft.leaderId ?? '')?.report ?? {};
  // Reminders are omitted while a voter is missing, because they could prompt an operator to restart another member.
  const isComplete = outage === null && raft.membership.voters.every((id) => hears(situation, id));
  const main = ofFounding.length > 0 ? ofFounding : outage ? withCauses(outage, situation) : ofMembers(situation);
  // Problems with data are shown during an outage too, because they can be its cause or make a restart dangerous. They
  // include stopped members, which may be unable to start again.
  const ofData = memberIds(raft.membership).flatMap((id) => {
    const { dataFindings = [] } = reports.get(id)?.report ?? {};
    return dataFindings.filter(({ code }) => !credentialCodes.includes(code));
  });
  return found(
    hangingDisk(situation),
    ...(outage ? [...main, ...ofData] : [...ofData, ...main]),
    situation.isFarBehind && ofFounding.length === 0 ? finding('far-behind', [situation.self]) : null,
    frequentRestarts(situation) ?? frequentFailovers(situation),
    fullDisks(situation),
    differentOptions(situation, 'options-differ'),
    lowMemory(situation),
    wrongClock(situation),
    ...ofRunningMembers(situation, certificateCodes),
    ...(leaseClock ? diagnoseLeaseClock(leaseClock, reports.get(leaseClock.slowest)?.report.busiestClient) : []),
    ...founding.findings.filter((each) => each.code === 'moving' || (isComplete && isReminder(each))),
  );
}

/** Returns why this member cannot serve clients or may have outdated data; `null` if it works. */
export function outageIn(situation: Situation): Found {
  const { self, raft, storageFailure, caughtUpAtMs, nowMs, startedMs } = situation;
  if (storageFailure !== null) return finding('storage-failed', [self], storageFailure);
  if (raft.leaderId === null) return whyNoLeader(situation);
  const slowLeader = nowMs - startedMs < settledSeconds * 1_000 ? null : raft.leaderId;
  if (caughtUpAtMs === null) return finding('catching-up', [self], slowLeader);
  if (isUpToDate(caughtUpAtMs, nowMs)) return null;
  // The advice names the network between this member and that leader, which a leader does not have to itself.
  const otherLeader = leaderOfOthers(situation);
  return finding('reads-unconfirmed', [self], raft.leaderId, otherLeader === self ? null : otherLeader);
}

/**
 * Finds that this member's own disk hangs. The member runs ahead of its disk and keeps serving its clients, so this is
 * no outage. But it cannot be part of a majority, so it must not look ready to someone who wants to stop another member.
 */
export function hangingDisk({ self, writeAgeMs }: Situation): Found {
  return writeAgeMs < hangingWriteMs ? null : finding('disk-hangs', [self], hangingWriteMs / 1_000);
}

function whyNoLeader(situation: Situation): Finding {
  const { self, raft, founding, state } = situation;
  const { voters, votersOutgoing } = raft.membership;
  const missing = [...new Set([...voters, ...votersOutgoing])].filter((id) => !hears(situation, id));
  const hasMajority = (ids: readonly NodeId[]) => ids.filter((id) => missing.includes(id)).length * 2 < ids.length;
  // No election can succeed until the member with the backup runs, because nobody votes for a member without the
  // backup.
  if (missing.length > 0 && founding.isRestored && state.appliedIndex === 0)
    return finding('no-backup-yet', missing, self);
  if (hasMajority(voters) && (votersOutgoing.length === 0 || hasMajority(votersOutgoing))) {
    const leader = leaderOfOthers(situation);
    return leader === null ? finding('electing', []) : finding('cut-off', [self], leader);
  }
  // No voter is reported as missing yet, because the membership is certain only after the log has been applied.
  if (isStarting(situation) || raft.appliedIndex < raft.commitIndex) return finding('starting', []);
  // A new member without data knows only the founders, and they may have left the cluster long ago.
  if (raft.appliedIndex === 0 && !voters.includes(self)) return finding('no-data-yet', [self]);
  return finding('no-majority', missing, hasMajority(voters));
}

/**
 * Returns a working leader that another member reports. Only reports that arrived well after this member was last up to
 * date count, because earlier reports can name a leader that has failed.
 */
function leaderOfOthers({ self, reports, caughtUpAtMs, startedMs }: Situation): NodeId | null {
  const sinceMs = (caughtUpAtMs ?? startedMs) + reachableMs;
  for (const [id, { reachable, atMs, report }] of reports) {
    if (id !== self && reachable && atMs > sinceMs && report.leaderId !== null && !report.cutOff)
      return report.leaderId;
  }
  return null;
}

/**
 * Adds the likely causes to an outage. If there is a leader, a slow member is reported instead of the outage. Without a
 * leader, the unreachable voters matter more, and come first.
 */
function withCauses(outage: Finding, situation: Situation): readonly Finding[] {
  const { raft, unconnected } = situation;
  const slow = slowMember(situation);
  if (slow && raft.leaderId !== null) return [slow];
  const voters = [...unconnected].filter(([id]) => raft.membership.voters.includes(id));
  return found(outage, ...voters.map(([id, problem]) => finding('no-connection', [id], problem)), slow);
}

function ofMembers(situation: Situation): readonly Finding[] {
  const [copy] = situation.copies;
  const copied = copy && finding('directory-copied', [copy[0]], copy[1]);
  return found(slowMember(situation) ?? copied ?? waitingLearners(situation) ?? membersApart(situation));
}

function slowMember(situation: Situation): Found {
  const { self, slowProcesses } = situation;
  const { leaderId } = situation.raft;
  const slowDisks = situation.slowDisks.filter((id) => id !== self || hangingDisk(situation) === null);
  const slow = [...slowProcesses, ...slowDisks].sort();
  const id = slow.find((member) => member === leaderId) ?? slow[0];
  if (id === undefined) return null;
  // A slow process is reported before a slow disk, because it notices late that a write has ended, so its disk looks
  // slow too.
  if (slowProcesses.includes(id)) return finding('process-slow', [id], slowProcessMs, id === leaderId);
  return finding('disk-slow', [id], slowDiskMs, id === leaderId);
}

function waitingLearners(situation: Situation): Found {
  if (isStarting(situation)) return null;
  const { self, raft, reports, unconnected } = situation;
  const { voters, learners } = raft.membership;
  for (const [id, problem] of unconnected) {
    if (learners.includes(id) && situation.waiting.includes(id))
      return finding('learner-unreachable', [id], problem, self);
  }
  const running = voters.filter((id) => hears(situation, id));
  const replacedBy = (id: NodeId) => reports.get(id)?.report.replaces ?? '';
  const canReplace = (id: NodeId) => {
    const stays = (voter: NodeId) => voter !== replacedBy(id);
    return !voters.every(stays) && canLoseReplacement(voters.filter(stays), running.filter(stays));
  };
  const waiting = learners.filter((id) => votesSoon(raft.membership, id) && hears(situation, id) && !canReplace(id));
  // New voters are promoted together, but each replacement is a separate membership change.
  const replacing = waiting.filter((id) => voters.includes(replacedBy(id)));
  const others = waiting.filter((id) => !replacing.includes(id));
  const delayed = canLoseNewVoter(voters, running, others) ? replacing : waiting;
  const missing = voters.filter((id) => !running.includes(id));
  return delayed.length === 0 ? null : finding('votes-delayed', missing, delayed);
}

/**
 * Finds two running members that cannot reach each other. The cluster works while a third member leads, so nobody would
 * notice the problem until that leader fails. Only a third member can know that both are running.
 */
function membersApart({ self, raft, reports }: Situation): Found {
  const settled = memberIds(raft.membership).filter((id) => {
    const heard = reports.get(id);
    return id !== self && heard?.reachable && heard.report.uptimeSeconds >= settledSeconds;
  });
  for (const from of settled) {
    const to = settled.find((id) => reports.get(from)?.report.unconnected.includes(id));
    if (to !== undefined) return finding('members-apart', [from, to]);
  }
  return null;
}

/**
 * Finds members that keep restarting. A crashing member loses its own count, so the other members report its restarts.
 */
function frequentRestarts({ reports }: Situation): Found {
  const ids = new Set([...reports.values()].flatMap(({ reachable, report }) => (reachable ? report.restarting : [])));
  return ids.size === 0 ? null : finding('frequent-restarts', [...ids].sort(), usualRestarts);
}

/**
 * Warns about frequent elections. Each election is over within a second or two, so an operator would not notice them
 * otherwise.
 */
function frequentFailovers({ raft, reports }: Situation): Found {
  const ofVoters = raft.membership.voters.map((id) => reports.get(id));
  const failovers = ofVoters.reduce((sum, heard) => sum + (heard?.reachable ? heard.report.failovers : 0), 0);
  return failovers <= usualFailovers ? null : finding('frequent-failovers', [], usualFailovers);
}

/**
 * Finds members, running or stopped, whose disks are almost full. Disks of the same size often fill up together, and
 * then the whole cluster stops at once.
 */
function fullDisks({ raft, reports }: Situation): Found {
  const full = memberIds(raft.membership).filter((id) => reports.get(id)?.report.diskAlmostFull);
  return full.length === 0 ? null : finding('disk-almost-full', full);
}

/**
 * Finds options that differ between members. With `options-differ`, one member could reject the clients of another, or
 * give them other lease times. `serving-differs` is about DNS, TLS and proxies: a client that switches members could fail.
 */
function differentOptions({ self, own, reports }: Situation, code: 'options-differ' | 'serving-differs'): Found {
  for (const [id, { reachable, report }] of reports) {
    const differing = reachable ? differingOptions(own.optionDigests, report.optionDigests) : [];
    const options = differing.filter((name) => codeOfDifference(name) === code);
    if (options.length > 0) return finding(code, [self, id], options);
  }
  return null;
}

function codeOfDifference(option: string): Finding['code'] {
  return servingOptions.some((name) => name === option) ? 'serving-differs' : 'options-differ';
}

/**
 * Finds a member that has less memory than this member, and too little for the state, even if that member has stopped.
 */
function lowMemory({ own, reports, state: { memoryBytes } }: Situation): Found {
  const isHalfFull = (heapBytes: number) => memoryBytes > memoryBudget(heapBytes).state / 2;
  for (const [id, { report }] of reports) {
    const bytes = report.heapLimitBytes;
    if (bytes === 0 || bytes >= own.heapLimitBytes) continue;
    // Once the state is half full, clients with many instances get 429. That is reported if only the smaller heap
    // causes it.
    const limitsClients = isHalfFull(bytes) && !isHalfFull(own.heapLimitBytes);
    if (limitsClients || memoryBytes > roomForNewInstances(memoryBudget(bytes).state))
      return finding('memory-low', [id], Math.round(bytes / 2 ** 20));
  }
  return null;
}

function wrongClock({ reports, clockOffsetMs }: Situation): Found {
  const clocks = [...reports].filter(([, { reachable }]) => reachable);
  const wrong = clocks.find(([, { clockAheadMs }]) => Math.abs(clockAheadMs + clockOffsetMs) > maxClockOffsetMs);
  // With only two members, either clock can be the wrong one, so both are named.
  return wrong ? finding('clock-differs', clocks.length > 2 ? [wrong[0]] : clocks.map(([id]) => id)) : null;
}

/** @param client the client that has most of the waiting work at the slowest member */
export function diagnoseLeaseClock(
  { slowSinceMs, heldSinceMs, slowest }: LeaseClockReport,
  client = '',
): readonly Finding[] {
  return found(
    slowSinceMs > 0
      ? finding('lease-clock-slow', slowest ? [slowest] : [], formatTimestamp(slowSinceMs), client)
      : null,
    heldSinceMs > 0 ? finding('expiry-held', [], formatTimestamp(heldSinceMs)) : null,
  );
}

/** Returns what this member has noticed about its own clients. @param ofQuotas why it has rejected writes */
export function diagnoseClients(
  self: NodeId,
  {
    rejectedHeartbeats: rejected,
    rejectedXdsClients,
    slowGateways,
  }: Readonly<Record<'rejectedHeartbeats' | 'rejectedXdsClients' | 'slowGateways', RecentClients>>,
  ofQuotas: Found,
): readonly Finding[] {
  return found(
    rejected.clients.length > 0 ? finding('heartbeats-rejected', [self], rejected.count, rejected.clients) : ofQuotas,
    rejectedXdsClients.clients.length > 0 ? finding('xds-clients-rejected', [self], rejectedXdsClients.clients) : null,
    slowGateways.clients.length > 0 ? finding('gateway-slow', [], slowGateways.clients) : null,
  );
}

/**
 * Returns the findings about clients from only one member, preferably this member. A wrong token or a quota often
 * affects all members alike.
 */
function rejectedClients({ self, raft, reports }: Situation): readonly Finding[] {
  for (const id of [self, ...memberIds(raft.membership)]) {
    const { reachable, report } = reports.get(id) ?? {};
    const rejections = report?.clientFindings.filter((each) => !isXdsOmission(each)) ?? [];
    if (reachable && rejections.length > 0) return rejections;
  }
  return [];
}

function hears({ reports }: Situation, id: NodeId): boolean {
  return reports.get(id)?.reachable ?? false;
}

/**
 * Returns whether this member started too recently to have reports from all running members. Calling a member missing
 * that early could make an operator remove it.
 */
function isStarting({ nowMs, startedMs }: Situation): boolean {
  return nowMs - startedMs < reachableMs;
}
