/**
 * The registry lets the restart of an instance pass as a repair once the instance has been down for a minute. Only the run
 * knows whether it was started for that failure, and whether the process still answers, so the run holds itself back.
 */

import { isSilentAfter } from '../../shared/model/client-partition.ts';
import { findSuperseded } from '../../shared/replicated/drains/addresses.ts';
import { isGuarded } from '../../shared/replicated/drains/guard.ts';
import { shortFailureMs } from '../../shared/replicated/drains/runs.ts';
import { instanceLabel } from '../../shared/replicated/nodes/instance-names.ts';
import type { InstanceRecord } from '../../shared/replicated/records.ts';
import { alarmText, CallerGuard, countWithout, hasRoom, lookSeconds } from './caller-guard.ts';
import { CrashLoopGuard } from './crash-loop-guard.ts';
import { HeldBack, maxEvidenceMs, TooEarly } from './held-back.ts';
import { addressIf } from './ports.ts';
import { proofMsOf } from './recovery.ts';
import { ServiceReport } from './service-report.ts';
import { isAtSiteOf, isInCrashLoop, removalsOf } from './succession.ts';
import { suspectText, withoutClearedWorkers } from './suspects.ts';
import type { TargetContext, TargetReading } from './target.ts';

type State =
  | { readonly kind: 'undecided' }
  | { readonly kind: 'planned'; readonly wasInUse: boolean }
  | { readonly kind: 'repair'; readonly up?: { readonly leaseId: number; readonly sinceMs: number } };

function seemsToWork({ record, instances }: TargetReading): boolean {
  return instances.some((each) => each.id === record.id && isGuarded({ ...each, draining: undefined }));
}

/** Returns whether an instance has had the same registration and the same results of its checks since before a time. */
function hasRunSince({ registered_at, checks = [] }: InstanceRecord, at = ''): boolean {
  return [registered_at, ...checks.map(({ since }) => since)].every((each) => Date.parse(each) < Date.parse(at));
}

/** Whether the restart of one instance is planned work or a repair. Planned work never becomes a repair. */
export class Purpose {
  readonly #context: TargetContext;
  readonly #callers: CallerGuard;
  readonly #loops: CrashLoopGuard;
  #state: State = { kind: 'undecided' };
  /** The time of the first attempt to take the turn, and whether the instance had an alarm from callers then. */
  #began: { readonly at: string; readonly hadAlarm: boolean } | undefined;
  /** What the latest attempt has found. The drain hides this, because a drained instance has no alarm. */
  #found = { isInUse: false, repairsCalls: false };
  /** The read at which superseded instances began to hold the run back. A long wait must not rely on old heartbeats. */
  #doubt: { readonly instances: readonly InstanceRecord[]; readonly untilMs: number } | undefined;

  /** This field says whether the latest attempt has found the drain of an earlier run that has never touched the working process. */
  #isUntouched = false;

  constructor(context: TargetContext) {
    this.#context = context;
    this.#callers = new CallerGuard(context);
    this.#loops = new CrashLoopGuard(context);
  }

