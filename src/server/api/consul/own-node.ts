/**
 * A program takes the name of its node from `agent/self`, which returns the name of a member. So in a read of a node,
 * the name of a member stands for the machine of the caller.
 */

import { isIP } from 'node:net';
import { scopeOfNode } from '../../../shared/consul/node-view.ts';
import type { IndexedScope } from '../../../shared/model/consul/compat-service.ts';
import { lookupOfAddress } from '../../../shared/model/consul/instance-indexes.ts';
import { consulKey, type ShownNode } from '../../../shared/replicated/consul/compat.ts';
import type { CompatOptions } from '../api-options.ts';
import type { RestRequest } from '../http/route.ts';
import { defaultAddressOf } from './default-address.ts';
import { askedDatacenter } from './regions.ts';
import { resolveAgent } from './requests.ts';

export interface OwnNode extends ShownNode {
  /** The agent whose services the node has. It is empty if ids are unique in the whole cluster. */
  readonly agent: string;
}

/** Returns `undefined` unless the name is that of a member. Behind a load balancer, that can be any member. */
export function ownNodeOf(request: RestRequest, options: CompatOptions, name: string): OwnNode | undefined {
  if (isIP(name) || askedDatacenter(request, options) !== undefined) return undefined;
  const member = [options.nodeId, ...options.service.memberIds()].find((id) => id.toLowerCase() === name.toLowerCase());
  if (member === undefined) return undefined;
  const agent = resolveAgent(request, options);
  // The services that were registered from loopback have their member as their agent.
  const isLocal = agent === options.nodeId;
  const address = isLocal || agent === '' ? defaultAddressOf(request, options) : agent;
  return { name: member, address, agent: isLocal ? member : agent };
}

/** Returns the scope with the instances that a read of a node can show. @param own the result of `ownNodeOf` */
export function scopeOfShownNode(name: string, own: OwnNode | undefined): IndexedScope {
  const scope = scopeOfNode(name);
  if (!own) return scope;
  if (own.agent !== '') return { ...scope, key: consulKey(own.agent) };
  return { ...scope, lookups: [...(scope.lookups ?? []), lookupOfAddress(own.address)] };
}
