/**
 * The catalog has the registered instances, and the indexes over them.
 *
 * Most instances are hardly ever read, while each of them is loaded at every start and renewed every few seconds. As a tree
 * of objects, an instance would cost time at each start and in each garbage collection. So an instance is a *row*
 * (`rows.ts`): six numbers, a state, and the unparsed text of its registration (`packed-registration.ts`). The fields that
 * indexes and heartbeats need are in a *profile*, which similar instances share (`profiles.ts`). An `InstanceHeader` is what a
 * row shows without parsing. An `Instance` is made only for a reader, and is cached (`object-cache.ts`).
 *
 * These rules hold:
 * - Whatever the catalog returns is a copy that never changes. A heartbeat writes only three numbers of the row.
 * - No result depends on the slot of a row, or on which objects are cached or shared. Members differ in all of these.
 * - An index that only reads need is built at its first use, and follows the rows from outside (`row-follower.ts`).
 * - A search or a snapshot sees the state at its first step, however often it pauses.
 */

import type { LazyList } from '../../../shared/base/lazy-list.ts';
import { inOneGo, longStep, type Sliced, slice } from '../../../shared/base/slices.ts';
import { SortedKeys } from '../../../shared/replicated/collections/sorted-keys.ts';
import { type InstanceHeader, unpackRegistration } from '../../../shared/replicated/instance-header.ts';
import type { Instance } from '../../../shared/replicated/machine.ts';
import type {
  CatalogNode,
  CatalogQuery,
  InstanceFilter,
  InstanceKey,
} from '../../../shared/replicated/queries/catalog-queries.ts';
import type { VisibleFilter } from '../../../shared/replicated/queries/visible-filter.ts';
import type { Registration } from '../../../shared/replicated/records.ts';
import { estimateCatalogMemory } from '../../../shared/replicated/stored/memory-estimate.ts';
import type { CatalogParts } from './catalog-parts.ts';
import { CheckedInstances } from './checked-instances.ts';
import { Dependents } from './dependents.ts';
import { InstanceSearch, type StatusIndex } from './instance-search.ts';
import { LeaseTable } from './lease-table.ts';
import { ListedService } from './listed-service.ts';
import { objectCache } from './object-cache.ts';
import { OwningNodes } from './owning-nodes.ts';
import { instanceOf, type PackedRegistration, pack } from './packed-registration.ts';
import type { Selection } from './page.ts';
import { Postings } from './postings.ts';
import type { Profile } from './profiles.ts';
import type { Renewal } from './renewal.ts';
import { RestartingInstances } from './restarting-instances.ts';
import { isRoutine } from './routine.ts';
import { type FollowedRows, type Row, Rows } from './rows.ts';
import { searchingService } from './searches.ts';
import { type ServicesSelection, summarizing } from './service-pages.ts';
import { type Alike, loadingSnapshot } from './snapshot-loading.ts';
import type { StatusRun } from './status-runs.ts';
import { ValueIndexes } from './value-indexes.ts';

/** The most candidates that a search takes from an index. With more, a scan of all instances in order is as fast. */
const defaultMaxCandidates = 4_000;

export interface StatusCounts {
  readonly total: number;
  readonly up: number;
  readonly unhealthy: number;
  readonly unknown: number;
}

/** The catalog without the methods that change its instances. */
export type ReadonlyCatalog = Omit<
  Catalog,
  'add' | 'loading' | 'renew' | 'renewAt' | 'changeStatusAt' | 'replace' | 'remove'
>;

