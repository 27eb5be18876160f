/** Collects the instances that the view of a listing gets. Each function fixes them before its first pause. */

import type { ReadonlyLastAddresses } from '../../../projections/roster/last-addresses.ts';
import { mapped } from '../../../shared/base/lazy-list.ts';
import { type Sliced, slice } from '../../../shared/base/slices.ts';
import type { ServiceScope } from '../../../shared/model/consul/compat-service.ts';
import { isVisible } from '../../../shared/model/visibility.ts';
import type { InstanceHeader } from '../../../shared/replicated/instance-header.ts';
import type { Instance } from '../../../shared/replicated/machine.ts';
import type { Visibility } from '../../../shared/replicated/queries/visible-filter.ts';
import type { ReadonlyCatalog } from '../../../state/registry/catalog/catalog.ts';
import { maxCopiedRows } from '../../../state/registry/catalog/listed-service.ts';
import { instanceOf } from '../../../state/registry/catalog/packed-registration.ts';
import type { Row } from '../../../state/registry/catalog/rows.ts';

/** Returns the services whose changes can change the listing of a service. */
export function servicesIn({ name, standIn, distinctName }: ServiceScope): string[] {
  const other = standIn ?? distinctName;
  return other === undefined ? [name] : [name, other];
}

/**
 * Returns some rows as they are now. Later changes do not affect the list.
 * @param total the number of rows in all lists that the caller takes at once
 */
export function fixedRows({ rows }: ReadonlyCatalog, slots: readonly number[], total = slots.length): Iterable<Row> {
  if (total <= maxCopiedRows) return slots.map((slot) => rows.at(slot));
  const frozen = rows.frozen();
  return mapped(slots, (slot) => frozen.at(slot));
}

/** Only the visible instances are parsed. */
export function* collectingVisible(
  lists: readonly Iterable<InstanceHeader>[],
  visibility: Visibility | undefined,
): Sliced<readonly Instance[]> {
  const instances: Instance[] = [];
  for (const list of lists) {
    for (const header of list) {
      if (isVisible(visibility, header.registration)) instances.push(instanceOf(header));
      if (slice.isOver()) yield;
    }
  }
  return instances;
}

export function* readingService(
  scope: ServiceScope,
  catalogs: readonly ReadonlyCatalog[],
  visibility: Visibility | undefined,
): Sliced<readonly Instance[]> {
  const { name, standIn, distinctName } = scope;
  const [ofName = [], ofOther = []] = servicesIn(scope).map((service) =>
    catalogs.map((each) => each.service(service)?.sortedHeaders() ?? []),
  );
  const own = yield* collectingVisible(distinctName === undefined ? ofName : [...ofName, ...ofOther], visibility);
  if (own.length > 0 || standIn === undefined || distinctName !== undefined) return own;
  return (yield* collectingVisible(ofOther, visibility)).map((instance) => ({
    ...instance,
    registration: { ...instance.registration, name },
  }));
}

/** Puts the last addresses of a mass silence in place of their listed instances. It returns `null` if the service has none. */
export function* addingLastAddresses(
  { name, distinctName }: ServiceScope,
  listed: readonly Instance[],
  lastAddresses: ReadonlyLastAddresses,
  visibility: Visibility | undefined,
): Sliced<readonly Instance[] | null> {
  const services = distinctName === undefined ? [name] : [name, distinctName];
  const remembered = services.map((service) => [...(lastAddresses.of(service)?.values() ?? [])]);
  if (remembered.every(({ length }) => length === 0)) return null;
  const others = listed.filter(
    ({ registration }) => registration.datacenter || !lastAddresses.of(registration.name)?.has(registration.id),
  );
  return [...(yield* collectingVisible(remembered, visibility)), ...others];
}
