import { refusalOutsideNode } from '../../../shared/model/access/node-errors.ts';
import type { CompatService } from '../../../shared/model/consul/compat-service.ts';
import type { Confirmation, ConfirmationResult } from '../../../shared/model/nodes/confirmations.ts';
import type { ServedOptions } from '../../../shared/model/service.ts';
import { isHolderOf } from '../../../shared/replicated/nodes/name-claims.ts';
import { standsForNodes } from '../../../shared/replicated/nodes/nodes.ts';
import { byEnvironments } from '../access/grants.ts';
import type { Permissions } from '../operation-context.ts';
import { findNode } from './node-names.ts';

/**
 * Confirms the unchanged instances of a host agent. The result is the same for an instance that the caller must not change
 * as for one that does not exist, so it reveals nothing about hidden instances.
 * @throws RegistryError `forbidden` for the token of another node
 */
export async function confirmHosted(
  compat: CompatService,
  { node, claim, instances }: Confirmation,
  options: ServedOptions,
  caller: Permissions,
): Promise<ConfirmationResult> {
  const nodeName = node.name.toLowerCase();
  const refusal = refusalOutsideNode(options.onNode, 'node', nodeName);
  if (refusal) throw refusal;
  const holder = await findNode(compat, nodeName, options);
  const holdsName = holder !== undefined && isHolderOf(holder.registration, claim, node.address);
  const isFromOtherAgent = options.onNode !== undefined && options.onNode.node !== nodeName;
  if (!holdsName || isFromOtherAgent) return { confirmed: instances.map(() => false) };
  const allowed = instances.filter((instance) => !standsForNodes(instance.name) && !caller.refusalToChange(instance));
  const parts = byEnvironments(allowed, options, caller);
  const results = await Promise.all(parts.map((part) => compat.confirmHosted(nodeName, part.targets, part.options)));
  const confirmed = new Set(results.flat());
  return { confirmed: instances.map((instance) => confirmed.has(instance)) };
}
