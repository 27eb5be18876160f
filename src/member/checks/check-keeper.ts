/**
 * This folder divides the health checks among the members, and reports their results (docs/checks.md).
 *
 * A probe renews no lease, and usually writes nothing. The member that runs a probe compares the result with the stored
 * state of the check. It writes only the results that differ, up to 250 in one log entry.
 *
 * Each result of a probe names the revision that the check had when the probe began. If the check has changed since
 * then, the result has no effect, so a slow probe cannot overwrite a newer result. Only the result of a failed probe
 * can remove a probed instance. A leader or a clock alone never removes one, so a cluster that cannot probe removes
 * nothing.
 *
 * A second member confirms failures. Before a failed probe changes the state of a check, a second member repeats the
 * probe. The second member takes the target from its own copy of the state, and not from the request. If the second
 * member has no result, the next member is asked. If no member can confirm the failure, the probe has no result.
 *
 * A member that cannot probe asks the others. If a member's own probe has no result, for example because its probe
 * process keeps crashing, it asks one member after another to run the probe. It stays in charge of the check and keeps
 * trying its own probe, so it notices when it can probe again. If no member has a result, a passing check becomes
 * `unknown`, but a critical check stays critical.
 *
 * Probes run in a child process of the member. That process has its own limit of open files and its own threads for
 * name lookups, so hanging targets cannot use up those of the member.
 */

import { backoffMs } from '../../shared/base/backoff.ts';
import { Streak } from '../../shared/model/checks/thresholds.ts';
import type { ServedOptions } from '../../shared/model/service.ts';
import { type Check, type CheckResult, type CheckState, isProbed } from '../../shared/replicated/checks/checks.ts';
import type { Endpoint } from '../../shared/replicated/endpoints.ts';
import type { CheckReport, Instance } from '../../shared/replicated/machine.ts';
import type { Registration } from '../../shared/replicated/records.ts';
import { removalByCheck } from '../../state/registry/check-states.ts';
import { maxReportsPerCommand } from '../../state/registry/commands.ts';
import type { MemberContext } from '../context/member-context.ts';
import { maxTickCreditMs } from '../context/settings.ts';
import type { ReplicatedLog } from '../log/replicated-log.ts';
import { withOrigin } from './check-origin.ts';
import type { CheckPlace, Confirmations } from './confirmations.ts';
import type { Duty } from './duty.ts';
import { withFollowingTargets } from './following-targets.ts';
import { type CheckObservation, nobodyProbes, ProbeRunner } from './probe-runner.ts';
import { Probers, type WorkingMember } from './probers.ts';
import { McpFindingsWriter, type Update } from './tools-update.ts';

/** Probes that are due begin together in rounds, because waking the probe process for each would cost more than the probe. */
const roundMs = 500;

const maxProbesPerRound = 2_500;

/** The pause after a probe without a result, or after a report that was not committed. */
const retryMs = 1_000;

/** While probes have no result, the pause doubles up to this time, or up to the check's interval if that is shorter. */
const maxRetryMs = 10_000;

/** When this member takes a check over, it probes the check within this time, however long the interval is. */
const takeOverMs = 10_000;

/** A check keeps its result for at least this long without a new one. A member may just have failed, and another takes over. */
const minSilenceMs = 10_000;

/** This member reports that it cannot probe when it has failed for this long. One restart of the probe process takes less. */
const lastingFailureMs = 5_000;

/** If most of at least this many instances fail, the members have probably lost their network, and the instances still run. */
const manyInstances = 10;

/** After most instances have failed, removals pause for up to this long, because a network does not return everywhere at once. */
const maxHoldMs = 60_000;

export interface ClusterView {
  /** The members that are up to date. The list is empty unless this member is one of them. */
  readonly workingMembers: readonly WorkingMember[];
  readonly memberPorts: readonly Endpoint[];
}

/**
 * Schedules the probes of this member's share of the checks, and writes the results that differ from the state to the log.
 * An instance is removed only for a failure that a second member has just confirmed, so a cluster that cannot probe removes
 * nothing.
 */
