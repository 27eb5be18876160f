import { maxLimit } from '../../shared/model/queries/query-parameters.ts';
import { allEnvironments } from '../../shared/replicated/environment-names.ts';
import type { InstanceRecord } from '../../shared/replicated/records.ts';
import type { StatusView } from './member-views.ts';

/** Reads the instances of all environments page by page. */
export async function forEachInstance(
  { member, options }: StatusView,
  visit: (record: InstanceRecord) => void,
): Promise<void> {
  for (let cursor: string | undefined; ;) {
    const { value } = await member.list({ include_environment: allEnvironments, limit: maxLimit, cursor }, options);
    for (const record of value.instances) visit(record);
    if (value.next === null) return;
    cursor = value.next;
  }
}
