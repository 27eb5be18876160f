/** The requests with which an agent removes one of its instances from the members. */

import { toHostedRegistration } from '../../model/nodes/hosted-registration.ts';
import type { HostNode } from '../../model/nodes/nodes.ts';
import type { MemberRequest } from '../member-link.ts';
import { type MemberCalls, Refusal } from './member-calls.ts';
import type { Slot } from './slot.ts';
import { agentParameter } from './strays.ts';

type Sender = Pick<MemberRequest, 'token' | 'signal'>;

/** @throws Refusal or NoMemberError */
export async function sendRemoval(members: MemberCalls, node: HostNode, slot: Slot, sender: Sender): Promise<void> {
  const { key, target } = slot;
  if (key !== '') {
    const path = `/v1/agent/service/deregister/${encodeURIComponent(key)}?${agentParameter(node)}`;
    await members.send({ method: 'PUT', path, ...sender });
  } else if (target) {
    const path = `/v1/services/${target.name}/${target.id}`;
    await members.send({ method: 'DELETE', path, token: sender.token }).catch(unlessMissing);
  }
}

/**
 * Removes the instance of a service that has ended, with the reason. This needs Manifest's own API, because Consul's
 * has no reasons.
 * @throws Refusal or NoMemberError
 */
export async function sendEnding(members: MemberCalls, node: HostNode, slot: Slot, sender: Sender): Promise<void> {
  const { ending } = slot;
  if (!ending) return;
  const { name, id } = toHostedRegistration({ node, service: ending.service, checks: [] }).body;
  const path = `/v1/services/${name}/${id}?reason=${encodeURIComponent(ending.reason)}`;
  await members.send({ method: 'DELETE', path, ...sender }).catch((error: unknown) => {
    // A reason that the members will never accept must not block the writes that follow it.
    if (!(error instanceof Refusal && error.isLasting)) throw error;
  });
  if (slot.ending === ending) slot.ending = undefined;
}

function unlessMissing(error: unknown): void {
  if (!(error instanceof Refusal && [404, 410].includes(error.status))) throw error;
}
