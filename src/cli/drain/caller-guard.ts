/** Holds a restart back for what callers report. Their alarms are in no log entry, so the guard of the registry ignores them. */

import { formatList } from '../../shared/base/text/formats.ts';
import { currentMs, reportEveryMs } from '../../shared/model/causes/call-reports.ts';
import { countOf, type Shortfall } from '../../shared/replicated/drains/guard.ts';
import { instanceLabel } from '../../shared/replicated/nodes/instance-names.ts';
import type { InstanceRecord } from '../../shared/replicated/records.ts';
import { Ages } from './ages.ts';
import { HeldBack, TooEarly } from './held-back.ts';
import type { ServiceReport } from './service-report.ts';
import type { Sighting, TargetContext, TargetReading } from './target.ts';

/** An alarm needs two successive reports, which arrive within this time after an instance has got traffic. */
const firstAlarmMs = currentMs;

/** A member that has started has its alarms again after this time, which allows for one lost report. */
const relearnMs = firstAlarmMs + reportEveryMs;

/**
 * The watch of a service reports neither the end of an alarm, nor the opening of a port, nor the drain of a node. So a waiting
 * run asks again after this many seconds.
 */
export const lookSeconds = 5;

/** Counts the instances that would remain, as if those in `ignored` were not listed. */
export function countWithout(
  { record, instances, ids }: Sighting,
  ignored: readonly string[],
  requested: number | undefined,
): Shortfall {
  const all = [record, ...instances.filter(({ id }) => id !== record.id)];
  const { min_up } = countOf(record, all, ids, requested);
  const rest = all.filter(({ id }) => !ignored.includes(id));
  return countOf(record, rest, ids, min_up);
}

export const hasRoom = ({ counting_total, min_up }: Shortfall): boolean => counting_total >= min_up;

function namesOf(instances: readonly InstanceRecord[]): string {
  return formatList(instances.map(instanceLabel), { most: 1 }) || 'other instances';
}

/** Returns a sentence on the other instances with an alarm, or an empty text without any. */
export function alarmText({ instances, ids }: TargetReading, { failing, unnamedFailing }: ServiceReport): string {
  const others = instances.filter(({ id }) => failing.includes(id) && !ids.includes(id));
  return others.length + unnamedFailing > 0 ? `Callers report that calls to ${namesOf(others)} fail.` : '';
}

export class CallerGuard {
  readonly #ages: Ages;
  #hasSeenAlarm = false;

  constructor(context: TargetContext) {
    this.#ages = new Ages(context);
  }

  /** Counts the instances that would remain, without those that fail their callers. */
  count(seen: TargetReading, report: ServiceReport, alsoIgnored: readonly string[] = []): Shortfall {
    const count = countWithout(seen, [...report.failing, ...alsoIgnored], seen.minUp);
    const counting_total = Math.max(0, count.counting_total - report.unnamedFailing);
    return { ...count, counting: count.counting.slice(0, counting_total), counting_total, retry_in: lookSeconds };
  }

  /**
   * @param isRepair whether the run was started because its own instance fails its callers
   * @throws HeldBack if the run must not stop an instance that is in use
   */
  async guard(seen: TargetReading, report: ServiceReport, isRepair: boolean): Promise<void> {
    this.#hasSeenAlarm ||= report.failing.length > 0;
    if (!report.hasDependents && !this.#hasSeenAlarm) return;
    const allReturns = await report.returns();
    const returns = new Map(allReturns.map((change) => [change.record.id, change]));
    // A rollback must reach each instance that a bad release has reached.
    if (isRepair && returns.has(seen.record.id)) return;
    const restarted = seen.instances.filter(({ id }) => returns.has(id) && !seen.ids.includes(id));
    // Failures that are older than a restart are not its doing. They can still come from an earlier restart with the
    // same bad release, so an instance without an alarm of its own waits unless they are older than all restarts.
    const isOlder = (id: string) => report.hasFailedSince(id, (isRepair ? returns.get(id) : allReturns[0])?.at ?? '');
    const failing = restarted.filter(({ id }) => report.failing.includes(id) && !isOlder(id));
    const count = this.count(seen, report);
    if (failing.length > 0)
      throw new HeldBack(count, `Callers report that calls to ${namesOf(failing)} fail after a restart.`);
    if (!isRepair && !hasRoom(count)) throw new HeldBack(count, alarmText(seen, report));

    const leftMsOf = ({ id }: InstanceRecord): number => {
      const change = returns.get(id);
      return change ? firstAlarmMs - this.#ages.msSince(change.at) : 0;
    };
    const untried = restarted.filter((each) => !each.draining && leftMsOf(each) > 0);
    const ids = untried.map(({ id }) => id);
    const mayLackAlarms = !isRepair && (this.#hasSeenAlarm || restarted.length > 0);
    const relearnsMs = mayLackAlarms ? relearnMs - (await report.memberUptimeMs()) : 0;
    const later = { ...count, retry_in: Math.ceil(Math.max(relearnsMs, ...untried.map(leftMsOf)) / 1_000) };
    if (relearnsMs > 0)
      throw new TooEarly(later, 'A member has just started, and does not know yet whether calls fail.');
    if (untried.length === 0 || hasRoom(this.count(seen, report, ids))) return;
    throw new TooEarly(
      later,
      `Callers have ${firstAlarmMs / 1_000} s to report whether calls to ${namesOf(untried)} fail after a restart.`,
    );
  }
}
