/** A process can return from a restart with a new id. It is recognised by its address. */

import { addressOf } from '../../model/drains/addresses.ts';
import { environmentOf } from '../../model/drains/guard.ts';
import { nodeNameOf } from '../../model/nodes/nodes.ts';
import type { InstanceRecord } from '../../model/records.ts';

function othersAtAddressOf(own: InstanceRecord, instances: readonly InstanceRecord[]): InstanceRecord[] {
  const address = addressOf(own);
  return instances
    .filter((each) => each.id !== own.id && address !== undefined && addressOf(each) === address)
    .filter((each) => environmentOf(each) === environmentOf(own) && nodeNameOf(each) === nodeNameOf(own));
}

/** Whether another instance has run at the same address at the same time, as behind a load balancer. */
export function sharesAddress(own: InstanceRecord, instances: readonly InstanceRecord[]): boolean {
  return othersAtAddressOf(own, instances).some(
    (each) => each.registered_at <= own.last_heartbeat && own.registered_at <= each.last_heartbeat,
  );
}

/**
 * Returns the instance that has taken the place of another one, whose address must not be shared.
 * @param former the latest known record of the instance, which may still be listed
 */
export function successorOf(former: InstanceRecord, instances: readonly InstanceRecord[]): InstanceRecord | undefined {
  return othersAtAddressOf(former, instances)
    .filter((each) => each.lease_id > former.lease_id)
    .sort((one, other) => other.lease_id - one.lease_id)[0];
}
