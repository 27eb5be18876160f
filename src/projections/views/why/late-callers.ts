/**
 * Calls fail only when somebody makes them, so their first report can come long after a dependency has failed. But callers
 * report nothing while their calls work, so the service may also have worked without that dependency.
 */

import { type Sliced, slice } from '../../../shared/base/slices.ts';
import type { StoredCallReport } from '../../../shared/model/causes/call-reports.ts';
import type { InstanceHeader } from '../../../shared/replicated/instance-header.ts';
import { eventHeaderOf } from '../../../state/registry/catalog/packed-events.ts';
import type { CallRecords } from '../verdict/call-past.ts';
import { callersOf } from '../verdict/call-texts.ts';
import { type Suspect, suspectOfDependency } from './contrast.ts';
import type { FailedDependency } from './dependencies.ts';
import { latestMsOf } from './losses.ts';
import { shortlyMs } from './timeline.ts';

/**
 * Judges dependencies that failed long before the first report. They are likely only if no caller ran in between.
 * @param sinceMs when the first report arrived
 */
export function* judgingLateCallers(
  records: CallRecords,
  callReports: readonly StoredCallReport[],
  sinceMs: number,
  chain: readonly FailedDependency[],
): Sliced<Suspect[]> {
  const [first, root] = [chain[0], chain.at(-1)];
  if (!first || !root) return [];
  const failedMs = first.link ? first.link.sinceMs : latestMsOf(first.outage.loss);
  const suspect = suspectOfDependency(root);
  const isKnown = (first.link ?? first.outage.loss.event) !== undefined && records.history.startMs <= failedMs;
  for (const caller of callersOf(callReports))
    if (!isKnown || (yield* findingEarlierRun(records, caller, failedMs, sinceMs - shortlyMs)))
      return [{ ...suspect, against: `it began over ${shortlyMs / 60_000} minutes before the first report` }];
  return [suspect];
}

/** Returns whether a caller may have run between two times. Nothing is known about a caller that is not listed. */
function* findingEarlierRun(
  { catalog, history }: CallRecords,
  caller: string,
  fromMs: number,
  untilMs: number,
): Sliced<boolean> {
  const listed = catalog.service(caller);
  const isEarly = (instance: InstanceHeader | null): boolean => !!instance && instance.registeredAtMs < untilMs;
  for (const instance of listed?.headers() ?? []) {
    if (slice.isOver()) yield;
    if (isEarly(instance)) return true;
  }
  for (const event of history.ofService(caller)) {
    if (slice.isOver()) yield;
    const { atMs, instance, previous } = eventHeaderOf(event);
    if (atMs < fromMs) break;
    if (isEarly(instance) || isEarly(previous)) return true;
  }
  return !listed;
}
