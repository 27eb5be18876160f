import type { CompatService } from '../../../shared/model/consul/compat-service.ts';
import type { HostedInstance } from '../../../shared/model/nodes/hosted.ts';
import type { ServedOptions, ServedRegistry } from '../../../shared/model/service.ts';
import { keyOfNodeInstance } from '../../../shared/replicated/consul/compat.ts';
import { RegistryError } from '../../../shared/replicated/errors.ts';
import type { Instance } from '../../../shared/replicated/machine.ts';
import { claimOf, isHolderOf } from '../../../shared/replicated/nodes/name-claims.ts';
import { silentSince } from '../../../shared/replicated/nodes/nodes.ts';
import { isHidden } from '../access/hidden-instances.ts';
import type { Identity } from '../access/identity.ts';

/** Returns the instance that stands for the node with this name, if a host agent has registered one. */
export function findNode(compat: CompatService, name: string, options: ServedOptions): Promise<Instance | undefined> {
  return compat.find(keyOfNodeInstance(name), options);
}

function isSilent(holder: Instance): boolean {
  return silentSince(holder) !== undefined;
}

/**
 * Returns the lease that a registration may replace. An agent that takes over the name of a silent node gets none, so the
 * state machine refuses it if that node has reported meanwhile.
 */
export function leaseToReplace({ node, claim, service }: HostedInstance, before: Instance): { lease_id?: number } {
  const takesOver = !service && claim && !isHolderOf(before.registration, claim, node.address);
  return takesOver ? {} : { lease_id: before.leaseId };
}

/** A session that is bound to another machine would outlive its holder. @throws RegistryError `validation_error` */
export function refuseSessionOfRival(
  name: string,
  holder: Instance,
  claim: string | undefined,
  caller: Identity,
): void {
  if (claim === undefined || (claimOf(holder.registration) ?? claim) === claim) return;
  const place = isHidden(holder.registration, caller) ? '' : ` at ${holder.registration.compat?.consul.address}`;
  throw new RegistryError(
    'validation_error',
    `The node name "${name}" belongs to another agent${place}, so this machine can have no session. Give each machine its own node name, or stop the other agent.`,
  );
}

/** A running agent would register again at once, but its sessions would have ended. @throws RegistryError `validation_error` */
export function requireDeadNode(name: string, holder: Instance | undefined): void {
  if (holder && isSilent(holder)) return;
  const message = holder
    ? `The agent of ${name} has not stopped sending heartbeats. Run "consul leave" on that machine, or stop its agent and wait until the node is unhealthy.`
    : `No host agent has registered a node named ${JSON.stringify(name.slice(0, 253))}. Run "chora-manifest nodes" to list the nodes.`;
  throw new RegistryError('validation_error', message);
}

/**
 * A name passes to another agent only after the heartbeats from the first one have stopped, and its default sessions
 * have ended. After a restart of the cluster, the first agent has the time of a whole lease to report. The registry
 * notes the refusal, so that its overview names both addresses.
 * @throws RegistryError `lease_mismatch`
 */
export function refuseTakenName(
  { node: { name, address }, claim }: HostedInstance,
  holder: Instance | undefined,
  registry: ServedRegistry,
  caller: Identity,
): void {
  const held = holder?.registration.compat?.consul.address;
  if (!holder || held === undefined || isHolderOf(holder.registration, claim, address) || isSilent(holder)) return;
  const { name: service, id } = holder.registration;
  registry.noteRefusedHeartbeat?.({ address, name: service, id, lacksRight: false, isRival: true });
  const shown = isHidden(holder.registration, caller) ? undefined : held;
  const owner = shown === undefined ? 'another agent' : `the agent at ${shown}`;
  throw new RegistryError(
    'lease_mismatch',
    `The node name "${name}" belongs to ${owner}, so ${shown === address ? 'another' : 'the'} agent at ${address} cannot use it. Give each machine its own node name, or stop the other agent.`,
    { field: 'node.name', details: { node: name, address, holder_address: shown } },
  );
}
