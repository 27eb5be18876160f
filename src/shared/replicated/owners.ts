/** Who defines an instance, and so may change its registration. An operator can drain the instances of every owner. */

import { RegistryError } from './errors.ts';
import { membersService } from './members-service.ts';
import { standsForNodes } from './nodes/nodes.ts';
import type { Registration } from './records.ts';

/**
 * - `client`: a program or an operator has registered the instance through one of the APIs.
 * - `source`: the instance is a copy from another system or region.
 * - `member`: a member of the cluster has registered itself.
 * - `node`: a host agent has registered the instance that stands for its machine.
 * - `agent`: a host agent has registered a service of its machine.
 */
export type Owner = 'client' | 'source' | 'member' | 'node' | 'agent';

type Owned = Pick<Registration, 'name' | 'source' | 'compat'>;

/** The metadata does not count, because any client can name a node there. */
export function ownerOf({ name, source, compat }: Owned): Owner {
  if (source !== undefined) return 'source';
  if (compat?.consul?.hosted) return standsForNodes(name) ? 'node' : 'agent';
  return name === membersService ? 'member' : 'client';
}

/** Whether a host agent has registered the instance, either as its node or as one of its services. */
export function isHosted(registration: Owned): boolean {
  const owner = ownerOf(registration);
  return owner === 'node' || owner === 'agent';
}

/**
 * Refuses a change that bypasses the host agent of an instance. The agent would not learn of the change, so its
 * definition and the registry would disagree.
 * @throws RegistryError `validation_error`
 */
export function refuseHosted(registration: Owned | undefined): void {
  if (!registration?.compat || !isHosted(registration)) return;
  const { id, agent } = registration.compat.consul;
  const message =
    ownerOf(registration) === 'node'
      ? `This instance stands for the node ${agent}. Change the configuration of its host agent.`
      : `The service ${JSON.stringify(id)} belongs to the host agent of ${agent}. Send the request to that agent, or change the agent's files and run "consul reload".`;
  throw new RegistryError('validation_error', message);
}

/**
 * Refuses an update of the instance that stands for an external node. Each service of the node has a copy of the node's
 * address and meta, which only `catalog/register` keeps current.
 * @throws RegistryError `validation_error`
 */
export function refuseExternalNode({ name, compat }: Owned): void {
  if (!compat?.consul.external || !standsForNodes(name)) return;
  const message = `This instance stands for the external node ${compat.consul.agent}. Change it with PUT /v1/catalog/register.`;
  throw new RegistryError('validation_error', message);
}
