/**
 * A program takes the name of its node from `agent/self`, which returns the name of a member. So in a read of a node,
 * the name of a member stands for the machine of the caller.
 */

import { isIP } from 'node:net';
import type { ShownNode } from '../../../shared/replicated/consul/compat.ts';
import type { CompatOptions } from '../api-options.ts';
import type { RestRequest } from '../http/route.ts';
import { operations } from '../operations.ts';
import { defaultAddressOf } from './default-address.ts';
import { askedDatacenter } from './regions.ts';
import { resolveAgent } from './requests.ts';

export interface OwnNode extends ShownNode {
  /** The agent whose services the node has. It is empty if ids are unique in the whole cluster. */
  readonly agent: string;
}

/** Returns `undefined` unless the name is that of a member. Behind a load balancer, that can be any member. */
export async function ownNodeOf(
  request: RestRequest,
  options: CompatOptions,
  name: string,
): Promise<OwnNode | undefined> {
  if (isIP(name) || askedDatacenter(request, options) !== undefined) return undefined;
  const isNamed = ({ id }: { readonly id: string }) => id.toLowerCase() === name.toLowerCase();
  const member = isNamed({ id: options.nodeId })
    ? { id: options.nodeId }
    : (await request.call.run(operations.status, undefined)).members.find(isNamed);
  if (!member) return undefined;
  const agent = resolveAgent(request, options);
  // The services that were registered from loopback have their member as their agent.
  const isLocal = agent === options.nodeId;
  const address = isLocal || agent === '' ? defaultAddressOf(request, options) : agent;
  return { name: member.id, address, agent: isLocal ? member.id : agent };
}
