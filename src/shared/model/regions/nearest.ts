/** Chooses the nearest region that has a usable instance of a service. Members and clients use the same rule. */

import { type Condition, conditionOf, conditionOfRecord } from '../../replicated/conditions.ts';
import { maxDistance } from '../../replicated/datacenters.ts';
import type { InstanceHeader } from '../../replicated/instance-header.ts';
import type { InstanceRecord, Registration } from '../../replicated/records.ts';
import { choiceOf, never } from '../traffic.ts';

/** Both fields are absent for a local instance. */
export type RegionDistance = Pick<Registration, 'datacenter' | 'distance'>;

/**
 * Returns how much an instance is preferred; a lower number wins. The order is: local `up`, local `unknown`, remote
 * `up`, remote `unknown`, local draining, remote draining. Within each remote step, the lower distance wins. Local
 * `unknown` comes before remote `up`, because a restart of the registry must not send all traffic abroad.
 * @returns `never` for an instance that is no reason to choose its region
 */
export function preferenceOf(condition: Condition, { datacenter, distance = 0 }: RegionDistance): number {
  if (choiceOf(condition, 'dns') === never) return never;
  return stepOf(condition, datacenter !== undefined) * (maxDistance + 1) + distance;
}

function stepOf({ health, drain }: Condition, isRemote: boolean): number {
  if (drain !== null) return 4;
  return (isRemote ? 2 : 0) + (health === 'unknown' ? 1 : 0);
}

/** Whether this local instance makes its own region the nearest one, whatever the other regions have. */
export function isPreferredToAllCopies(local: InstanceHeader): boolean {
  return preferenceOf(conditionOf(local), {}) < preferenceOf({ health: 'up', drain: null }, { datacenter: '' });
}

/** Returns the instances of the nearest region, in their given order. They must belong to one service. */
export function nearestInstances<Each extends InstanceHeader>(instances: readonly Each[]): readonly Each[] {
  return inNearest(instances, conditionOf, ({ registration }) => registration);
}

/** Works like `nearestInstances` for records. */
export function nearestRecords(records: readonly InstanceRecord[]): readonly InstanceRecord[] {
  return inNearest(records, conditionOfRecord, (record) => record);
}

/** Regions with the same distance are ordered by name. If no region has a usable instance, the local region is chosen. */
function inNearest<T>(
  all: readonly T[],
  condition: (item: T) => Condition,
  placeOf: (item: T) => RegionDistance,
): readonly T[] {
  if (all.every((item) => placeOf(item).datacenter === undefined)) return all;
  let [best, chosen] = [never, ''];
  for (const item of all) {
    const place = placeOf(item);
    const [preference, name] = [preferenceOf(condition(item), place), place.datacenter ?? ''];
    if (preference < best || (preference === best && name < chosen)) [best, chosen] = [preference, name];
  }
  return all.filter((item) => (placeOf(item).datacenter ?? '') === chosen);
}
