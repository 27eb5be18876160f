/**
 * The members take the ids of a service at one address for one process, unless their checks have different targets, as behind
 * a proxy on the host. Only the agent knows those targets, so it tells the members when they differ.
 */

import { hashOf } from '../../shared/model/consul/native-names.ts';
import type { HostedInstance } from '../../shared/model/nodes/hosted.ts';
import type { OwnedService } from './definitions.ts';
import { placeOf } from './earlier-ids.ts';
import type { Inventory } from './inventory.ts';

/** Returns the field for an instance. It is absent unless another id at the same address has other targets. */
export function describeTargets(
  inventory: Inventory,
  id: string,
  nodeAddress: string,
): Pick<HostedInstance, 'check_targets'> {
  const service = inventory.service(id);
  if (!service || service.port === 0) return {};
  const neighbours = inventory.record.services.filter(
    (each) => each.port === service.port && each !== service && each.name.toLowerCase() === service.name.toLowerCase(),
  );
  const own = neighbours.length > 0 ? targetsOf(inventory, service) : '';
  // A program can add its check with a second request, so a service without checks shows no difference.
  const differs = (other: OwnedService) =>
    placeOf(other, nodeAddress) === placeOf(service, nodeAddress) && ![own, ''].includes(targetsOf(inventory, other));
  return own !== '' && neighbours.some(differs) ? { check_targets: hashOf(own) } : {};
}

function targetsOf({ record }: Inventory, { id }: OwnedService): string {
  const probed = record.checks.filter(({ serviceId, kind }) => serviceId === id && kind !== 'ttl');
  return [...new Set(probed.map(({ args, options }) => JSON.stringify(args ?? options.target)))].sort().join();
}
