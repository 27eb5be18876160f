import { memoryBudget } from '../../base/runtime/memory-budget.ts';
import { combined, names, removeCommand, transferCommand } from '../../model/advice/advice-text.ts';
import { doNotRestart, noMajority } from '../../model/advice/next-step.ts';
import { memberIds } from '../../raft/membership.ts';
import type { NodeId, RaftStatus } from '../../raft/types.ts';
import { differingOptions } from '../context/shared-options.ts';
import { roomForNewInstances } from '../log/quotas.ts';
import { isUpToDate } from '../log/replicated-log.ts';
import { canLoseNewVoter, canLoseReplacement, votesSoon } from '../membership/membership-keeper.ts';
import type { CopyDetector } from './copy-detector.ts';
import type { FigureKeeper } from './figure-keeper.ts';
import type { LocalClusterHost, LocalClusterSettings } from './local-cluster.ts';
import { type MemberReports, reachableMs } from './member-reports.ts';

/** A clock that differs by more than this from the others is wrong: messages do not take that long. */
const maxClockOffsetMs = 5_000;

/** A disk that needs this long for a write is overloaded or defective, and delays all writes while its member leads. */
export const slowDiskMs = 500;

/** A process that waits this long for the CPU delays all its clients. */
const slowProcessMs = 500;

/** One slow write, such as the first after a start, counts for 5 seconds. */
const slowSeconds = 10;

/** One machine that fails is not a problem of the network. */
const usualFailovers = 3;

/** New releases and options can require some. */
const usualRestarts = 3;

/** For failovers and restarts. */
const countedMs = 600_000;

/** A member that has just started is still connecting to the others. */
const settledSeconds = 30;

/** Finds out what is wrong with the cluster, and what an operator should do. */
export class ClusterAdvice {
  readonly #host: LocalClusterHost;
  readonly #settings: LocalClusterSettings;
  readonly #reports: MemberReports;
  readonly #copies: CopyDetector;
  readonly #figures: FigureKeeper;
  readonly #startedMs: number;
  /** When this member took over from a leader that failed. */
  #failoversAtMs: readonly number[] = [];

  constructor(
    host: LocalClusterHost,
    settings: LocalClusterSettings,
    reports: MemberReports,
    copies: CopyDetector,
    figures: FigureKeeper,
  ) {
    this.#host = host;
    this.#settings = settings;
    this.#reports = reports;
    this.#copies = copies;
    this.#figures = figures;
    this.#startedMs = host.nowMs();
  }

  /** This member took over from a leader that failed. */
  tookOver(): void {
    this.#failoversAtMs = [...this.#failoversAtMs, this.#host.nowMs()];
  }

  /** To this member, in the last minutes. */
  get failovers(): number {
    const sinceMs = this.#host.nowMs() - countedMs;
    this.#failoversAtMs = this.#failoversAtMs.filter((atMs) => atMs > sinceMs);
    return this.#failoversAtMs.length;
  }

  /** Other members that restart again and again, as far as this one has seen. */
  get restarting(): readonly NodeId[] {
    const sinceMs = this.#host.nowMs() - countedMs;
    return this.#reports.others
      .filter(([, { restartsAtMs }]) => restartsAtMs.filter((atMs) => atMs > sinceMs).length > usualRestarts)
      .map(([id]) => id);
  }

