import type { HistoryPage, PastChange } from '../../../shared/model/history.ts';
import { isServing } from '../../../shared/replicated/conditions.ts';
import { findRepeatedProcesses, findStandIns } from '../../../shared/replicated/drains/processes.ts';
import type { InstanceRecord } from '../../../shared/replicated/records.ts';
import type { ServingStep } from '../../parts/marked-steps.ts';

/**
 * Replays the changes of a service, and returns how many of its instances served, oldest first. The steps begin no
 * earlier than the page of the history, so a time that the page does not cover is not drawn.
 * @param history the latest changes of the service, not grouped
 */
export function servingSteps(
  instances: readonly InstanceRecord[],
  { changes, searched_back_to }: Pick<HistoryPage, 'changes' | 'searched_back_to'>,
): readonly ServingStep[] {
  const countProcesses = counterFor(instances, changes);
  const serving = new Set(instances.filter(isServing).map(({ id }) => id));
  const note = (id: string, serves: boolean): unknown => (serves ? serving.add(id) : serving.delete(id));
  for (const change of changes) note(change.record.id, servedBefore(change));
  // The time before the first instance is no outage, so the steps of a new service begin when it first serves.
  const existed = serving.size > 0 || changes.at(-1)?.type !== 'registered';
  const steps = existed ? [{ atMs: Date.parse(searched_back_to), serving: countProcesses(serving) }] : [];
  for (const { at, record } of changes.toReversed()) {
    note(record.id, record.status !== 'down' && isServing({ ...record, status: record.status }));
    const [last, count] = [steps.at(-1), countProcesses(serving)];
    if (count !== (last?.serving ?? 0)) steps.push({ atMs: Math.max(Date.parse(at), last?.atMs ?? 0), serving: count });
  }
  return steps;
}

/** Returns a function that counts the processes behind some ids, which may have left in the meantime. */
function counterFor(
  instances: readonly InstanceRecord[],
  changes: readonly PastChange[],
): (ids: ReadonlySet<string>) => number {
  const past = changes.toReversed().map(({ record }) => record as InstanceRecord);
  const latest = new Map([...past, ...instances].map((record) => [record.id, record]));
  const processes = findRepeatedProcesses([...latest.values()]);
  const standIns = new Map([...findStandIns(processes)].map(([own, other]) => [own.id, other.id]));
  return (ids) => (standIns.size > 0 ? new Set([...ids].map((id) => standIns.get(id) ?? id)).size : ids.size);
}

function servedBefore({ record, before }: PastChange): boolean {
  if (!before) return false;
  // `before` omits a changed field that had no value, such as `draining`.
  const unchanged = Object.entries(record).filter(([field]) => !record.changed?.includes(field));
  return isServing({ ...Object.fromEntries(unchanged), ...before } as InstanceRecord);
}
