/** The requests with which an agent finds its stray instances, and removes instances from the members. */

import { toHostedRegistration } from '../../shared/consul/hosted-registration.ts';
import { type HostedCheck, type HostedInstance, hostedParameter, hostedPath } from '../../shared/model/nodes/hosted.ts';
import type { HostNode } from '../../shared/model/nodes/node-records.ts';
import { nodeNameOf } from '../../shared/replicated/nodes/nodes.ts';
import type { HeartbeatTarget, InstanceRecord } from '../../shared/replicated/records.ts';
import type { MemberRequest } from '../member-link.ts';
import { type MemberCalls, RefusalError } from './member-calls.ts';
import type { Slot } from './slot.ts';

type Sender = Pick<MemberRequest, 'token' | 'signal'>;

/** An instance that is registered only to record its end must get no traffic. */
const endedCheck: HostedCheck = {
  id: 'ended',
  name: 'Ended',
  notes: '',
  kind: 'ttl',
  status: 'critical',
  output: 'The process has ended',
  of_node: false,
};

/** @throws RefusalError or NoMemberError */
export async function sendRemoval(members: MemberCalls, node: HostNode, slot: Slot, sender: Sender): Promise<void> {
  const { key, target, removalReason } = slot;
  if (key !== '') {
    const path = `/v1/agent/service/deregister/${encodeURIComponent(key)}?${agentParameter(node)}`;
    await members.send({ method: 'PUT', path, ...sender });
  } else if (target) {
    const query = removalReason ? `?reason=${encodeURIComponent(removalReason)}` : '';
    const path = `/v1/services/${target.name}/${target.id}${query}`;
    await members.send({ method: 'DELETE', path, token: sender.token }).catch(unlessMissing);
  }
}

/**
 * Removes the instance of a service once for each end, with the reason. This needs Manifest's own API, because Consul's
 * has no reasons.
 * @throws RefusalError or NoMemberError
 */
export async function sendEndings(
  members: MemberCalls,
  { node, claim }: Pick<HostedInstance, 'node' | 'claim'>,
  slot: Slot,
  sender: Sender,
): Promise<void> {
  for (const ending of slot.endings) {
    const body: HostedInstance = { node, claim, service: ending.service, checks: [endedCheck] };
    const { name, id } = toHostedRegistration({ ...body, checks: [] }).body;
    const path = `/v1/services/${name}/${id}?reason=${encodeURIComponent(ending.reason)}`;
    if (ending.isUnlisted)
      await members.send({ method: 'PUT', path: hostedPath, body, ...sender }).catch(unlessLasting);
    await members.send({ method: 'DELETE', path, ...sender }).catch(unlessLasting);
    slot.endings = slot.endings.filter((each) => each !== ending);
  }
}

/**
 * Gives an operator's drain of a replaced id to the new id. The registry itself passes on the drain of a restart or of the
 * node, and the agent sends Consul's maintenance with the new id.
 * @throws RefusalError or NoMemberError
 */
export async function passOnDrain(
  members: MemberCalls,
  replaced: HeartbeatTarget,
  heir: HeartbeatTarget,
  sender: Sender,
): Promise<void> {
  const pathOf = ({ name, id }: HeartbeatTarget) => `/v1/services/${name}/${id}`;
  const read = (target: HeartbeatTarget) =>
    members.send<InstanceRecord>({ method: 'GET', path: pathOf(target), ...sender });
  try {
    // The heir is read first, so that a drain of both ids that ends meanwhile does not look like one of the replaced id.
    if ((await read(heir)).draining) return;
    const { draining, maintenance } = await read(replaced);
    if (!draining || maintenance) return;
    // The process has not counted towards a minimum since its drain, so the guard must not refuse this one.
    const body = { draining: true, force: true, reason: `inherited from ${replaced.id}` };
    await members.send({ method: 'PATCH', path: `${pathOf(heir)}/maintenance`, body, ...sender });
  } catch (error) {
    unlessLasting(error);
  }
}

/** An end that the members will never accept must not block the writes that follow it. */
function unlessLasting(error: unknown): void {
  if (!(error instanceof RefusalError && error.isLasting)) throw error;
}

function unlessMissing(error: unknown): void {
  if (!(error instanceof RefusalError && [404, 410].includes(error.status))) throw error;
}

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