  /** Call this before each attempt to take the turn. The first call decides. */
  async note(seen: TargetReading): Promise<void> {
    const state = this.#state;
    if (state.kind === 'planned') return;
    const { record } = seen;
    const nowMs = this.#context.facilities.monotonicMs();
    const sinceMs = state.kind === 'repair' && state.up?.leaseId === record.lease_id ? state.up.sinceMs : nowMs;
    const isUp = seemsToWork(seen);
    // A failure wakes the run, so an instance that is down now has been up until now.
    const works =
      state.kind === 'undecided'
        ? isUp && !(await this.#onlySeemsToWork(record))
        : nowMs - sinceMs >= Math.max(shortFailureMs, proofMsOf(record));
    this.#state = works
      ? { kind: 'planned', wasInUse: !record.draining }
      : { kind: 'repair', ...(isUp && { up: { leaseId: record.lease_id, sinceMs } }) };
  }

  /** @throws HeldBack if the run must not ask for its turn, although the registry might give it */
  async guardTurn(seen: TargetReading): Promise<void> {
    const report = await this.#reportOn(seen);
    if (!report) return;
    const { record } = seen;
    const hasAlarm = report.failing.includes(record.id);
    this.#began ??= { at: new Date(this.#context.wallMs()).toISOString(), hadAlarm: hasAlarm };
    const hadFailures = this.#began.hadAlarm || report.hasFailedSince(record.id, this.#began.at);
    const repairsCalls = report.failsCalls(record.id) && hadFailures;
    this.#found = { isInUse: seemsToWork(seen) && !record.draining, repairsCalls };
    this.#isUntouched = seemsToWork(seen) && hasRunSince(record, report.restartingSince(record.id));
    await this.#guard(seen, report, this.#state.kind === 'planned');
    if (!record.draining && (!this.#found.isInUse || this.#found.repairsCalls)) await this.#guardRepair(seen, report);
  }

  /**
   * An instance that was out of use from the beginning keeps the turn that it has got, even if it fails once more.
   * @throws HeldBack if the command must not run after all
   */
  async guardCommand(seen: TargetReading): Promise<void> {
    const report = await this.#reportOn(seen);
    if (report) await this.#guard(seen, report, this.#state.kind === 'planned' && this.#state.wasInUse);
  }

  /**
   * Returns whether the alarms of callers leave no room for a drain that the run has taken over. To wait with that drain
   * would also block the repair of the failing instances, so the instance must return to use.
   */
  async mustReturn(read: () => Promise<TargetReading | undefined>): Promise<boolean> {
    const seen = this.#isUntouched ? await read() : undefined;
    const report = seen && seemsToWork(seen) && (await this.#reportOn(seen));
    return report ? report.failing.length > 0 && !hasRoom(this.#callers.count(seen, report)) : false;
  }

  /** Returns `undefined` if no minimum applies to the run. */
  async #reportOn(seen: TargetReading): Promise<ServiceReport | undefined> {
    if (this.#context.request.force || countWithout(seen, [], seen.minUp).min_up === 0) return undefined;
    return ServiceReport.about(seen.record, this.#context);
  }

  async #guard(seen: TargetReading, report: ServiceReport, isPlanned: boolean): Promise<void> {
    const listed = countWithout(seen, [], seen.minUp);
    const replaced = listed.not_counting.filter(({ why }) => why === 'replaced').length;
    if (this.#found.isInUse && !hasRoom(listed) && listed.counting_total + replaced >= listed.min_up)
      throw new TooEarly(listed, suspectText);
    if (this.#found.isInUse && !hasRoom(listed) && seen.explanation)
      throw new HeldBack({ ...listed, retry_in: lookSeconds }, seen.explanation);
    // In any other case without room, the registry refuses the drain itself.
    if (this.#found.isInUse && hasRoom(listed)) {
      await this.#loops.guard(seen, report);
      await this.#callers.guard(seen, report, this.#found.repairsCalls);
      if (!this.#found.repairsCalls) this.#guardSuperseded(seen, report);
    }
    const count = this.#callers.count(seen, report);
    if (seemsToWork(seen) || hasRoom(count)) return;
    const subject = `${alarmText(seen, report)} ${instanceLabel(seen.record)}`.trimStart();
    const address = await this.#answersInSilence(seen);
    if (address)
      throw new HeldBack(count, `${subject} is silent, but still answers at ${address}, so it may have callers.`);
    if (isPlanned)
      throw new HeldBack(
        count,
        `${subject} has failed while this restart was waiting, and may recover. To repair it instead, start the command again.`,
      );
  }

  /** A run can wait for heartbeats, so it also doubts the instances that the registry takes for peers. */
  #guardSuperseded(seen: TargetReading, report: ServiceReport): void {
    const { instances } = seen;
    const nowMs = this.#context.facilities.monotonicMs();
    if (this.#doubt && nowMs >= this.#doubt.untilMs) this.#doubt = undefined;
    const suspects = withoutClearedWorkers(findSuperseded(instances), instances, this.#doubt?.instances ?? instances);
    const ids = suspects.map(({ id }) => id);
    const count = this.#callers.count(seen, report, ids);
    if (hasRoom(count)) return;
    this.#doubt ??= { instances, untilMs: nowMs + maxEvidenceMs };
    throw new TooEarly(count, suspectText);
  }

  /** A job that repeats its line would otherwise bring a bad release to all instances that fail with a dependency. */
  async #guardRepair(seen: TargetReading, report: ServiceReport): Promise<void> {
    const count = this.#callers.count(seen, report);
    const other = hasRoom(count) ? undefined : await report.leftDrained();
    if (other === undefined) return;
    throw new HeldBack(
      count,
      `The restart of ${other} has not succeeded, so only that instance can be repaired without --force.`,
    );
  }

  /** The registry shows an instance as `up` for a while after its death, and between the crashes of a loop. */
  async #onlySeemsToWork(record: InstanceRecord): Promise<boolean> {
    const { client, refuses, wallMs, stopped } = this.#context;
    if (await addressIf(record, refuses)) return true;
    const isYoung = wallMs() - Date.parse(record.registered_at) < shortFailureMs;
    return isYoung && isInCrashLoop(record, await removalsOf(client, record.name, stopped));
  }

  async #answersInSilence({ record, removal, instances }: TargetReading): Promise<string | null> {
    const isSilent = removal ? isSilentAfter(removal) : isSilentAfter({ type: 'updated', record });
    // Behind a load balancer, a peer would give the answer.
    if (!isSilent || instances.some((each) => each.id !== record.id && isAtSiteOf(record, each) && isGuarded(each)))
      return null;
    return addressIf(record, this.#context.answers);
  }
}
