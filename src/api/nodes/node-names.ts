import { type CompatService, keyOfNodeInstance } from '../../model/compat.ts';
import { RegistryError } from '../../model/errors.ts';
import type { Instance } from '../../model/machine.ts';
import type { HostNode } from '../../model/nodes/nodes.ts';
import type { ServedOptions, ServedRegistry } from '../../model/service.ts';

/** Returns the instance that stands for the node with this name, if a host agent has registered one. */
export function findNode(compat: CompatService, name: string, options: ServedOptions): Promise<Instance | undefined> {
  return compat.find(keyOfNodeInstance(name), options);
}

/**
 * A name passes to another address only after the heartbeats from the first one have stopped, and its default sessions
 * have ended. After a restart of the cluster, the first address has the time of a whole lease to report. The registry
 * notes the refusal, so that its overview names both addresses.
 * @throws RegistryError `lease_mismatch`
 */
export function refuseTakenName(
  { name, address }: HostNode,
  holder: Instance | undefined,
  registry: ServedRegistry,
): void {
  const held = holder?.registration.compat?.consul.address;
  if (!holder || held === undefined || held === address || holder.checks?.[0]?.status === 'critical') return;
  const { name: service, id } = holder.registration;
  registry.noteRefusedHeartbeat?.({ address, name: service, id, lacksRight: false, isRival: true });
  throw new RegistryError(
    'lease_mismatch',
    `The node name "${name}" belongs to the agent at ${held}, so the agent at ${address} cannot use it. Give each machine its own node name, or stop the other agent.`,
    { field: 'node.name', details: { node: name, address, holder_address: held } },
  );
}
