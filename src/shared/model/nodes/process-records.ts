/** Lets a report that reads records count the ids of one process once, as the member's verdicts do. */

import { append } from '../../base/groups.ts';
import { isServing } from '../../replicated/conditions.ts';
import { findRepeatedProcesses } from '../../replicated/drains/processes.ts';
import { assumedEnvironment, type InstanceRecord } from '../../replicated/records.ts';

/** Maps each record that does not count to the record that stands for its process, which is a serving one if possible. */
export function findStandIns(records: readonly InstanceRecord[]): ReadonlyMap<InstanceRecord, InstanceRecord> {
  const bySubject = new Map<string, InstanceRecord[]>();
  for (const record of records)
    append(bySubject, `${record.name} ${record.metadata.environment ?? assumedEnvironment}`, record);
  const standIns = new Map<InstanceRecord, InstanceRecord>();
  for (const process of [...bySubject.values()].flatMap((each) => findRepeatedProcesses(each))) {
    const counted = process.find(isServing) ?? (process[0] as InstanceRecord);
    for (const record of process) if (record !== counted) standIns.set(record, counted);
  }
  return standIns;
}

export function oneOfEachProcess(records: readonly InstanceRecord[]): InstanceRecord[] {
  const standIns = findStandIns(records);
  return records.filter((record) => !standIns.has(record));
}
