import { memoize } from '../../shared/base/memoize.ts';
import { type Sliced, slice } from '../../shared/base/slices.ts';
import { reachAmong } from '../../shared/model/selector/traffic.ts';
import { callerOf } from '../../shared/model/visibility.ts';
import type { Instance } from '../../shared/replicated/machine.ts';
import type { Visibility } from '../../shared/replicated/queries/visible-filter.ts';
import type { InstanceRecord } from '../../shared/replicated/records.ts';
import { newRecord, toRecord } from '../../state/registry/catalog/views.ts';
import type { MemberContext } from '../context/member-context.ts';
import { claimsOn } from './claims.ts';
import { type AddReachFields, reachFieldsFor, sharingOf } from './reach-fields.ts';

/**
 * A long list would flush the cache of `toRecord` before a client repeats the list. So its records stay as long as their
 * instances, which the class `ObjectCache` keeps only while they are read repeatedly.
 */
export const toPagedRecord = memoize(new WeakMap<Instance, InstanceRecord>(), newRecord);

/**
 * Makes the records of a lookup or a list, with the fields from which its caller can tell which of them it reaches.
 * @param datacenter the regions in which the instances were found
 */
export function* makingRecords(
  context: MemberContext,
  instances: readonly Instance[],
  visibility: Visibility | undefined,
  datacenter?: string,
  recordOf = toRecord,
): Sliced<InstanceRecord[]> {
  const records: InstanceRecord[] = [];
  let service: string | undefined;
  let addFields: AddReachFields | undefined;
  for (const instance of instances) {
    if (slice.isOver()) yield;
    const record = recordOf(instance);
    if (!addFields || record.name !== service) {
      service = record.name;
      addFields = reachFieldsFor(context, claimsOn(context, service, visibility, datacenter), visibility);
    }
    records.push(addFields(record));
  }
  return records;
}

/** Returns those of a service's local instances that a caller reaches. The claims stand for the instances that a filter has hidden. */
export function reachedInstances(
  context: MemberContext,
  name: string,
  instances: readonly Instance[],
  visibility: Visibility | undefined,
): readonly Instance[] {
  const traffic = { claims: claimsOn(context, name, visibility), sharing: sharingOf(context) };
  return instances.filter(reachAmong(instances, callerOf(visibility), traffic).has);
}
