/**
 * Indexes the rows of one service by their site, and within a site by their server or process. A drain concerns only the
 * instances at one site, so it need not read the whole service. `shared/replicated/drains` defines all three terms.
 */

import { owningNodeOf } from '../../../shared/replicated/access/node-limits.ts';
import { lowerBound } from '../../../shared/replicated/collections/sorted-keys.ts';
import { isInMaintenance } from '../../../shared/replicated/conditions.ts';
import { type Located, siteOf } from '../../../shared/replicated/drains/addresses.ts';
import { processOf } from '../../../shared/replicated/drains/processes.ts';
import { locatedOf, serverOf } from '../../../shared/replicated/drains/servers.ts';
import type { Registration } from '../../../shared/replicated/records.ts';
import type { Row, RowReader } from './rows.ts';

/** A group keeps a list of the rows that pass each of these tests. */
const parts = {
  all: (): boolean => true,
  inMaintenance: isInMaintenance,
  /** A new id of the process may have to take the drain of these rows. */
  namedOrRestarting: ({ maintenance }: Row): boolean => Boolean(maintenance?.isNamed || maintenance?.run),
};

export type Part = keyof typeof parts;

const partNames = Object.keys(parts) as readonly Part[];

/** A group has the workers of one server, the ids of one process, or all remaining rows at a site. */
export class RowGroup {
  readonly key: string;
  readonly #rows: RowReader;
  /** Each list is in the order of the leases. */
  readonly #slots: Readonly<Record<Part, number[]>> = { all: [], inMaintenance: [], namedOrRestarting: [] };

  constructor(key: string, rows: RowReader) {
    this.key = key;
    this.#rows = rows;
  }

  countOf(part: Part): number {
    return this.#slots[part].length;
  }

  /** Returns the rows in the order of their leases. */
  list(part: Part): Row[] {
    return this.#slots[part].map((slot) => this.#rows.at(slot));
  }

  /** Searches from the newest lease to the oldest, and stops at the first match. */
  findLast(part: Part, matches: (row: Row) => boolean): Row | undefined {
    const slot = this.#slots[part].findLast((each) => matches(this.#rows.at(each)));
    return slot === undefined ? undefined : this.#rows.at(slot);
  }

  some(part: Part, matches: (row: Row) => boolean): boolean {
    return this.findLast(part, matches) !== undefined;
  }

  /** @param before is absent if the row is new, and `after` is absent if it is removed */
  change(slot: number, before: Row | undefined, after: Row | undefined): void {
    for (const part of partNames) {
      const belongs = after !== undefined && parts[part](after);
      if (belongs === (before !== undefined && parts[part](before))) continue;
      const slots = this.#slots[part];
      const position = lowerBound(slots, this.#rows.leaseIdAt(slot), (each) => this.#rows.leaseIdAt(each));
      if (belongs) slots.splice(position, 0, slot);
      else slots.splice(position, 1);
    }
  }
}

type Site = Map<string, RowGroup>;

/** Workers without an address have no site, but still drain together. */
const keyOfSite = (located: Located): string | undefined => siteOf(located) ?? serverOf(located);

function keyOfGroup(registration: Registration): string {
  const process = processOf(registration);
  return process === undefined ? (serverOf(registration) ?? '') : `${owningNodeOf(registration)} ${process}`;
}

export class Sites {
  readonly #rows: RowReader;
  /** Most sites have one row. They store only its slot, which saves the memory of a group, and the parsing of the row. */
  readonly #byKey = new Map<string, number | Site>();
  readonly #groupOfSlot = new Map<number, RowGroup>();

  constructor(rows: RowReader, slots: Iterable<number>) {
    this.#rows = rows;
    for (const slot of slots) this.add(rows.at(slot), slot);
  }

  /** Yields the groups at the site of an instance, which need not be listed. Read them before the catalog changes. */
  groupsAt(located: Located): Iterable<RowGroup> {
    return this.#siteAt(located)?.values() ?? [];
  }

  /** Returns the listed workers of a registration's server, or the listed ids of its process. */
  groupOf(registration: Registration): RowGroup | undefined {
    const key = keyOfGroup(registration);
    return key === '' ? undefined : this.#siteAt(registration)?.get(key);
  }

  #siteAt(located: Located): Site | undefined {
    const key = keyOfSite(located);
    const known = key === undefined ? undefined : this.#byKey.get(key);
    if (typeof known !== 'number') return known;
    const site: Site = new Map();
    this.#join(site, this.#rows.at(known), known);
    return site;
  }

  add(row: Row, slot: number): void {
    const key = keyOfSite(locatedOf(row));
    if (key === undefined) return;
    const known = this.#byKey.get(key);
    if (known === undefined) {
      this.#byKey.set(key, slot);
      return;
    }
    const site: Site = typeof known === 'number' ? new Map() : known;
    this.#byKey.set(key, site);
    if (typeof known === 'number') this.#groupOfSlot.set(known, this.#join(site, this.#rows.at(known), known));
    this.#groupOfSlot.set(slot, this.#join(site, row, slot));
  }

  #join(site: Site, row: Row, slot: number): RowGroup {
    const key = keyOfGroup(row.registration.unpack());
    const group = site.get(key) ?? new RowGroup(key, this.#rows);
    site.set(key, group);
    group.change(slot, undefined, row);
    return group;
  }

  drainChanged(before: Row, after: Row, slot: number): void {
    this.#groupOfSlot.get(slot)?.change(slot, before, after);
  }

  remove(row: Row, slot: number): void {
    const key = keyOfSite(locatedOf(row));
    if (key === undefined) return;
    const site = this.#byKey.get(key);
    const group = this.#groupOfSlot.get(slot);
    this.#groupOfSlot.delete(slot);
    group?.change(slot, row, undefined);
    if (typeof site === 'object' && group?.countOf('all') === 0) site.delete(group.key);
    if (typeof site !== 'object' || site.size === 0) this.#byKey.delete(key);
  }
}
