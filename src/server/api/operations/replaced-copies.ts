import { agentAt } from '../../../shared/consul/import-requests.ts';
import type { ListingView } from '../../../shared/model/consul/compat-service.ts';
import type { ServedOptions } from '../../../shared/model/service.ts';
import { consulKey, importMarkOf, isCopyOfNode, type ShownNode } from '../../../shared/replicated/consul/compat.ts';
import { RegistryError } from '../../../shared/replicated/errors.ts';
import type { Instance } from '../../../shared/replicated/machine.ts';
import { ofMember, type Permissions, type Services } from '../operation-context.ts';

const importedView: ListingView<Instance | undefined> = {
  key: 'imported copy',
  *make(instances) {
    if (instances.length > 1) yield;
    return instances.find(({ registration }) => importMarkOf(registration.compat?.consul));
  },
  bytesOf: (found) => (found ? 2_000 : 8),
};

/**
 * Removes the copy that an import has made of a service which a host agent now registers. The copy would keep the process
 * in traffic while the agent drains it. A copy that the agent's token may not change stays until the next import.
 */
export async function removeReplacedCopy(
  { registry, compat }: Services,
  { node, serviceId }: { readonly node: ShownNode; readonly serviceId: string },
  options: ServedOptions,
  caller: Permissions,
): Promise<void> {
  const member = ofMember(compat);
  const key = consulKey(agentAt(node.address, member), 'service', serviceId);
  const reading = { ...options, consistency: 'stale', reserve: undefined } as const;
  const { value: copy } = await member.service.listing({ of: 'agent', key }, importedView, reading);
  const copied = importMarkOf(copy?.registration.compat?.consul)?.node;
  if (!copy || !copied || !isCopyOfNode(copied, node) || caller.refusalToChange(copy.registration)) return;
  // The token of a node proves its name, but not its address. So it cannot remove the copies of a node with another name.
  const hasOtherName = copied.name !== copied.address && copied.name.toLowerCase() !== node.name.toLowerCase();
  if (options.onNode?.isOfToken && hasOtherName) return;
  const { name, id } = copy.registration;
  try {
    const writing = { ...caller.optionsFor(name, options), onNode: undefined, idempotencyKey: undefined };
    await registry.deregister({ name, id, lease_id: copy.leaseId }, writing);
  } catch (error) {
    if (!(error instanceof RegistryError) || error.retryable) throw error;
  }
}
