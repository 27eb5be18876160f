import { toHostedRegistration } from '../../consul/hosted-registration.ts';
import { hostedParameter } from '../../model/nodes/hosted.ts';
import { type HostNode, nodeNameOf } from '../../model/nodes/nodes.ts';
import type { InstanceRecord } from '../../model/records.ts';
import type { MemberCalls } from './member-calls.ts';

export function agentParameter({ name }: HostNode): string {
  return `${hostedParameter}=${encodeURIComponent(name)}`;
}

/**
 * Returns the ids of the services that an agent has registered for this node, and that this agent does not know.
 * @throws RefusalError or NoMemberError
 */
export async function findStrays(
  members: MemberCalls,
  node: HostNode,
  isKnown: (id: string) => boolean,
): Promise<readonly string[]> {
  const path = `/v1/agent/services?${agentParameter(node)}`;
  const listed = await members.send<Record<string, { readonly Service: string }>>({ method: 'GET', path });
  const strays: string[] = [];
  for (const [ID, { Service: Name }] of Object.entries(listed)) {
    if (isKnown(ID)) continue;
    // The list can have services that no agent has registered, for example from the loopback of a member with this name.
    const { name, id } = toHostedRegistration({ node, service: { ID, Name }, checks: [], maintenance: null }).body;
    const record = await members
      .send<InstanceRecord>({ method: 'GET', path: `/v1/services/${name}/${id}` })
      .catch(() => null);
    if (record && nodeNameOf(record) === node.name) strays.push(ID);
  }
  return strays;
}
