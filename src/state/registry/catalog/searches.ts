/** The ways in which the catalog tests rows against a filter. Each of them fixes the rows before its first pause. */

import { type Sliced, slice } from '../../../shared/base/slices.ts';
import type { Instance } from '../../../shared/replicated/machine.ts';
import { HealthyFirst } from '../../../shared/replicated/maintenance.ts';
import type { CatalogConditions, InstanceFilter } from '../../../shared/replicated/queries/catalog-queries.ts';
import { showsEnvironment, type VisibleFilter } from '../../../shared/replicated/queries/visible-filter.ts';
import { type ListedService, maxCopiedRows } from './listed-service.ts';
import { instanceOf } from './packed-registration.ts';
import type { Page } from './page.ts';
import { RowFilter } from './row-filter.ts';
import type { Row, RowReader } from './rows.ts';
import { type TakenService, takenFrom } from './taken-services.ts';

export function* searchingService(live: RowReader, service: ListedService, filter: VisibleFilter): Sliced<Instance[]> {
  const found = new HealthyFirst<Instance>();
  const test = new RowFilter(filter);
  for (const row of candidatesOf(live, service, filter)) {
    if (slice.isOver()) yield;
    if (row && test.matches(row.registration, row)) found.add(instanceOf(row), row.status, row.maintenance?.draining);
  }
  return found.all();
}

/** Returns the rows that can match, sorted by id. A service can have many previews, whose rows most lookups need not copy. */
function candidatesOf(
  live: RowReader,
  service: ListedService,
  { instance_id, visibility }: VisibleFilter,
): Iterable<Row | undefined> {
  if (instance_id !== undefined) return [service.headerOf(instance_id)];
  if (!visibility || service.furtherEnvironments === 0 || service.size > maxCopiedRows) return service.sortedHeaders();
  return service
    .slotsById()
    .filter((slot) => showsEnvironment(visibility, live.registrationAt(slot).profile.metadata.environment))
    .map((slot) => live.at(slot));
}

/** Adds the matches among some unsorted slots to the page. */
export function* searchingFew(
  live: RowReader,
  few: readonly number[],
  filter: InstanceFilter,
  page: Page,
): Sliced<void> {
  const test = new RowFilter(filter);
  const byService = new Map<string, number[]>();
  let rows = live;
  for (const slot of few) {
    if (slice.isOver()) {
      rows = rows.frozen();
      yield;
    }
    const registration = rows.registrationAt(slot);
    if (!test.matches(registration, rows.stateAt(slot))) continue;
    const others = byService.get(registration.name);
    if (others) others.push(slot);
    else byService.set(registration.name, [slot]);
  }
  for (const [name, found] of [...byService].sort(byKey)) page.takeService(name, rows, found);
}

/**
 * Scans services in order, and adds their matching instances to the page.
 * @param services the services by name. The iterator is read only before the first pause.
 * @param untilFull stops the scan when the page is full, because the total number of matches is already known
 */
export function* searchingInOrder(
  live: RowReader,
  services: Iterable<ListedService>,
  filter: InstanceFilter,
  page: Page,
  untilFull: boolean,
): Sliced<void> {
  const test = takesWholeServices(filter) ? null : new RowFilter(filter);
  const passesWhole = untilFull && !test;
  let rows = live;
  let unread: Iterator<TakenService> = services[Symbol.iterator]();
  const beforePause = (): void => {
    if (rows !== live) return;
    rows = live.frozen();
    unread = takenFrom(unread, passesWhole ? page.wanted : Number.POSITIVE_INFINITY);
  };
  for (let next = unread.next(); !next.done; next = unread.next()) {
    const service = next.value;
    if (passesWhole && page.passes(service.name, service.size)) continue;
    const slots = service.slotsById();
    for (let at = untilFull ? page.beginIn(service.name, rows, slots) : 0; at < slots.length; at++) {
      if (slice.isOver()) {
        beforePause();
        yield;
      }
      const slot = slots[at] as number;
      if (!test || test.matches(rows.registrationAt(slot), rows.stateAt(slot))) page.take(rows, slot);
      if (untilFull && page.isFull) return;
    }
  }
}

/** Whether every instance of a service matches when its name does. */
export function takesWholeServices({ name: _name, services: _services, ...others }: InstanceFilter): boolean {
  return !hasConditions(others);
}

export function hasConditions(filter: InstanceFilter | CatalogConditions): boolean {
  return Object.values(filter).some((condition) => condition !== undefined);
}

function byKey<T>([a]: readonly [string, T], [b]: readonly [string, T]): number {
  return a < b ? -1 : 1;
}
