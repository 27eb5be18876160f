/** Builds the response of `agent/members`, which lists the members of the cluster as servers and the nodes as clients. */

import { longStep, slice } from '../../../shared/base/slices.ts';
import { consulVersion, gossipProtocols } from '../../../shared/consul/agent-api.ts';
import type { ListingView } from '../../../shared/model/consul/compat-service.ts';
import { nodeOf } from '../../../shared/replicated/consul/compat.ts';
import { endpointOf } from '../../../shared/replicated/endpoints.ts';
import { agentService } from '../../../shared/replicated/nodes/nodes.ts';
import type { CompatOptions } from '../api-options.ts';
import type { RestRequest } from '../http/route.ts';
import { operations } from '../operations.ts';
import { flagOf } from './requests.ts';

/** The numbers with which Consul's gossip protocol reports the status of a machine. */
const [alive, failed] = [1, 4];

interface Machine {
  readonly Name: string;
  readonly Addr: string;
  readonly Port: number;
  readonly isAlive: boolean;
}

function toJson({ isAlive, ...machine }: Machine, role: 'consul' | 'node', dc: string): string {
  const Tags = { build: `${consulVersion}:`, dc, role, segment: '', vsn: '2', vsn_max: '3', vsn_min: '2' };
  return JSON.stringify({ ...machine, Tags, Status: isAlive ? alive : failed, ...gossipProtocols });
}

function nodesView(datacenter: string): ListingView<string> {
  return {
    key: `members ${datacenter}`,
    *make(instances) {
      const texts: string[] = [];
      for (const { registration, checks } of instances) {
        if (slice.isOver(longStep)) yield;
        if (!registration.compat?.consul.hosted) continue;
        const { name, address } = nodeOf(registration.compat.consul);
        const isAlive = checks?.[0]?.status !== 'critical';
        // A node has no gossip port. Unlike in Consul, a node that has left is not listed.
        texts.push(toJson({ Name: name, Addr: address, Port: 0, isAlive }, 'node', datacenter));
      }
      return texts.join();
    },
    bytesOf: ({ length }) => length,
  };
}

/** This read needs no leader, and `?wan` lists only the servers, as in Consul. */
export async function listMembers(request: RestRequest, { datacenter }: CompatOptions): Promise<Buffer> {
  const { members, findings } = await request.call.run(operations.status, undefined);
  const texts = members.map(({ id, rest_address, reachable }) => {
    const { host = '', port = 0 } = endpointOf(rest_address ?? '') ?? {};
    return toJson({ Name: id, Addr: host, Port: port, isAlive: reachable }, 'consul', datacenter);
  });
  // A member that is far behind still knows the servers from their reports, but its list of the nodes is out of date.
  if (!flagOf(request, 'wan') && !findings?.some(({ code }) => code === 'far-behind')) {
    const read = { scope: { of: 'service', name: agentService }, view: nodesView(datacenter) } as const;
    const { value } = await request.call.run(operations.listing, read, { consistency: 'stale' });
    if (value) texts.push(value as string);
  }
  return Buffer.from(`[${texts.join()}]`);
}
