/** This file applies the rights of a caller to the instances of a node that it drains. */

import { hiddenInstance } from '../../../shared/model/access/limited-reads.ts';
import { useMemberConfig } from '../../../shared/model/access/node-errors.ts';
import { environmentsOf } from '../../../shared/model/access/write-rights.ts';
import type { NodeMaintenanceResult } from '../../../shared/model/drains/node-drains.ts';
import type { ServedOptions } from '../../../shared/model/service.ts';
import { RegistryError } from '../../../shared/replicated/errors.ts';
import type { Registration } from '../../../shared/replicated/records.ts';
import type { Permissions, Services } from '../operation-context.ts';
import { isHidden } from './hidden-instances.ts';

/**
 * The request names no service, so the member asks for the caller's limits at each instance of the node. The log entry
 * carries those limits, so an instance that registers in the meantime cannot be drained without the right.
 */
export function setNodeMaintenance(
  { registry }: Services,
  input: unknown,
  options: ServedOptions,
  caller: Permissions,
): Promise<NodeMaintenanceResult> {
  function limitsFor(instance: Registration): readonly string[] | undefined {
    if (isHidden(instance, caller.identity)) throw hiddenInstance(caller.identity);
    const refusal = caller.refusalToChange(instance);
    if (!refusal) return environmentsOf(caller.identity, instance.name);
    const asAdmin = caller.identity.node ? ` ${useMemberConfig}` : '';
    const message = `The node has an instance of the service "${instance.name}". ${refusal.message}${asAdmin}`;
    throw new RegistryError(refusal.code, message, { field: 'node', details: { service: instance.name } });
  }
  // The environments in the options are those that all grants have in common, which can be too few for one service.
  return registry.setNodeMaintenance(input, { ...options, environments: undefined, limitsFor });
}
