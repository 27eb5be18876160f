/**
 * The members take the ids of a service at one address for one process, unless something tells them apart, such as checks of
 * different targets behind a proxy on the host. Only the agent knows that, so it tells the members whether its ids differ.
 */

import { isLoopback } from '../../shared/base/loopback.ts';
import type { HostedInstance } from '../../shared/model/nodes/hosted.ts';
import { hashOf } from '../../shared/replicated/consul/node-instance-key.ts';
import { describeTarget } from '../../shared/replicated/drains/processes.ts';
import { endpointOf } from '../../shared/replicated/endpoints.ts';
import { replacingTargets, sameTargets } from '../../shared/replicated/nodes/hosted-checks.ts';
import type { OwnedCheck, OwnedService } from './definitions.ts';
import { placeOf } from './earlier-ids.ts';
import type { Inventory } from './inventory.ts';
import { comesFrom } from './origins.ts';
import { hostOf, type ServiceDefaults } from './service-defaults.ts';

/** What tells a service from the others at its address. */
interface Traits {
  /** The targets of its checks, or else an empty text. A service that is no earlier id, as one from a file, has its id here. */
  readonly text: string;
  /** Whether it is a program's service, and no check has another target than the registered address. */
  readonly isPlain: boolean;
}

/** Returns the field for an instance. The first id of a process needs none, so a further id causes no other write. */
export function describeTargets(
  inventory: Inventory,
  id: string,
  defaults: ServiceDefaults,
): Pick<HostedInstance, 'check_targets'> {
  const { nodeAddress } = defaults;
  const service = inventory.service(id);
  if (!service || service.port === 0) return {};
  const place = placeOf(service, defaults);
  const atPlace = inventory.record.services.filter(
    (each) =>
      each.port === service.port &&
      each.name.toLowerCase() === service.name.toLowerCase() &&
      placeOf(each, defaults) === place,
  );
  if (atPlace.length > 1) {
    const own = traitsOf(inventory, service, nodeAddress);
    if (atPlace.some((other) => areApart(own, traitsOf(inventory, other, nodeAddress))))
      return { check_targets: hashOf(own.text) };
  }
  // The members still list the id that this one replaces, when the agent no longer does.
  if (comesFrom('program', service) && defaults.hasOneIdPerAddress(service)) return { check_targets: replacingTargets };
  return atPlace[0] === service ? {} : { check_targets: sameTargets };
}

/** A program can add its check with a second request, so a service without checks resembles one whose own port is checked. */
function areApart(one: Traits, other: Traits): boolean {
  const mayLackItsCheck = one.isPlain && other.isPlain && (one.text === '' || other.text === '');
  return one.text !== other.text && !mayLackItsCheck;
}

function traitsOf({ record }: Inventory, service: OwnedService, nodeAddress: string): Traits {
  if (!comesFrom('program', service) || service.runsBesideNewerId) return { text: `id ${service.id}`, isPlain: false };
  const probed = record.checks.filter(({ serviceId, kind }) => serviceId === service.id && kind !== 'ttl');
  const targets = probed.map(({ args, options }) => JSON.stringify(args ?? describeTarget(options)));
  const isPlain = probed.every((check) => probesOwnPort(check, service, nodeAddress));
  return { text: [...new Set(targets)].sort().join(), isPlain };
}

function probesOwnPort({ options }: OwnedCheck, service: OwnedService, nodeAddress: string): boolean {
  const endpoint = endpointOf(options.target);
  return (
    endpoint?.port === service.port && (isLoopback(endpoint.host) || endpoint.host === hostOf(service, nodeAddress))
  );
}
