/** The calls of each caller have begun to fail at their own time. */

import type { Sliced } from '../../../shared/base/slices.ts';
import { currentMs } from '../../../shared/model/causes/call-reports.ts';
import { namedEnvironmentOf, type Verdict } from '../../../shared/model/verdict.ts';
import { CallPast, type CallRecords } from '../verdict/call-past.ts';
import type { CallFinding } from '../verdict/calls.ts';

/** Callers whose first reports arrived so close together that their failures can have begun at the same moment. */
export interface CallerGroup {
  readonly callers: readonly string[];
  readonly sinceMs: number;
}

/** Groups the callers that the alarm of a verdict names. The earliest group comes first. */
export function* groupingCallers(
  records: CallRecords,
  service: string,
  verdict: Verdict,
  findings: readonly CallFinding[],
): Sliced<CallerGroup[]> {
  const incoming = findings.filter(({ role }) => role === 'fails' || role === 'disputed');
  const own = incoming.filter((each) => each.environment === namedEnvironmentOf(verdict));
  const beginnings: { readonly name: string; readonly sinceMs: number }[] = [];
  for (const name of verdict.failing_calls?.callers ?? []) {
    const callReports = own.flatMap(({ callReport }) => (callReport.caller.name === name ? callReport : []));
    if (callReports.length === 0) continue;
    beginnings.push({ name, sinceMs: yield* new CallPast(records, service, callReports).findingBeginning() });
  }
  const groups: { readonly callers: string[]; readonly sinceMs: number }[] = [];
  for (const { name, sinceMs } of beginnings.sort((one, other) => one.sinceMs - other.sinceMs)) {
    const last = groups.at(-1);
    if (last && sinceMs - last.sinceMs < currentMs) last.callers.push(name);
    else groups.push({ callers: [name], sinceMs });
  }
  for (const { callers } of groups) callers.sort();
  return groups;
}