export class Catalog {
  readonly #rows = new Rows();
  readonly #byLease = new LeaseTable();
  readonly #services = new Map<string, ListedService>();
  readonly #names = new SortedKeys();
  /** The posting lists that know only some of their members. `completing` fills them again. */
  readonly #incomplete = new Set<object>();
  readonly dependents = new Dependents((name) => this.has(name), this.#incomplete);
  readonly checked = new CheckedInstances();
  readonly restarting = new RestartingInstances();
  readonly owners = new OwningNodes();
  readonly #unhealthy = new Set<ListedService>();
  /** Services whose lists may have to be sorted before they are read. */
  readonly #untidy = new Set<ListedService>();
  readonly #byStatus: StatusIndex;
  readonly #byValue: ValueIndexes;
  /** The estimated memory of all registrations, without their index entries. */
  #registrationBytes = 0;
  readonly #ofServices: CatalogParts = {
    rows: this.#rows,
    dependents: this.dependents,
    values: 0,
    furtherEnvironments: 0,
  };
  readonly #search: InstanceSearch;
  /** The services that have changed since `takeChanged`. Without this set, all services count as changed. */
  #changed: Set<string> | undefined;

  constructor(maxCandidates = defaultMaxCandidates) {
    const index = { limit: maxCandidates, incomplete: this.#incomplete };
    const newPostings = () => new Postings<number>(index);
    this.#byStatus = { up: newPostings(), unhealthy: newPostings(), unknown: newPostings(), down: newPostings() };
    this.#byValue = new ValueIndexes(newPostings);
    this.#search = new InstanceSearch(this, this.#byStatus, this.#byValue, maxCandidates);
  }

  get size(): number {
    return this.#rows.size;
  }

  /** The estimated heap of the instances and their indexes. Equal states give equal estimates. */
  get memoryBytes(): number {
    return this.#registrationBytes + estimateCatalogMemory(this.services, this.#byValue.size, this.#ofServices.values);
  }

  counts(): StatusCounts {
    const { up, unhealthy, unknown } = this.#byStatus;
    return { total: this.size, up: up.size, unhealthy: unhealthy.size, unknown: unknown.size };
  }

  /** Whether any instance is in a separate environment or in a preview. */
  get hasFurtherEnvironments(): boolean {
    return this.#ofServices.furtherEnvironments > 0;
  }

  /**
   * Yields all instances by ascending lease id. The iteration may continue after a change, and yields new instances
   * last.
   */
  *all(): Iterable<Instance> {
    for (const row of this.headers()) yield instanceOf(row);
  }

  /** Works like `all`, and parses nothing. */
  *headers(): Iterable<Row> {
    for (const slot of this.#byLease.slots()) yield this.#rows.at(slot);
  }

  /** Yields the `unknown` instances by ascending lease id. If the index does not list them, it yields all instances. */
  *possiblyUnknown(): Iterable<Row> {
    const leaseIds = this.#byStatus.unknown.members;
    if (leaseIds) for (const leaseId of leaseIds) yield this.#rows.at(this.#slotOf(leaseId));
    else yield* this.headers();
  }

  /**
   * Yields the headers of all services, or of the given services, by name and id. Instances may be replaced during
   * the iteration, but not added or removed.
   */
  *byService(services?: readonly string[]): Iterable<Row> {
    for (const service of this.#search.inOrder({ services })) {
      // The change of one candidate can change another candidate, so each instance is read just before it is yielded.
      for (const slot of service.slotsById()) yield this.#rows.at(slot);
    }
  }

  /** Work for every instance reads the rows by their slots, because even a header would cost too much. */
  get rows(): FollowedRows {
    return this.#rows;
  }

  slotOfLease(leaseId: number): number | undefined {
    return this.#byLease.slotOf(leaseId);
  }

  /** Yields the slots in the order of `headers`. */
  slots(): Iterable<number> {
    return this.#byLease.slots();
  }

  /** Yields the slots of each service in the order of `byService`. */
  *slotsByService(): Iterable<readonly number[]> {
    for (const service of this.#search.inOrder({})) yield service.slotsById();
  }

  /** Returns all rows by ascending lease id. Later changes do not affect the list. */
  frozen(): LazyList<Row> {
    const [rows, slots] = [this.#rows.frozen(), this.#byLease.frozen()];
    return {
      length: this.size,
      *[Symbol.iterator]() {
        for (const slot of slots) yield rows.at(slot);
      },
    };
  }

  byLease(leaseId: number): Instance | undefined {
    const row = this.headerOfLease(leaseId);
    return row && instanceOf(row);
  }

  find(name: string, id: string): Instance | undefined {
    return this.#services.get(name)?.find(id);
  }

  headerOfLease(leaseId: number): Row | undefined {
    const slot = this.#byLease.slotOf(leaseId);
    return slot === undefined ? undefined : this.#rows.at(slot);
  }

  headerOf(name: string, id: string): Row | undefined {
    return this.#services.get(name)?.headerOf(id);
  }

  /** Returns `null` if the instance is not registered. */
  leaseIdOf(name: string, id: string): number | null {
    const slot = this.#services.get(name)?.slotOf(id);
    return slot === undefined ? null : this.#rows.leaseIdAt(slot);
  }

  registrationOf(name: string, id: string): Registration | undefined {
    return this.find(name, id)?.registration;
  }

  /** Runs `selecting` to its end without pausing. */
  select(filter: InstanceFilter, limit: number, offset: number, after?: InstanceKey): Selection {
    return inOneGo(this.selecting(filter, limit, offset, after));
  }

  has(name: string): boolean {
    return this.#services.has(name);
  }

  /** Number of listed services. */
  get services(): number {
    return this.#services.size;
  }

  service(name: string): ListedService | undefined {
    return this.#services.get(name);
  }

  /** The sorted names of all services. The array is valid only until the next change. */
  get names(): readonly string[] {
    return this.#names.all();
  }

  /** Yields the services in no particular order. The iteration may continue after the catalog has changed. */
  allServices(): Iterable<ListedService> {
    return this.#services.values();
  }

  /**
   * The services with an unhealthy instance. An iteration may continue after a change, and yields new services last.
   */
  get unhealthy(): ReadonlySet<ListedService> {
    return this.#unhealthy;
  }

  /** Returns the services that have changed since the last call, or `undefined` for all. A catalog has only one such reader. */
  takeChanged(): ReadonlySet<string> | undefined {
    const changed = this.#changed;
    this.#changed = new Set();
    return changed;
  }

  #noteChange({ name }: ListedService): void {
    // The names of removed services must not pile up while nobody reads them.
    if (this.#changed && this.#changed.add(name).size > this.services) this.#changed = undefined;
  }

  /**
   * Returns each service's node of the dependency graph, sorted by name. A node stays the same object until it changes.
   */
  nodes(): readonly CatalogNode[] {
    return [...this.#search.inOrder({})].map((service) => service.node());
  }

  /** See `summarizing`. */
  summaries(query: CatalogQuery, limit: number, after = ''): Sliced<ServicesSelection> {
    return summarizing(this, query, limit, after);
  }

  /** Adds an instance with a new lease. Any earlier lease of the same instance must have been removed. */
  add(instance: Instance | InstanceHeader): void {
    const { name, id } = instance.registration;
    let service = this.#services.get(name);
    if (!service) {
      service = new ListedService(name, this.#ofServices);
      this.#services.set(name, service);
      this.#names.add(name);
      this.dependents.listingChanged(name);
    }
    if (service.slotOf(id) !== undefined) throw listedTwice(name, id);
    const registration = packFor(service, instance);
    const slot = this.#rows.add(instance, registration);
    const row = this.#rows.at(slot);
    service.add(row, slot);
    this.#noteChange(service);
    this.#untidy.add(service);
    this.#noteHealth(service);
    this.#byLease.add(row.leaseId, slot);
    this.#byStatus[row.status].add(row.leaseId);
    this.#byValue.add(registration.profile, row.leaseId);
    this.checked.add(row);
    this.restarting.add(row);
    this.owners.change(registration.owningNode, 1);
    this.#registrationBytes += registration.memoryBytes;
  }

  /** See `loadingSnapshot`. @param addOther must add any other row to the catalog in which it belongs */
  loading(instances: LazyList<InstanceHeader>, addOther: (instance: InstanceHeader) => void): Sliced<void> {
    return loadingSnapshot(instances, {
      addOther,
      serviceOf: ({ name }) => this.#services.get(name) as ListedService,
      addAlike: (rows, at, groups) => this.#addAlike(rows, at, groups),
      countAlike: (profile, alike) => this.#countAlike(profile, alike),
    });
  }

  #countAlike(profile: Profile, { service, up, unknown }: Alike): void {
    service.countAlike(profile, up.length, unknown.length);
    this.#byStatus.up.addAll(up);
    this.#byStatus.unknown.addAll(unknown);
    this.#byValue.addAll(profile, up.concat(unknown));
  }

  /** It does nothing, and returns `false`, unless the row is routine and its profile has a group. */
  #addAlike(rows: Rows, at: number, groups: ReadonlyMap<Profile, Alike>): boolean {
    const { profile, id, memoryBytes, consulKeys, owningNode } = rows.registrationAt(at);
    const alike = groups.get(profile);
    const state = rows.stateAt(at);
    if (!alike || consulKeys || !isRoutine(profile, state)) return false;
    const slot = this.#rows.addFrom(rows, at);
    const { size } = alike.service;
    alike.service.addAlike(id, slot, rows.revisionAt(at));
    if (alike.service.size === size) throw listedTwice(profile.name, id);
    const leaseId = rows.leaseIdAt(at);
    this.#byLease.add(leaseId, slot);
    this.#registrationBytes += memoryBytes;
    this.owners.change(owningNode, 1);
    (state.status === 'up' ? alike.up : alike.unknown).push(leaseId);
    return true;
  }

  /** Renews a lease; its status stays. */
  renew(leaseId: number, renewal: Renewal): void {
    this.#rows.renew(this.#slotOf(leaseId), renewal);
  }

  renewAt(slot: number, renewal: Renewal): void {
    this.#rows.renew(slot, renewal);
  }

  /** Adds a routine row to a run, and gives it the state, the renewal and the last revision of that run. */
  changeStatusAt(slot: number, run: StatusRun): void {
    const { profile } = this.#rows.registrationAt(slot);
    const leaseId = this.#rows.leaseIdAt(slot);
    const service = this.#services.get(profile.name) as ListedService;
    run.add(this.#rows, slot, service.size);
    this.#rows.changeState(slot, run.after, run.lastRevision, run.renewal);
    service.statusChanged(profile, run);
    this.#noteChange(service);
    const { up, unknown } = this.#byStatus;
    (run.after.status === 'up' ? unknown : up).remove(leaseId);
    (run.after.status === 'up' ? up : unknown).add(leaseId);
  }

  /** Replaces an instance by its next version under the same lease. */
  replace(previous: InstanceHeader, next: InstanceHeader): void {
    const slot = this.#slotOf(next.leaseId);
    const before = this.#rows.at(slot);
    const service = this.#serviceOf(before);
    this.#rows.write(
      slot,
      next,
      previous.registration === next.registration ? before.registration : packFor(service, next),
    );
    const after = this.#rows.at(slot);
    service.replace(before, after, slot);
    this.#noteChange(service);
    this.checked.replace(before, after);
    this.restarting.remove(before);
    this.restarting.add(after);
    if (before.registration !== after.registration) {
      objectCache.drop(before.registration);
      this.#untidy.add(service);
      this.#byValue.remove(before.registration.profile, after.leaseId);
      this.#byValue.add(after.registration.profile, after.leaseId);
      this.owners.change(before.registration.owningNode, -1);
      this.owners.change(after.registration.owningNode, 1);
      this.#registrationBytes += after.registration.memoryBytes - before.registration.memoryBytes;
    }
    if (before.status === after.status) return;
    this.#noteHealth(service);
    this.#byStatus[before.status].remove(after.leaseId);
    this.#byStatus[after.status].add(after.leaseId);
  }

  /** Changing an instance that is not listed would corrupt the counts permanently. */
  #slotOf(leaseId: number): number {
    const slot = this.#byLease.slotOf(leaseId);
    if (slot === undefined) throw new Error(`Lease ${leaseId} is not listed.`);
    return slot;
  }

  #serviceOf({ registration }: Row): ListedService {
    return this.#services.get(registration.name) as ListedService;
  }

  #noteHealth(service: ListedService): void {
    if (service.counts.unhealthy > 0) this.#unhealthy.add(service);
    else this.#unhealthy.delete(service);
  }

  remove({ leaseId }: InstanceHeader): void {
    const slot = this.#slotOf(leaseId);
    const row = this.#rows.at(slot);
    const { registration, status } = row;
    const service = this.#serviceOf(row);
    service.remove(row, slot);
    this.#noteChange(service);
    this.checked.remove(row);
    this.restarting.remove(row);
    this.owners.change(registration.owningNode, -1);
    this.#untidy.add(service);
    this.#noteHealth(service);
    if (service.size === 0) {
      this.#services.delete(service.name);
      this.#names.delete(service.name);
      this.#untidy.delete(service);
      this.dependents.listingChanged(service.name);
    }
    this.#byLease.delete(leaseId, slot);
    this.#rows.remove(slot);
    objectCache.drop(registration);
    this.#byStatus[status].remove(leaseId);
    this.#byValue.remove(registration.profile, leaseId);
    this.#registrationBytes -= registration.memoryBytes;
  }

  /**
   * Sorts the lists of the changed services in slices, so that the next search need not sort them. After a start, all
   * lists need sorting. Lists that change meanwhile are left to the search.
   */
  *tidying(): Sliced<void> {
    for (const service of [...this.#untidy]) {
      this.#untidy.delete(service);
      if (service.isInOrder) continue;
      service.putInOrder();
      if (slice.isOver(longStep)) yield;
    }
  }

  get isTidy(): boolean {
    return this.#untidy.size === 0;
  }

  /**
   * Whether every small posting list knows all its members. Searches cannot use an incomplete list, and scan instead.
   */
  get isComplete(): boolean {
    return this.#incomplete.size === 0 && this.#search.isComplete;
  }

  /**
   * Refills the incomplete posting lists in slices. It visits at most as many instances as exist at the start, so it
   * ends even while new instances keep registering.
   */
  *completing(): Sliced<void> {
    yield* this.#search.completing();
    let left = this.size;
    for (const { leaseId, registration, status } of this.headers()) {
      if (this.#incomplete.size === 0 || left-- === 0) return;
      this.#byStatus[status].restore(leaseId);
      this.dependents.restore(registration.profile);
      this.#byValue.restore(registration.profile, leaseId);
      if (slice.isOver()) yield;
    }
  }

  /**
   * Finds the matching instances of one service, in slices: healthy ones first and draining ones last, then by id. The
   * result is the state at the first step.
   */
  *selectingOf(name: string, filter: InstanceFilter): Sliced<Instance[]> {
    const service = this.#services.get(name);
    return service ? yield* searchingService(this.#rows, service, filter) : [];
  }

  /** See `InstanceSearch.selecting`. */
  selecting(filter: VisibleFilter, limit: number, offset: number, after?: InstanceKey): Sliced<Selection> {
    return this.#search.selecting(filter, limit, offset, after);
  }
}

const listedTwice = (name: string, id: string): Error => new Error(`The instance '${name}/${id}' is listed twice.`);

/** A new registration is often read at once, so its object stays in the cache for a moment. */
function packFor(service: ListedService, { registration }: InstanceHeader): PackedRegistration {
  const packed = pack(registration, service);
  if (packed !== registration)
    objectCache.keepBriefly(packed, { registration: unpackRegistration(registration), instance: undefined });
  return packed;
}
