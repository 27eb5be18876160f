import { nodeOf } from '../consul/compat.ts';
import { endpointOf } from '../endpoints.ts';
import type { Registration } from '../records.ts';
import { nodeNameOf } from './nodes.ts';

/**
 * Identifies the machine of an instance, if its registration shows one. The address of a node comes before its name, so
 * that the instances of an agent have the same host as the instances that register themselves beside it.
 */
export function hostOf(registration: Registration): string | undefined {
  const { compat, interfaces } = registration;
  const addresses = compat?.consul.hosted
    ? [nodeOf(compat.consul).address]
    : Object.values(interfaces).map((address) => endpointOf(address)?.host);
  return addresses.find((host) => host && namesOneMachine(host)) ?? nodeNameOf(registration);
}

function namesOneMachine(host: string): boolean {
  return !['localhost', '127.0.0.1', '::1', '0.0.0.0', '::'].includes(host);
}
