import type { PastChange } from '../../../shared/model/history.ts';
import { isFurther } from '../../../shared/replicated/environment-names.ts';
import type { InstanceRecord } from '../../../shared/replicated/records.ts';
import type { Call } from '../call.ts';
import { operations } from '../operations.ts';

/** How many groups of changes one request reads from the history. */
const maxChanges = 200;

/** A change of only these parts of an instance changes no entry of the API. */
const unlistedParts: ReadonlySet<string> = new Set([
  'checks',
  'ttl',
  'weight',
  'maintenance',
  'warning',
  'permanent',
  'candidate',
  'confirms_handover',
  'leader',
]);

/** Returns the time at which the entry of an instance last changed, or a later time. */
export type UpdatedAt = (instance: Pick<InstanceRecord, 'name' | 'registered_at' | 'metadata'>) => string;

/**
 * A record has no time of its last change, so this time comes from the history. A change of any MCP instance of the service
 * counts, because it can decide which URL is listed and which version is the latest. If the history that was read does not
 * reach back to the registration, its beginning is used. A mirror then gets an entry once too often, but misses none.
 */
export async function readChangeTimes(call: Call, services?: string[]): Promise<UpdatedAt> {
  const query = { interface: 'MCP', services, grouped: true, limit: maxChanges };
  const { changes, searched_back_to } = (await call.run(operations.history, query)).value;
  const oldestFirst = changes.filter(changesEntries).reverse();
  const latest = new Map(oldestFirst.map(({ record, at }) => [keyOf(record), at]));
  return (instance) => {
    const changedAt = latest.get(keyOf(instance)) ?? searched_back_to;
    return Date.parse(changedAt) > Date.parse(instance.registered_at) ? changedAt : instance.registered_at;
  };
}

/** The history also has the further environments. Their changes must not count for the entries of other environments. */
function keyOf({ name, metadata: { environment } }: Pick<InstanceRecord, 'name' | 'metadata'>): string {
  return isFurther(environment) ? `${name} ${environment}` : name;
}

function changesEntries({ type, record }: PastChange): boolean {
  return type !== 'updated' || !record.changed?.every((part) => unlistedParts.has(part));
}
