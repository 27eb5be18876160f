/** Words the errors for a caller that acts outside the node to which it is limited (docs/access.md). */

import { crossingTo, type NodeCrossing, type NodeLimit } from '../../replicated/access/node-limits.ts';
import { RegistryError } from '../../replicated/errors.ts';

/** Returns the error for `crossingTo`. A member uses it where no command carries the limit, as with a renewal. */
export function refusalOutsideNode(
  limit: NodeLimit | undefined,
  subject: NodeCrossing['subject'],
  owner: string | undefined,
): RegistryError | null {
  const crossing = crossingTo(limit, subject, owner);
  return crossing && outsideNode(limit, crossing);
}

/** A command that reaches a host agent gets the agent's token, even if root runs it beside a member. */
export const useMemberConfig =
  'On the machine of a member, give "chora-manifest" the option --config /etc/manifest/manifest.json.';

export function outsideNode(limit: NodeLimit | undefined, { subject, node }: NodeCrossing): RegistryError {
  if (!limit?.isOfToken) {
    const message = `The node ${node} is alive, so the agent of another host does not change it, its services or its sessions. Send the request to the agent of ${node}, or to a member.`;
    return new RegistryError('forbidden', message);
  }
  const owner = node === null ? 'no node' : `the node ${node}`;
  const fact =
    subject === 'node'
      ? `cannot change ${node === null ? 'anything outside it' : owner}`
      : `the ${subject} belongs to ${owner}`;
  const otherId = subject === 'instance' ? ', or give your own instance another id' : '';
  const asAdmin = subject === 'node' ? ` ${useMemberConfig}` : '';
  const message = `This token is limited to the node ${limit.node}, and ${fact}. Use another token${otherId}.${asAdmin}`;
  return new RegistryError('forbidden', message);
}
