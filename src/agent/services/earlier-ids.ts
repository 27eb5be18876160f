/**
 * A program that takes a new id at each start leaves its earlier id behind, and the new process passes the checks of that id.
 * Workers and instances behind a proxy share an address too, so only `one_id_per_address` lets a new id replace earlier ones.
 */

import { writeReason } from '../../shared/replicated/causes/recorded-reasons.ts';
import { serverKey } from '../../shared/replicated/drains/servers.ts';
import type { OwnedService, ServiceWithChecks } from './definitions.ts';
import { withRoomFor } from './further-environments.ts';
import type { Host } from './host.ts';
import type { Inventory } from './inventory.ts';
import { RefusalError } from './member-calls.ts';
import { comesFrom } from './origins.ts';
import { environmentOf, type HostSite, hostOf } from './service-defaults.ts';
import type { ProcessEnd } from './slot.ts';

/** Identifies the service, the environment, the address and the port. It omits what the host gives, which can change. */
export function placeOf(service: OwnedService, site: HostSite): string {
  const [host, environment] = [hostOf(service, site.nodeAddress), environmentOf(service, site)];
  return JSON.stringify([
    service.name.toLowerCase(),
    environment === site.environment ? null : environment,
    host === site.nodeAddress.toLowerCase() ? '' : host,
    service.port,
  ]);
}

/**
 * Returns the services that a registration replaces, with the newest last. Files and containers keep their services, and so
 * do the marked workers of one server.
 */
export function earlierIdsOf(inventory: Inventory, arriving: OwnedService, site: HostSite): OwnedService[] {
  const place = placeOf(arriving, site);
  const atPlace = inventory.record.services.filter(
    (each) => each.port === arriving.port && placeOf(each, site) === place,
  );
  if (arriving.port === 0 || atPlace.some(({ id }) => id === arriving.id)) return [];
  const server = arriving.meta[serverKey];
  return atPlace.filter((each) => comesFrom('program', each) && !(server && each.meta[serverKey] === server));
}

/** Returns the id of the newest service at a place that `endingsOf` has recorded. */
export function findHeirAt(inventory: Inventory, place: string, site: HostSite): string | undefined {
  return inventory.record.services.findLast((each) => placeOf(each, site) === place)?.id;
}

/** Returns the end of each replaced service by its id. Only the newest was the process, so only its drain is inherited. */
export function endingsOf(replaced: readonly OwnedService[], site: HostSite): ReadonlyMap<string, ProcessEnd> {
  const reason = writeReason({ kind: 'replaced-by-new-id' });
  return new Map(
    replaced.map((each) => {
      const heirAt = each === replaced.at(-1) ? placeOf(each, site) : undefined;
      return [each.id, { service: each.body, reason, heirAt }];
    }),
  );
}

/** Registers a program's service, and removes the earlier ids that the caller could deregister. @throws as `Host.change` */
export async function registerService(
  host: Host,
  caller: string | undefined,
  given: ServiceWithChecks,
  keepsChecks: boolean,
): Promise<void> {
  const { service } = given;
  const findEarlier = (inventory: Inventory) =>
    host.defaults.hasOneIdPerAddress(service) ? earlierIdsOf(inventory, service, host.defaults) : [];
  const allowed = new Set<string>();
  for (const { id } of findEarlier(host.inventory)) if (await mayRemove(host, caller, id)) allowed.add(id);
  await host.change(caller, service.id, (before) => {
    const earlier = findEarlier(before).filter(({ id }) => allowed.has(id) || host.access.isOwner(caller, id));
    const rest = earlier.reduce((inventory, { id }) => inventory.withoutService(id), before);
    const next = withRoomFor(rest, service, host.defaults).withService(
      { ...given, service: withSignOfLife(rest, service, host.defaults) },
      keepsChecks,
    );
    const maintenance = earlier.at(-1)?.maintenance;
    return typeof maintenance === 'string' ? next.withMaintenance(service.id, maintenance) : next;
  });
}

/** Nobody registers an earlier id again. So a program that does so beside a newer id shows that they are two processes. */
function withSignOfLife(inventory: Inventory, arriving: OwnedService, site: HostSite): OwnedService {
  const listed = inventory.service(arriving.id);
  if (!listed) return arriving;
  const isAtPlace = (each: OwnedService): boolean =>
    each.port === arriving.port && placeOf(each, site) === placeOf(arriving, site);
  const runsBeside = listed.runsBesideNewerId || inventory.record.services.findLast(isAtPlace) !== listed;
  return runsBeside && isAtPlace(listed) ? { ...arriving, runsBesideNewerId: true } : arriving;
}

async function mayRemove(host: Host, caller: string | undefined, id: string): Promise<boolean> {
  try {
    await host.requireRight(caller, id);
    return true;
  } catch (error) {
    if (error instanceof RefusalError) return false;
    throw error;
  }
}