export class CheckKeeper {
  readonly confirmations: Confirmations;
  readonly #context: MemberContext;
  readonly #log: Pick<ReplicatedLog, 'write'>;
  readonly #cluster: ClusterView;
  readonly #runner: ProbeRunner;
  readonly #mcpFindings: McpFindingsWriter;
  #probers: Probers;
  /** The probed checks of each instance that this member is in charge of, by lease id. */
  readonly #duties = new Map<number, readonly Duty[]>();
  /** The results that wait to be written. A newer result of the same check replaces the waiting one. */
  readonly #reports = new Map<Duty, CheckReport>();
  #isReporting = false;
  #probeProblem: string | null = null;
  /** The keeper's own clock. It stands still while this process is paused, so that a pause does not age the results. */
  #nowMs = 0;
  #nextRoundMs = 0;
  /** When most instances were last failing. It begins at 0, because an outage may have ended just before this process started. */
  #outageMs = 0;

  constructor(context: MemberContext, log: Pick<ReplicatedLog, 'write'>, cluster: ClusterView, update: Update) {
    this.#context = context;
    this.#log = log;
    this.#cluster = cluster;
    this.#mcpFindings = new McpFindingsWriter(update);
    this.#probers = this.#probersOf([]);
    this.#runner = new ProbeRunner(context, () => this.#probers);
    this.confirmations = this.#runner.confirmations;
  }

  /** Why this member has been unable to probe some of its checks for a while, or `null` if it can probe. */
  get probeProblem(): string | null {
    return this.#duties.size > 0 ? this.#probeProblem : null;
  }

