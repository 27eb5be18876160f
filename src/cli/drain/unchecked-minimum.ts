import { isNotChecked } from '../../shared/model/checks/not-checked.ts';
import { isGuarded } from '../../shared/replicated/drains/guard.ts';
import type { InstanceRecord } from '../../shared/replicated/records.ts';
import { countWithout, hasRoom } from './caller-guard.ts';
import type { TargetContext } from './target.ts';

/**
 * Returns a warning if the restart of an instance keeps the minimum only by counting instances that nothing checks. Those
 * stay up after their processes have ended, so the restart may stop the last process.
 */
export function describeUncheckedMinimum(
  record: InstanceRecord,
  instances: readonly InstanceRecord[],
  { force, min_up }: TargetContext['request'],
): readonly string[] {
  const unchecked = instances.filter((each) => each.id !== record.id && isNotChecked(each)).map(({ id }) => id);
  if (force || unchecked.length === 0 || !isGuarded(record)) return [];
  if (hasRoom(countWithout({ record, instances, ids: [record.id] }, unchecked, min_up))) return [];
  return [
    `the minimum of ${record.name} rests on instances that are not checked, which count even if their processes have ended. Give them a check, for example with service_defaults at the host agent`,
  ];
}
