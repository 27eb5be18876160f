/** Keeps the services of separate environments and previews from taking the place or the calls of other services. */

import { environmentKeyProblems } from '../../shared/model/consul/environment-keys.ts';
import { environmentRefusalError } from '../../shared/model/environment-errors.ts';
import { displacesPreview, refusalOfMove } from '../../shared/replicated/environment-refusals.ts';
import type { OwnedService } from './definitions.ts';
import type { Inventory } from './inventory.ts';
import type { HostLog } from './problems.ts';
import { environmentOf, type HostSite } from './service-defaults.ts';

/**
 * Returns the inventory to which a program's registration is added. The members cannot tell such a registration from an
 * edited file or label, which they must accept.
 * @throws RegistryError if the id must not move to the environment of the service
 */
export function withRoomFor(inventory: Inventory, service: OwnedService, site: HostSite): Inventory {
  const { id } = service;
  const listed = inventory.service(id);
  if (!listed) return inventory;
  const [from, to] = [environmentOf(listed, site), environmentOf(service, site)];
  const refusal = refusalOfMove(listed, from, to);
  if (refusal) throw environmentRefusalError(refusal, to);
  return displacesPreview(from, to) ? inventory.withoutService(id) : inventory;
}

/** Whether a change replaces the service of a preview by one with the same name and id outside the previews. */
export function takesIdOfPreview(
  inventory: Inventory,
  id: string,
  changed: (before: Inventory) => Inventory,
  site: HostSite,
): boolean {
  const listed = inventory.service(id);
  if (!listed) return false;
  try {
    const next = inventory.allowing(changed(inventory), id).service(id);
    return next?.name === listed.name && displacesPreview(environmentOf(listed, site), environmentOf(next, site));
  } catch {
    // The error could describe a service that the caller may not see.
    return false;
  }
}

/** Logs the keys that set no environment, because Consul's API cannot warn the program. A repeated registration logs nothing. */
export function logEnvironmentKeys(log: HostLog, before?: OwnedService, after?: OwnedService): void {
  const known = environmentKeyProblems(before?.meta ?? {});
  for (const cause of environmentKeyProblems(after?.meta ?? {}))
    if (!known.includes(cause)) log.warn({ id: after?.id, cause }, 'a service has a mistake in its meta');
}