  /**
   * Verifies the targets of a new registration, and returns the registration with its origin.
   * @throws RegistryError `validation_error` for a target that no probe may reach
   */
  vet(registration: Registration, options: ServedOptions): Promise<Registration> {
    this.#context.facilities.probes?.avoid(this.#cluster.memberPorts);
    return withOrigin(this.#context, registration, options);
  }

  /** Call this when an instance has got a new lease. If this member is in charge of it, its checks are probed at once. */
  registered({ leaseId, registration }: Instance): void {
    if (!registration.origin) return;
    // No rounds run while there are no checks, so the list of members can be out of date.
    if (this.#context.state.catalog.checked.probed.size === 1) this.#lookAtMembers();
    this.#nextRoundMs = this.#nowMs;
    // `#lookAtMembers` may have scheduled the instance with the delay of a takeover.
    this.#duties.delete(leaseId);
    this.#assign(leaseId, 0);
  }

  /** Call this when an instance has changed and kept its lease. A target that has moved is probed at once. */
  updated(leaseId: number): void {
    if (!this.#context.state.catalog.checked.probed.has(leaseId)) return;
    const before = this.#duties.get(leaseId);
    this.#assign(leaseId, 0);
    if (this.#duties.get(leaseId) !== before) this.#nextRoundMs = this.#nowMs;
  }

  /**
   * Completes an update with the targets that follow its interfaces.
   * @throws RegistryError `validation_error` for a target that no probe may reach
   */
  follow(before: Registration, after: Registration, options: ServedOptions): Promise<Registration> {
    this.#context.facilities.probes?.avoid(this.#cluster.memberPorts);
    return withFollowingTargets(this.#context, before, after, options);
  }

  /** Call this when a snapshot has replaced the state. The next round then shares out all instances again. */
  restored(): void {
    this.#probers = this.#probersOf([]);
  }

  tick(elapsedMs: number): void {
    this.#nowMs += Math.min(elapsedMs, maxTickCreditMs);
    this.confirmations.tick();
    const { probed, failing } = this.#context.state.catalog.checked;
    if (probed.size === 0 && this.#duties.size === 0) return;
    if (probed.size < manyInstances) this.#outageMs = Number.NEGATIVE_INFINITY;
    else if (failing > probed.size / 2) this.#outageMs = this.#nowMs;
    if (this.#nowMs >= this.#nextRoundMs) this.#beginRound();
    if (this.#reports.size > 0 && !this.#isReporting) void this.#report();
  }

  #beginRound(): void {
    this.#nextRoundMs = this.#nowMs + roundMs;
    this.#lookAtMembers();
    this.#probeProblem = null;
    const due: Duty[] = [];
    for (const duties of this.#duties.values()) {
      for (const duty of duties) {
        if (this.#nowMs >= duty.silentMs) this.#reportSilence(duty);
        if (this.#nowMs >= duty.dueMs) due.push(duty);
        this.#probeProblem ??= lastingFailureOf(duty);
      }
    }
    if (due.length > maxProbesPerRound) due.sort((one, other) => one.dueMs - other.dueMs);
    for (const duty of due.slice(0, maxProbesPerRound)) void this.#carryOut(duty);
  }

  #probersOf(working: readonly WorkingMember[]): Probers {
    return new Probers(this.#context.settings.nodeId, this.#context.settings.peerAddress, working);
  }

  #lookAtMembers(): void {
    this.#context.facilities.probes?.avoid(this.#cluster.memberPorts);
    const probers = this.#probersOf(this.#cluster.workingMembers);
    if (probers.key === this.#probers.key) return;
    this.#probers = probers;
    for (const leaseId of new Set([...this.#duties.keys(), ...this.#context.state.catalog.checked.probed])) {
      this.#assign(leaseId, takeOverMs);
    }
  }

  /**
   * Takes or drops the checks of one instance, depending on whether this member is in charge of it.
   * @param withinMs the first probes of an instance that is new to this member are spread over this time
   */
  #assign(leaseId: number, withinMs: number): void {
    const { origin, checks = [] } = this.#instanceOf(leaseId)?.registration ?? {};
    if (!origin || !this.#probers.isOwn(leaseId, origin)) {
      this.#duties.delete(leaseId);
      return;
    }
    const known = this.#duties.get(leaseId);
    if (known?.every(({ check, position }) => check.target === checks[position]?.target)) return;
    for (const duty of known ?? []) this.#reports.delete(duty);
    const duties = checks.flatMap((check, position): Duty | [] => {
      if (!isProbed(check)) return [];
      const dueMs = this.#nowMs + this.#upTo(Math.min(withinMs, check.interval * 1_000));
      const silentMs = dueMs + silenceOf(check);
      return {
        leaseId,
        position,
        check,
        origin,
        streak: new Streak(),
        dueMs,
        silentMs,
        isFirst: true,
        failures: 0,
        sharedProbes: 0,
        responseMs: 0,
      };
    });
    this.#duties.set(leaseId, duties);
  }

  async #carryOut(duty: Duty): Promise<void> {
    const revision = this.#stateOf(duty)?.revision;
    if (revision === undefined) {
      this.#duties.delete(duty.leaseId);
      return;
    }
    const intervalMs = duty.check.interval * 1_000;
    // The first pause is random, so that instances that register together are not probed together for ever.
    const nextMs = Math.max(duty.dueMs, this.#nowMs - roundMs) + (duty.isFirst ? this.#upTo(intervalMs) : intervalMs);
    duty.isFirst = false;
    duty.dueMs = Number.POSITIVE_INFINITY;
    const seen = await this.#runner.observe(duty, (output) => this.#failureChangesState(duty, output));
    this.#noteOwnProbe(duty, seen);
    if (seen.result.status === 'unknown') {
      this.#noteMissingResult(duty, seen.result.output);
      return;
    }
    duty.dueMs = nextMs;
    duty.missing = undefined;
    const stored = this.#stateOf(duty);
    const result = stored && duty.streak.add(duty.check, seen.result, stored);
    if (result) this.#found(duty, result, revision, seen.isConfirmed);
    else duty.silentMs = this.#nowMs + silenceOf(duty.check);
  }

  /** @param output the output of the failure. While it is not known yet, the stored output stands for it. */
  #failureChangesState(duty: Duty, output?: string): boolean {
    const stored = this.#stateOf(duty);
    if (!stored) return false;
    const result = duty.streak.preview(duty.check, { status: 'critical', output: output ?? stored.output }, stored);
    return result !== null && this.#reportOf(duty, result, true) !== null;
  }

  #noteOwnProbe(duty: Duty, { own, wasProbed }: CheckObservation): void {
    if (own?.mcp) void this.#mcpFindings.store(duty, this.#instanceOf(duty.leaseId), own.mcp, this.#nowMs);
    // A lookup that fails on every member, for example, is no failure of this member.
    const hasFailed = own?.status === 'unknown' && (own.isMemberFailure || wasProbed);
    const sinceMs = duty.ownFailure?.sinceMs ?? this.#nowMs;
    duty.ownFailure = hasFailed ? { sinceMs, latestMs: this.#nowMs, reason: own.output } : undefined;
  }

  #noteMissingResult(duty: Duty, output: string): void {
    const count = (duty.missing?.count ?? 0) + 1;
    duty.missing = { count, output };
    duty.dueMs = this.#nowMs + backoffMs(retryMs, Math.min(maxRetryMs, duty.check.interval * 1_000), count - 1);
    // A check that has no output yet shows the reason at once, if that leaves its status as it is.
    const stored = this.#stateOf(duty);
    const isUnexplained = stored?.output === '' && (stored.status === 'unknown' || stored.status === 'critical');
    // The report would end a presumption, which must last until the result is overdue.
    const isPresumed = this.#instanceOf(duty.leaseId)?.presumed !== undefined;
    if (isUnexplained && !isPresumed && output !== nobodyProbes) this.#reportSilence(duty);
  }

  /** Reports that the check has no result. A critical check stays critical, because an `unknown` instance can get traffic. */
  #reportSilence(duty: Duty): void {
    const stored = this.#stateOf(duty);
    const status = stored?.status === 'critical' ? 'critical' : 'unknown';
    this.#found(duty, { status, output: duty.missing?.output ?? nobodyProbes }, stored?.revision, false);
  }

  /**
   * Queues a result for the log, unless it changes nothing.
   * @param revision the revision that the check had when the probe began
   */
  #found(duty: Duty, result: CheckResult, revision: number | undefined, mayRemove: boolean): void {
    duty.silentMs = this.#nowMs + silenceOf(duty.check);
    this.#reports.delete(duty);
    const report = this.#reportOf(duty, result, mayRemove);
    if (!report || !this.#duties.get(duty.leaseId)?.includes(duty)) return;
    // If the check has changed since the probe began, the result may be older than that change.
    if (report.revision === revision) this.#reports.set(duty, report);
    else this.#retry(duty);
  }

  /** Returns `null` if the result changes nothing. */
  #reportOf({ leaseId, position }: CheckPlace, result: CheckResult, mayRemove: boolean): CheckReport | null {
    const instance = this.#instanceOf(leaseId);
    const state = instance?.checks?.[position];
    if (!instance || !state) return null;
    const isDue = removalByCheck(instance, position) <= this.#context.state.position.leaseMs;
    const isHeld = this.#nowMs < this.#outageMs + Math.min(maxHoldMs, instance.registration.ttl.remove_after * 1_000);
    const removes = mayRemove && !this.#mayBeCutOff() && isDue && !isHeld;
    if (!removes && state.status === result.status && state.output === result.output) return null;
    return { leaseId, position, revision: state.revision, ...result, removes };
  }

  /** Nobody registers a probed instance again, so it must outlast a mass silence, in which the members may reach no host. */
  #mayBeCutOff(): boolean {
    const { massSilence, position } = this.#context.state;
    return massSilence !== null && position.leaseMs < massSilence.untilLeaseMs + maxHoldMs;
  }

  async #report(): Promise<void> {
    const taken = new Map<Duty, CheckReport>();
    for (const [duty, report] of this.#reports) {
      this.#reports.delete(duty);
      if (taken.set(duty, report).size === maxReportsPerCommand) break;
    }
    this.#isReporting = true;
    try {
      const command = { type: 'report-checks', reports: [...taken.values()] } as const;
      await this.#log.write(command, this.#context.settings.requestTimeoutMs);
    } catch {
      // The results are old by now, so the keeper probes again instead of repeating the write.
      for (const duty of taken.keys()) this.#retry(duty);
    } finally {
      this.#isReporting = false;
    }
  }

  #retry(duty: Duty): void {
    if (Number.isFinite(duty.dueMs)) duty.dueMs = Math.min(duty.dueMs, this.#nowMs + retryMs);
  }

  #instanceOf(leaseId: number): Instance | undefined {
    return this.#context.state.catalog.byLease(leaseId);
  }

  #stateOf({ leaseId, position }: CheckPlace): CheckState | undefined {
    return this.#instanceOf(leaseId)?.checks?.[position];
  }

  /** Returns a random time from 0 to the limit. */
  #upTo(limitMs: number): number {
    return this.#context.facilities.random.integer(Math.ceil(limitMs) + 1);
  }
}

/** Returns how long a check keeps its result without a new one. Probes of one check never overlap, so a long timeout spaces them. */
function silenceOf({ interval, timeout }: Check): number {
  return Math.max(minSilenceMs, (3 * Math.max(interval, timeout) + timeout) * 1_000);
}

function lastingFailureOf({ ownFailure }: Duty): string | null {
  return ownFailure && ownFailure.latestMs - ownFailure.sinceMs >= lastingFailureMs ? ownFailure.reason : null;
}
