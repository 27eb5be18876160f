/** What a registration by a host agent does to the drain of an operator, and to the results of the checks. */

import { keyOfNodeInstance } from '../../model/compat.ts';
import type { Instance } from '../../model/machine.ts';
import { defaultWeight, storedMaintenance } from '../../model/maintenance.ts';
import type { Registration } from '../../model/records.ts';
import type { ReadonlyCatalog } from '../catalog/catalog.ts';
import { isOperatorsDrain, withoutOperatorsDrain, withWeightOf } from '../maintenance-changes.ts';

/** Whether the agent has registered the listed instance in another boot of its machine, or on another machine. */
export function isOfOtherBoot(listed: Instance, { compat }: Registration): boolean {
  const [earlier, claim] = [listed.registration.compat?.consul.hosted?.claim, compat?.consul.hosted?.claim];
  return earlier !== undefined && claim !== undefined && earlier !== claim;
}

/**
 * Returns the maintenance settings after a registration through Consul's API. A drain until the next boot ends in the log
 * entry that also discards the old results. A new instance of a drained node gets the drain of the node.
 */
export function maintenanceAfterRegistration(
  registration: Registration,
  before: Instance | undefined,
  catalog: ReadonlyCatalog,
): Instance['maintenance'] {
  const own = withWeightOf(registration, before);
  if (before) return own?.untilBoot && isOfOtherBoot(before, registration) ? withoutOperatorsDrain(own) : own;
  const node = nodeOf(registration, catalog);
  if (!node?.maintenance || !isOperatorsDrain(node.maintenance)) return own;
  if (node.maintenance.untilBoot && isOfOtherBoot(node, registration)) return own;
  // The agent sends its own maintenance with each instance, so its reason is not copied.
  return storedMaintenance({ ...node.maintenance, weight: own?.weight ?? defaultWeight, reason: undefined });
}

function nodeOf({ compat }: Registration, catalog: ReadonlyCatalog): Instance | undefined {
  if (!compat?.consul.hosted) return undefined;
  const [leaseId] = catalog.checked.withConsulKey(keyOfNodeInstance(compat.consul.agent));
  return leaseId === undefined ? undefined : catalog.entryOfLease(leaseId)?.instance;
}
