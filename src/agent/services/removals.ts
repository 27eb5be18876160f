/** The requests with which an agent removes one of its instances from the members. */

import { toHostedRegistration } from '../../consul/hosted-registration.ts';
import { type HostedCheck, type HostedInstance, hostedPath } from '../../model/nodes/hosted.ts';
import type { HostNode } from '../../model/nodes/nodes.ts';
import type { MemberRequest } from '../member-link.ts';
import { type MemberCalls, RefusalError } from './member-calls.ts';
import type { Slot } from './slot.ts';
import { agentParameter } from './strays.ts';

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

/** An end that the members will never accept must not block the writes that follow it. */
function unlessLasting(error: unknown): void {
  if (!(error instanceof RefusalError && error.isLasting)) throw error;
}

function unlessMissing(error: unknown): void {
  if (!(error instanceof RefusalError && [404, 410].includes(error.status))) throw error;
}
