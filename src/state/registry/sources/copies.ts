/**
 * `state.catalog` has only local instances, so leases, probes, elections, sessions and the views of the registry never
 * meet a copy from another region. Code that needs copies asks `state.copies`. The quotas and the snapshots count both.
 * The state machine writes `datacenter` and `distance` into each copy, so a holder cannot forge them.
 *
 * A change of a copy is an ordinary event with an ordinary revision. Filters hide it from readers that did not ask for
 * its region. The revisions of the last changes, which Consul's blocking queries use as their index, are kept
 * separately for copies, so a busy region does not wake queries for local instances.
 *
 * A service name and an id are unique across all catalogs, and a local instance wins. A local registration with the id
 * of a copy removes the copy and ends the lease of its holder. The holder then compares all instances again, and
 * reports the one that it can no longer put.
 *
 * A large first copy may take longer than `unknown_after`. While a remote source is new or stale, each change that
 * alters a copy restarts that time, but not the age of the source.
 *
 * One log entry changes at most 1,000 copies of a source. When the copies become `unknown` or expire, the leader
 * proposes the next part in the first tick after the previous part was applied. For a deletion or a new distance, the
 * member that received the request repeats its command until no copy is left to change. After a restart of the whole
 * cluster or a restore, the first entry makes all copies `unknown` at once, as it does for local instances.
 */

import type { LazyList } from '../../../shared/base/lazy-list.ts';
import type { EventHeader, InstanceHeader } from '../../../shared/replicated/instance-header.ts';
import type { Instance } from '../../../shared/replicated/machine.ts';
import { Catalog, type ReadonlyCatalog } from '../catalog/catalog.ts';
import { LastChanges, type StoredChanges } from '../last-changes.ts';

interface Revisions {
  readonly revision: number;
  readonly foundingRevision: number;
}

/**
 * The instances that were copied from other regions. Each remote source has a catalog of its own, so code that reads
 * the local catalog never meets a copy. A service name and an id together are unique across all catalogs.
 */
export class Copies {
  readonly #revisions: Revisions;
  readonly #deleted: (name: string) => void;
  readonly #catalogs = new Map<string, Catalog>();
  /** This is `null` until the first change of a copy, so that the snapshots of other clusters have no field for it. */
  #changes: LastChanges | null = null;

  /** @param deleted is called when the catalog of a region has been deleted */
  constructor(revisions: Revisions, deleted: (name: string) => void) {
    this.#revisions = revisions;
    this.#deleted = deleted;
  }

  /** Returns the copies from one region, or `undefined` if no remote source has that name. */
  of(name: string): ReadonlyCatalog | undefined {
    return this.#catalogs.get(name);
  }

  /** Yields the name and the catalog of each remote source, even of an empty one. The order is not meaningful. */
  all(): Iterable<[string, ReadonlyCatalog]> {
    return this.#catalogs.entries();
  }

  /** The number of copied instances in all regions together. */
  get size(): number {
    let size = 0;
    for (const catalog of this.#catalogs.values()) size += catalog.size;
    return size;
  }

  /** The estimated heap of all copies and their indexes. */
  get memoryBytes(): number {
    let bytes = 0;
    for (const catalog of this.#catalogs.values()) bytes += catalog.memoryBytes;
    return bytes;
  }

  /** Finds a copy in whichever region has it. */
  find(name: string, id: string): Instance | undefined {
    for (const catalog of this.#catalogs.values()) {
      const copy = catalog.find(name, id);
      if (copy) return copy;
    }
    return undefined;
  }

  /**
   * Returns the revision of the last change of a service's copies in any region, or a later revision if the exact one
   * is unknown. Equal states return the same revision, and changes of local instances do not affect it.
   * @param service if omitted, every change of any copy counts
   */
  lastChange(service?: string): number {
    const last =
      service === undefined
        ? this.#changes?.registrations
        : this.#changes?.ofService(service, this.#listedRevision(service));
    // The result is clamped to this cluster's revisions, because a restored backup contains those of another cluster.
    return Math.min(this.#revisions.revision, Math.max(this.#revisions.foundingRevision, last ?? 0));
  }

  #listedRevision(name: string): number | undefined {
    let revision: number | undefined;
    for (const catalog of this.#catalogs.values()) {
      const service = catalog.service(name);
      if (service) revision = Math.max(revision ?? 0, service.revision);
    }
    return revision;
  }

  /** Creates the empty catalog of a remote source. */
  create(name: string): Catalog {
    const catalog = new Catalog();
    this.#catalogs.set(name, catalog);
    return catalog;
  }

  delete(name: string): void {
    if (this.#catalogs.delete(name)) this.#deleted(name);
  }

  /** Notes the event of a copy, after its catalog has got the change. */
  note({ type, revision, instance }: EventHeader): void {
    let serviceSize = 0;
    for (const catalog of this.#catalogs.values())
      serviceSize += catalog.service(instance.registration.name)?.size ?? 0;
    this.#changes ??= new LastChanges({ since: 0 });
    // `LastChanges.registrations` omits changes of status, but `lastChange` must count them.
    this.#changes.note({ type: type === 'status' ? 'updated' : type, revision, instance, serviceSize });
  }

  /** Notes a change that concerns the copies of a service, but is the change of none of them. */
  noteRevision(service: string, revision: number): void {
    if (this.#listedRevision(service) !== undefined) this.#changes?.noteRevision(service, revision, true);
  }

  storedChanges(): StoredChanges | undefined {
    return this.#changes?.stored();
  }

  restoreChanges(stored: StoredChanges | undefined): void {
    this.#changes = stored ? new LastChanges(stored) : null;
  }

  /** Returns the local instances and all copies by ascending lease id. Later changes do not affect the list. */
  frozenWith(local: ReadonlyCatalog): LazyList<InstanceHeader> {
    const lists: LazyList<InstanceHeader>[] = [local, ...this.#catalogs.values()].map((catalog) => catalog.frozen());
    // A merged list goes to the end of the queue, so an instance passes only about log2(regions) merges.
    while (lists.length > 1) lists.push(merged(lists.shift() ?? [], lists.shift() ?? []));
    return lists[0] ?? [];
  }
}

export type ReadonlyCopies = Pick<Copies, 'of' | 'all' | 'find' | 'lastChange' | 'size' | 'memoryBytes'>;

/** Merges two lists that are sorted by lease id. */
function merged(one: LazyList<InstanceHeader>, other: LazyList<InstanceHeader>): LazyList<InstanceHeader> {
  return {
    length: one.length + other.length,
    *[Symbol.iterator]() {
      const others = other[Symbol.iterator]();
      let next = others.next();
      for (const instance of one) {
        for (; !next.done && next.value.leaseId < instance.leaseId; next = others.next()) yield next.value;
        yield instance;
      }
      for (; !next.done; next = others.next()) yield next.value;
    },
  };
}
