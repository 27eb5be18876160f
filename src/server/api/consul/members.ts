/** Builds the response of `agent/members`, which lists the members of the cluster as servers and the nodes as clients. */

import { longStep, slice } from '../../../shared/base/slices.ts';
import { gossipMemberOf } from '../../../shared/consul/agent-api.ts';
import type { ListingView } from '../../../shared/model/consul/compat-service.ts';
import type { ListedMember } from '../../../shared/model/service.ts';
import { nodeOf } from '../../../shared/replicated/consul/compat.ts';
import { endpointOf } from '../../../shared/replicated/endpoints.ts';
import { agentService } from '../../../shared/replicated/nodes/nodes.ts';
import type { CompatOptions } from '../api-options.ts';
import type { RestRequest } from '../http/route.ts';
import { operations } from '../operations.ts';
import { flagOf } from './requests.ts';

export function serverOf(name: string, member: ListedMember | undefined, datacenter: string): object {
  const { host = '', port = 0 } = endpointOf(member?.rest_address ?? '') ?? {};
  return gossipMemberOf({ name, address: host, port, role: 'consul', isAlive: member?.reachable ?? true }, datacenter);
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
        // Unlike in Consul, a node that has left is not listed.
        texts.push(JSON.stringify(gossipMemberOf({ name, address, role: 'node', isAlive }, datacenter)));
      }
      return texts.join();
    },
    bytesOf: ({ length }) => length,
  };
}

/** This read needs no leader, and `?wan` lists only the servers, each as `NAME.DATACENTER`, as in Consul. */
export async function listMembers(request: RestRequest, { datacenter }: CompatOptions): Promise<Buffer> {
  const { members, findings } = await request.call.run(operations.status, 'brief');
  const isWan = flagOf(request, 'wan');
  const texts = members.map((each) =>
    JSON.stringify(serverOf(isWan ? `${each.id}.${datacenter}` : each.id, each, datacenter)),
  );
  // A member that is far behind still knows the servers from their reports, but its list of the nodes is out of date.
  if (!isWan && !findings?.some(({ code }) => code === 'far-behind')) {
    const read = { scope: { of: 'service', name: agentService }, view: nodesView(datacenter) } as const;
    const { value } = await request.call.run(operations.listing, read, { consistency: 'stale' });
    if (value) texts.push(value as string);
  }
  return Buffer.from(`[${texts.join()}]`);
}
