import { maxLimit } from '../../shared/model/queries/query-parameters.ts';
import { allEnvironments } from '../../shared/replicated/environment-names.ts';
import type { InstanceRecord } from '../../shared/replicated/records.ts';
import type { StatusView } from './member-views.ts';

/**
 * Reads the instances of all environments page by page.
 * @param datacenter the regions to read, if not only the local one
 */
export async function forEachInstance(
  { member, options }: StatusView,
  visit: (record: InstanceRecord) => void,
  datacenter?: string,
): Promise<void> {
  for (let cursor: string | undefined; ;) {
    const query = { include_environment: allEnvironments, datacenter, limit: maxLimit, cursor };
    const { value } = await member.list(query, options);
    for (const record of value.instances) visit(record);
    if (value.next === null) return;
    cursor = value.next;
  }
}
