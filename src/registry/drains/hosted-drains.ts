/** What a registration by a host agent does to the drain of its node, and to the results of the checks. */

import { keyOfNodeInstance } from '../../model/compat.ts';
import type { Instance } from '../../model/machine.ts';
import { holdersOf } from '../../model/maintenance.ts';
import type { Registration } from '../../model/records.ts';
import type { ReadonlyCatalog } from '../catalog/catalog.ts';
import { withWeightOf } from '../maintenance-changes.ts';
import { heldOnlyBy, withDrain } from './holders.ts';

/** Whether the agent has registered the listed instance in another boot of its machine, or on another machine. */
export function isOfOtherBoot(listed: Instance, { compat }: Registration): boolean {
  const [earlier, claim] = [listed.registration.compat?.consul.hosted?.claim, compat?.consul.hosted?.claim];
  return earlier !== undefined && claim !== undefined && earlier !== claim;
}

/**
 * Returns the maintenance settings after a registration through Consul's API. The drain of a node's restart ends with the
 * next boot, in the log entry that also discards the old results. A new instance of a drained node gets the drain of the
 * node.
 */
export function maintenanceAfterRegistration(
  registration: Registration,
  before: Instance | undefined,
  catalog: ReadonlyCatalog,
): Instance['maintenance'] {
  const own = withWeightOf(registration, before);
  if (before) return isOfOtherBoot(before, registration) ? afterBoot(own) : own;
  const node = nodeOf(registration, catalog);
  const drain = node && isOfOtherBoot(node, registration) ? afterBoot(node.maintenance) : node?.maintenance;
  // The agent sends its own maintenance with each instance, so that is not copied.
  const ofNode = holdersOf(drain).filter((each) => each === 'node' || each === 'node-restart');
  return withDrain(own, drain && heldOnlyBy(drain, ofNode));
}

function afterBoot(stored: Instance['maintenance']): Instance['maintenance'] {
  const holders = holdersOf(stored).filter((each) => each !== 'node-restart');
  return stored && heldOnlyBy(stored, holders);
}

function nodeOf({ compat }: Registration, catalog: ReadonlyCatalog): Instance | undefined {
  if (!compat?.consul.hosted) return undefined;
  const [leaseId] = catalog.checked.withConsulKey(keyOfNodeInstance(compat.consul.agent));
  return leaseId === undefined ? undefined : catalog.entryOfLease(leaseId)?.instance;
}