  /** What is wrong and what to do about it, for the status, the health and the log; `null` if nothing is. */
  get current(): string | null {
    const raft = this.#host.raft();
    const { failure } = this.#host.storage();
    const problem = this.unhealthyReason(raft, failure);
    if (failure !== null) return problem;
    const { advice, reminder = null } = this.#host.founding();
    const slowness = this.#slownessAdvice(raft);
    // Without a leader, the missing members matter more. With one, a slow member can be the cause of the problem.
    const causeOf = (reason: string) =>
      raft.leaderId === null
        ? combined([this.#withConnections(reason, raft), slowness])
        : (slowness ?? this.#withConnections(reason, raft));
    const outage = problem === null ? null : (advice ?? causeOf(problem));
    // Also during an outage: they can be its cause, or make a restart dangerous.
    const independent = [
      // Also of members that stopped: they may not start again.
      ...memberIds(raft.membership).map((id) => this.#reports.of(id)?.report.dataAdvice || null),
      outage === null ? (advice ?? slowness ?? this.#adviceOnMembers(raft)) : null,
      this.#restartsAdvice() ?? this.#failoversAdvice(raft),
      this.#diskSpaceAdvice(raft),
      this.#optionsAdvice(),
      this.#memoryAdvice(),
      this.#clockAdvice(),
    ];
    // While a member is missing, nobody should think of restarting another one.
    const isComplete = outage === null && raft.membership.voters.every((id) => this.#reports.hears(id));
    return combined([outage, ...independent, isComplete ? reminder : null]);
  }

  #adviceOnMembers(raft: RaftStatus): string | null {
    return this.#copies.advice(this.#host.nowMs()) ?? this.#adviceOnLearners(raft) ?? this.#adviceOnOthers(raft);
  }

  /** Only this member can see its files. It tells the others, because an operator can ask any member. */
  get onOwnData(): string | null {
    // The advice on the history is to restart.
    return combined([this.#missingFilesAdvice() ?? this.#historyAdvice(), this.#backupAdvice()]);
  }

  /** Names one member that rejects clients, this one first. A wrong token or a quota often affects all of them alike. */
  get onClients(): string | null {
    for (const id of [this.#settings.nodeId, ...memberIds(this.#host.raft().membership)]) {
      const heard = this.#reports.of(id);
      if (heard?.reachable && heard.report.clientAdvice) return `${id}: ${heard.report.clientAdvice}`;
    }
    return null;
  }

  /** Why this member cannot serve clients, or its data may be old. */
  unhealthyReason(raft: RaftStatus, storageFailure: string | null): string | null {
    if (storageFailure !== null) return `storage failed: ${storageFailure}`;
    if (raft.leaderId === null) return this.#noLeaderReason(raft);
    const levelAtMs = this.#host.levelAtMs();
    if (levelAtMs === null) return this.#startingReason(raft.leaderId);
    if (isUpToDate(levelAtMs, this.#host.nowMs())) return null;
    const reason = `the leader ${raft.leaderId} does not confirm reads`;
    const cutOff = this.#cutOffAdvice();
    return cutOff === null ? reason : `${reason}, although ${cutOff}`;
  }

  /** Only reports count that arrived long after this member was up to date: earlier ones can name a leader that has failed. */
  #cutOffAdvice(): string | null {
    const sinceMs = (this.#host.levelAtMs() ?? this.#startedMs) + reachableMs;
    const [, heard] =
      this.#reports.others.find(
        ([, { reachable, atMs, report }]) => reachable && atMs > sinceMs && report.leaderId !== null && !report.cutOff,
      ) ?? [];
    if (!heard) return null;
    return (
      `the cluster works with the leader ${heard.report.leaderId}. Check the network between ${this.#settings.nodeId} and ` +
      `${heard.report.leaderId}, also for the loss of large packets (MTU)`
    );
  }

  #startingReason(leaderId: NodeId): string {
    const reason = 'starting: not yet up to date with the leader';
    if (this.#host.nowMs() - this.#startedMs < settledSeconds * 1_000) return reason;
    return `${reason}. Much data can take minutes. If it takes longer, check the disk of ${this.#settings.nodeId}, and the speed of its connection to ${leaderId}`;
  }

  #noLeaderReason({ membership: { voters, votersOutgoing }, appliedIndex, commitIndex }: RaftStatus): string {
    const missing = [...new Set([...voters, ...votersOutgoing])].filter((id) => !this.#reports.hears(id));
    const hasMajority = (ids: readonly NodeId[]) => ids.filter((id) => missing.includes(id)).length * 2 < ids.length;
    // Nobody votes for a member without the backup.
    if (missing.length > 0 && this.#host.founding().isRestored && this.#host.state().appliedIndex === 0) {
      return (
        `no leader: the cluster begins with a backup that this member has not received yet. Start ${names(missing)}. If the member with the ` +
        'backup lost it, stop all members, empty their data directories, and restore the backup again'
      );
    }
    if (hasMajority(voters) && (votersOutgoing.length === 0 || hasMajority(votersOutgoing))) {
      return `no leader: ${this.#cutOffAdvice() ?? 'the members are electing one. This takes longer when their disks are slow'}`;
    }
    // The voters are known when the log is applied.
    if (this.#isStarting || appliedIndex < commitIndex) return 'starting: no leader has been found yet';
    // It knows only the founders, and they can have left long ago.
    if (appliedIndex === 0 && !voters.includes(this.#settings.nodeId)) {
      return 'no leader: this member has not received the data of the cluster yet. Ask another member what is missing';
    }
    const change = hasMajority(voters)
      ? ' A change of the voters is not complete, so it also needs a majority of the earlier voters.'
      : '';
    return (
      `no leader: ${noMajority} and connected.${change} Start the missing members or restore the ` +
      `connections to them: ${missing.join(', ')}`
    );
  }

  /** Members that run report within this time. Naming one before could make somebody remove it. */
  get #isStarting(): boolean {
    return this.#host.nowMs() - this.#startedMs < reachableMs;
  }

  /** Names the peers that this member cannot reach, when something is wrong. */
  #withConnections(problem: string, { membership }: RaftStatus): string {
    const unconnected = membership.voters.flatMap((id) => {
      const message = this.#host.problemWith(id)?.message;
      return message === undefined ? [] : [`No connection to ${id}: ${message}`];
    });
    return [problem, ...unconnected].join('. ');
  }

  #adviceOnLearners({ membership }: RaftStatus): string | null {
    const { voters, learners } = membership;
    if (this.#isStarting) return null;
    for (const id of learners) {
      const problem = this.#host.founding().isWaiting(id) ? this.#host.problemWith(id) : null;
      if (problem === null) continue;
      return (
        `${id} runs and waits to join, but ${this.#settings.nodeId} cannot connect to it: ${problem.message}. Open this port in the firewall, ` +
        `or restart ${id} with its correct address: --peer-address of "join", or --peers of "serve".`
      );
    }
    const running = voters.filter((id) => this.#reports.hears(id));
    const canReplace = (id: NodeId) => {
      const stays = (voter: NodeId) => voter !== this.#reports.of(id)?.report.replaces;
      return !voters.every(stays) && canLoseReplacement(voters.filter(stays), running.filter(stays));
    };
    const waiting = learners.filter((id) => votesSoon(membership, id) && this.#reports.hears(id) && !canReplace(id));
    // New voters get their votes together, but each replacement is a change of its own.
    const replacing = waiting.filter((id) => voters.includes(this.#reports.of(id)?.report.replaces ?? ''));
    const others = waiting.filter((id) => !replacing.includes(id));
    const added = canLoseNewVoter(voters, running, others) ? replacing : waiting;
    if (added.length === 0) return null;
    const missing = voters.filter((id) => !running.includes(id));
    return (
      `${names(added)} ${added.length === 1 ? 'does' : 'do'} not vote yet, because ${names(missing)} ${missing.length === 1 ? 'does' : 'do'} not run: ` +
      `with more voters, one more failure could stop the cluster. Start ${names(missing)}, or run ${missing.map(removeCommand).join(' and ')}.`
    );
  }

  /**
   * Two members that run and cannot reach each other. Everything works while another one leads, so nobody would notice before it
   * fails. Only the other members know that both run.
   */
  #adviceOnOthers({ membership }: RaftStatus): string | null {
    const settled = this.#reports.others.filter(
      ([, { reachable, report }]) => reachable && report.uptimeSeconds >= settledSeconds,
    );
    const others = memberIds(membership).filter((id) => settled.some(([other]) => other === id));
    for (const from of others) {
      const to = others.find((id) => this.#reports.of(from)?.report.unconnected.includes(id));
      if (to === undefined) continue;
      return (
        `${from} cannot connect to ${to}, although both run. The cluster can stop when another member fails. Check the address ` +
        `of ${to} in the --peers of ${from}, and the firewall between them.`
      );
    }
    return null;
  }

  #slownessAdvice({ leaderId, membership }: RaftStatus): string | null {
    const isProcessSlow = (id: NodeId) =>
      this.#figures.wasAtLeast(slowProcessMs, 'event_loop_delay_ms', id, slowSeconds);
    const isDiskSlow = (id: NodeId) => this.#figures.wasAtLeast(slowDiskMs, 'sync_ms', id, slowSeconds);
    const slow = memberIds(membership).filter((id) => isProcessSlow(id) || isDiskSlow(id));
    const id = slow.find((member) => member === leaderId) ?? slow[0];
    if (id === undefined) return null;
    const effect =
      id === leaderId
        ? ` While ${id} leads, all writes are slow, and failed instances are detected late. To let another member lead, run ${transferCommand}.`
        : '';
    // A process that does not run notices late that a write has ended, so its disk seems to be slow as well.
    const problem = isProcessSlow(id)
      ? `The process of ${id} is slow: it is delayed by more than ${slowProcessMs} ms. Check the load of its machine and its CPU limit.`
      : `The disk of ${id} is slow or does not respond: a write takes more than ${slowDiskMs} ms. Check this disk.`;
    return problem + effect;
  }

  /** A crash is over within seconds, and what a member counted is lost when it crashes: the others tell it. */
  #restartsAdvice(): string | null {
    const told = this.#reports.others.flatMap(([, { reachable, report }]) => (reachable ? report.restarting : []));
    const ids = [...new Set([...this.restarting, ...told])].sort();
    if (ids.length === 0) return null;
    return (
      `${names(ids)} restarted more than ${usualRestarts} times in the last 10 min. The log has the reason before each start, ` +
      'often too little memory.'
    );
  }

  /** Each election is over within a second or two, so nobody would see it. */
  #failoversAdvice({ membership: { voters } }: RaftStatus): string | null {
    const failovers = voters.map((id) => (this.#reports.hears(id) ? (this.#reports.of(id)?.report.failovers ?? 0) : 0));
    if (failovers.reduce((sum, count) => sum + count) <= usualFailovers) return null;
    return (
      `The cluster lost its leader more than ${usualFailovers} times in the last 10 min. All writes wait until the members have elected another one. ` +
      'Check the network between the members, and the load of their machines.'
    );
  }

  /** The member continues: a cleanup job can run on all machines, and then their memory has the only copy of the data. */
  #missingFilesAdvice(): string | null {
    const missing = this.#host.missingFiles();
    if (missing.length === 0) return null;
    const { nodeId } = this.#settings;
    return (
      `Files were deleted or changed in the data directory of ${nodeId}: ${names(missing)}. ${doNotRestart(nodeId)}, because it needs them to start. ` +
      `First save a backup with "chora-manifest snapshot save". Then replace ${nodeId}, or restore the backup if a majority of the members lost files.`
    );
  }

  /** Disks of the same size often fill together, and then the whole cluster stops at once. Also of members that stopped. */
  #diskSpaceAdvice({ membership }: RaftStatus): string | null {
    const full = memberIds(membership).filter((id) => this.#reports.of(id)?.report.diskAlmostFull);
    if (full.length === 0) return null;
    return (
      `Almost no disk space is left on ${names(full)}. A member stops when its disk is full or has no free inodes. Free some space there, but do not ` +
      'delete files in a data directory.'
    );
  }

  #historyAdvice(): string | null {
    const failure = this.#host.historyFailure();
    if (failure === null) return null;
    const { nodeId } = this.#settings;
    return `The history of ${nodeId} cannot be stored (${failure}). Solve the problem and restart ${nodeId} soon, or its history begins anew.`;
  }

  #backupAdvice(): string | null {
    if (!this.#host.areBackupsFailing()) return null;
    return `${this.#settings.nodeId} cannot save backups. Check the space and the permissions of its --backup-dir, and read its log.`;
  }

  /** Names a member that has less memory than this one, and not enough. Also after it failed. */
  #memoryAdvice(): string | null {
    const { memoryBytes } = this.#host.state().catalog;
    const isHalfFull = (heapBytes: number) => memoryBytes > memoryBudget(heapBytes).state / 2;
    const [id, heard] =
      this.#reports.others.find(([, { report }]) => {
        const { heapLimitBytes: bytes } = report;
        const hasLess = bytes > 0 && bytes < this.#settings.heapLimitBytes;
        // From there on, clients with many instances get 429. They would not if this member had as much memory as the others.
        const limitsClients = isHalfFull(bytes) && !isHalfFull(this.#settings.heapLimitBytes);
        return hasLess && (limitsClients || memoryBytes > roomForNewInstances(memoryBudget(bytes).state));
      }) ?? [];
    if (!heard) return null;
    return (
      `${id} has too little memory for the registrations: its heap limit is ${Math.round(heard.report.heapLimitBytes / 2 ** 20)} MiB, less than ` +
      `that of other members. It can fail, and while it runs, new registrations can get 429. Give ${id} as much memory as the others.`
    );
  }

  /** Clients of one member would be rejected by another, or get other lease times there. */
  #optionsAdvice(): string | null {
    const { nodeId, optionDigests = [] } = this.#settings;
    for (const [id, { reachable, report }] of this.#reports.others) {
      const options = reachable ? differingOptions(optionDigests, report.optionDigests) : [];
      if (options.length === 0) continue;
      return `${names([nodeId, id])} have different values of ${names(options)}. Restart the wrong one with the values of all other members.`;
    }
    return null;
  }

  #clockAdvice(): string | null {
    const offsetMs = this.#reports.clockOffsetMs;
    const clocks = [[this.#settings.nodeId, 0] as const, ...this.#reports.clocksAheadMs];
    const [id] = clocks.find(([, aheadMs]) => Math.abs(aheadMs + offsetMs) > maxClockOffsetMs) ?? [];
    if (id === undefined) return null;
    // Of two clocks, either can be wrong.
    const isKnown = clocks.length > 2;
    const problem = isKnown
      ? `The clock of ${id} differs from the other members' clocks`
      : `The clocks of ${names(clocks.map(([member]) => member))} differ, and either can be wrong`;
    return (
      `${problem}. Synchronise all clocks, for example with NTP. Leases are not affected, but times such as last_heartbeat ` +
      `are wrong while ${isKnown ? id : 'the member with the wrong clock'} leads.`
    );
  }
}
