import { inOneGo, longStep, type Sliced, slice } from '../../base/slices.ts';
import { lowerBound, SortedKeys } from '../../base/sorted-keys.ts';
import type { ServiceNode } from '../../model/dependencies.ts';
import type { Instance } from '../../model/machine.ts';
import { HealthyFirst } from '../../model/maintenance.ts';
import { matches } from '../../model/queries/filters.ts';
import type { QueryableStatus, Registration } from '../../model/records.ts';
import type {
  CatalogConditions,
  CatalogQuery,
  InstanceFilter,
  InstanceKey,
  ServiceSummary,
} from '../../model/service.ts';
import { memoryOf } from '../../model/stored/logged-registration.ts';
import { estimateCatalogMemory } from '../../model/stored/memory-estimate.ts';
import { CheckedInstances } from './checked-instances.ts';
import { Dependents } from './dependents.ts';
import { LeaseTable } from './lease-table.ts';
import { type Entry, handOut, ListedService } from './listed-service.ts';
import { Page, type Selection } from './page.ts';
import { Postings } from './postings.ts';
import type { Renewal } from './renewal.ts';
import { RestartingInstances } from './restarting-instances.ts';
import { type TakenService, takenFrom } from './taken-services.ts';
import { ValueIndexes } from './value-indexes.ts';

/** The most candidates that a search takes from an index. With more, a scan of all instances in order is as fast. */
const defaultMaxCandidates = 4_000;

export interface StatusCounts {
  readonly total: number;
  readonly up: number;
  readonly unhealthy: number;
  readonly unknown: number;
}

/** A page of services. */
export interface ServicesSelection {
  readonly services: readonly ServiceSummary[];
  /** The number of matching services on all pages. */
  readonly total: number;
  readonly hasMore: boolean;
}

/** The catalog without the methods that change its instances. */
export type ReadonlyCatalog = Omit<Catalog, 'add' | 'renew' | 'replace' | 'remove'>;

/**
 * The registered instances and the indexes over them.
 *
 * A search finds its page in one of two ways. If the narrowest index has few candidates, they are filtered and sorted.
 * Otherwise the instances are scanned in order, and the scan stops at the end of the page if the indexes give the
 * number of matches. Both ways run in slices. Instances and the services' lists are copy-on-write, so whatever a search
 * takes before its first pause is one consistent state.
 */
export class Catalog {
  readonly #byLease = new LeaseTable();
  readonly #services = new Map<string, ListedService>();
  readonly #names = new SortedKeys();
  /** The posting lists that know only some of their members. `completing` fills them again. */
  readonly #incomplete = new Set<object>();
  readonly dependents = new Dependents((name) => this.has(name), this.#incomplete);
  readonly checked = new CheckedInstances();
  readonly restarting = new RestartingInstances();
  readonly #unhealthy = new Set<ListedService>();
  /** Services whose lists may have to be sorted before they are read. */
  readonly #untidy = new Set<ListedService>();
  readonly #byStatus: Readonly<Record<QueryableStatus, Postings<number>>>;
  readonly #byValue: ValueIndexes;
  /** The estimated memory of all registrations, without their index entries. */
  #registrationBytes = 0;
  readonly #ofServices = { values: 0 };
  readonly #maxCandidates: number;

  constructor(maxCandidates = defaultMaxCandidates) {
    this.#maxCandidates = maxCandidates;
    const newPostings = () => new Postings<number>(this.#maxCandidates, this.#incomplete);
    this.#byStatus = { up: newPostings(), unhealthy: newPostings(), unknown: newPostings(), down: newPostings() };
    this.#byValue = new ValueIndexes(newPostings);
  }

  get size(): number {
    return this.#byLease.size;
  }

  /** The estimated heap of the instances and their indexes. Equal states give equal estimates. */
  get memoryBytes(): number {
    return this.#registrationBytes + estimateCatalogMemory(this.services, this.#byValue.size, this.#ofServices.values);
  }

  counts(): StatusCounts {
    const { up, unhealthy, unknown } = this.#byStatus;
    return { total: this.#byLease.size, up: up.size, unhealthy: unhealthy.size, unknown: unknown.size };
  }

  /** Number of instances in a region. */
  countIn(region: string): number {
    return this.#byValue.countOf({ metadata: { region } }) ?? 0;
  }

  /** Yields the number of instances in each region. The iteration may continue after the catalog has changed. */
  countsOfRegions(): Iterable<number> {
    return this.#byValue.countsOf('region');
  }

  /**
   * Yields all instances by ascending lease id. The iteration may continue after a change, and yields new instances
   * last.
   */
  *all(): Iterable<Instance> {
    for (const entry of this.#byLease.values()) yield handOut(entry);
  }

  /**
   * Yields the instances of all services, or of the given services, by name and id. Instances may be replaced during
   * the iteration, but not added or removed.
   */
  *byService(services?: readonly string[]): Iterable<Instance> {
    for (const service of this.#inOrder({ services })) {
      // The change of one candidate can change another candidate, so each instance is read when its turn comes.
      for (const entry of service.entriesById()) yield handOut(entry);
    }
  }

  /** Collects all instances by ascending lease id, in slices. The result is the state at the first step. */
  reading(): Sliced<Instance[]> {
    return this.#byLease.reading();
  }

  byLease(leaseId: number): Instance | undefined {
    const entry = this.entryOfLease(leaseId);
    return entry && handOut(entry);
  }

  find(name: string, id: string): Instance | undefined {
    const entry = this.entry(name, id);
    return entry && handOut(entry);
  }

  /**
   * The caller must not keep the entry's instance, because a heartbeat may change it in place. `byLease` is safe to
   * keep.
   */
  entryOfLease(leaseId: number): Readonly<Entry> | undefined {
    return this.#byLease.get(leaseId);
  }

  /**
   * The caller must not keep the entry's instance, because a heartbeat may change it in place. `find` is safe to keep.
   */
  entry(name: string, id: string): Readonly<Entry> | undefined {
    return this.#services.get(name)?.find(id);
  }

  /** Returns `null` if the instance is not registered. This is cheaper than `find`, which matters for heartbeats. */
  leaseIdOf(name: string, id: string): number | null {
    return this.entry(name, id)?.instance.leaseId ?? null;
  }

  /** This is cheaper than `find`, which makes the next heartbeat copy the instance. */
  registrationOf(name: string, id: string): Registration | undefined {
    return this.entry(name, id)?.instance.registration;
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

  /**
   * Returns each service's node of the dependency graph, sorted by name. A node stays the same object until it changes.
   */
  nodes(): readonly ServiceNode[] {
    return [...this.#inOrder({})].map((service) => service.node());
  }

  /**
   * A page of services by name, each with its counts, in slices: the state as of the last step.
   * @param after name of the last service of the previous page
   */
  *summaries(query: CatalogQuery, limit: number, after = ''): Sliced<ServicesSelection> {
    // This pass builds the summaries in slices. Services cache them, so the final pass rebuilds only those that
    // changed.
    for (const service of this.#pageOfServices(query, limit, after).services) {
      service.summaryIn(query.environment);
      if (slice.isOver(longStep)) yield;
    }
    const { services, total, hasMore } = this.#pageOfServices(query, limit, after);
    return { services: services.map((service) => service.summaryIn(query.environment)), total, hasMore };
  }

  #pageOfServices({ services, name: prefix = '', ...conditions }: CatalogQuery, limit: number, after: string) {
    const all =
      services === undefined
        ? this.#names.all()
        : [...new Set(services)].sort().filter((name) => this.#services.has(name));
    const named = all.slice(lowerBound(all, prefix), lowerBound(all, `${prefix}~`));
    const matching = hasConditions(conditions)
      ? named.filter((name) => this.#services.get(name)?.meets(conditions))
      : named;
    const begin = lowerBound(matching, `${after}\0`);
    const page = matching.slice(begin, begin + limit);
    return {
      services: page.flatMap((name) => this.#services.get(name) ?? []),
      total: matching.length,
      hasMore: begin + limit < matching.length,
    };
  }

  /** Adds an instance with a new lease. Any earlier lease of the same instance must have been removed. */
  add(instance: Instance): void {
    const { name } = instance.registration;
    let service = this.#services.get(name);
    if (!service) {
      service = new ListedService(name, this.dependents, this.#ofServices);
      this.#services.set(name, service);
      this.#names.add(name);
      this.dependents.listingChanged(name);
    }
    const entry = service.add(instance);
    this.#untidy.add(service);
    this.#noteHealth(service);
    this.#byLease.add(instance.leaseId, entry);
    this.#byStatus[instance.status].add(instance.leaseId);
    this.#byValue.add(instance.registration, instance.leaseId);
    this.checked.add(instance);
    this.restarting.add(instance);
    this.#registrationBytes += memoryOf(instance.registration);
  }

  /** Renews a lease; its status stays. */
  renew(entry: Readonly<Entry>, renewal: Renewal): void {
    this.#byLease.beforeChange(entry.instance.leaseId);
    entry.service.renew(entry, renewal);
  }

  /** Replaces an instance by its next version under the same lease. */
  replace(before: Instance, after: Instance): void {
    const entry = this.#byLease.get(after.leaseId);
    if (!entry) throw new Error(`Lease ${after.leaseId} is not listed.`);
    this.#byLease.beforeChange(after.leaseId);
    entry.service.replace(entry, after);
    this.checked.replace(before, after);
    this.restarting.remove(before);
    this.restarting.add(after);
    if (before.registration !== after.registration) {
      this.#untidy.add(entry.service);
      this.#byValue.remove(before.registration, after.leaseId);
      this.#byValue.add(after.registration, after.leaseId);
      this.#registrationBytes += memoryOf(after.registration) - memoryOf(before.registration);
    }
    if (before.status === after.status) return;
    this.#noteHealth(entry.service);
    this.#byStatus[before.status].remove(after.leaseId);
    this.#byStatus[after.status].add(after.leaseId);
  }

  #noteHealth(service: ListedService): void {
    if (service.counts.unhealthy > 0) this.#unhealthy.add(service);
    else this.#unhealthy.delete(service);
  }

  remove({ leaseId, registration, status }: Instance): void {
    const entry = this.#services.get(registration.name)?.find(registration.id);
    // Removing an instance that is not listed would corrupt the counts permanently.
    if (entry?.instance.leaseId !== leaseId) throw new Error(`Lease ${leaseId} is not listed.`);
    const { service } = entry;
    service.remove(entry);
    this.checked.remove(entry.instance);
    this.restarting.remove(entry.instance);
    this.#untidy.add(service);
    this.#noteHealth(service);
    if (service.size === 0) {
      this.#services.delete(service.name);
      this.#names.delete(service.name);
      this.#untidy.delete(service);
      this.dependents.listingChanged(service.name);
    }
    this.#byLease.delete(leaseId);
    this.#byStatus[status].remove(leaseId);
    this.#byValue.remove(registration, leaseId);
    this.#registrationBytes -= memoryOf(registration);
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
    return this.#incomplete.size === 0;
  }

  /**
   * Refills the incomplete posting lists in slices. It visits at most as many instances as exist at the start, so it
   * ends even while new instances keep registering.
   */
  *completing(): Sliced<void> {
    let left = this.size;
    // A map's iterator reflects changes during a pause, so it never yields an instance that was removed.
    for (const { instance } of this.#byLease.values()) {
      if (this.#incomplete.size === 0 || left-- === 0) return;
      const { leaseId, registration, status } = instance;
      this.#byStatus[status].restore(leaseId);
      this.dependents.restore(registration);
      this.#byValue.restore(registration, leaseId);
      if (slice.isOver()) yield;
    }
  }

  /**
   * Finds the matching instances of one service, in slices: healthy ones first and draining ones last, then by id. The
   * result is the state at the first step.
   */
  *selectingOf(name: string, filter: InstanceFilter): Sliced<Instance[]> {
    const found = new HealthyFirst<Instance>();
    const service = this.#services.get(name);
    for (const instance of service ? instancesOf(service, filter) : []) {
      if (slice.isOver()) yield;
      if (matches(instance, filter)) found.add(instance, instance.status, instance.maintenance?.draining);
    }
    return found.all();
  }

  /**
   * Finds a page of matching instances, sorted by name and id, in slices. The result is the state at the first step.
   */
  *selecting(filter: InstanceFilter, limit: number, offset: number, after?: InstanceKey): Sliced<Selection> {
    const total = this.#knownTotal(filter);
    if (total !== null && after === undefined && offset >= total) return { instances: [], total, hasMore: false };
    const page = new Page(limit, offset, after);
    // This estimates how many instances a scan visits if matches are spread evenly. An index is used if it has fewer.
    const looksInOrder = total === null ? this.size : ((offset + limit + 1) / total) * this.size;
    const few = this.#fewCandidates(filter, looksInOrder);
    if (few) yield* this.#searchFew(few, filter, page);
    else if (total === null) yield* this.#searchInOrder(this.#inOrder(filter), filter, page, false);
    else yield* this.#searchInOrder(this.#inOrder(filter, after?.name), filter, page, true);
    return total === null ? page.selection() : { ...page.selection(), total };
  }

  *#searchFew(few: readonly Instance[], filter: InstanceFilter, page: Page): Sliced<void> {
    const byService = new Map<string, Instance[]>();
    for (const instance of few) {
      if (slice.isOver()) yield;
      if (!matches(instance, filter)) continue;
      const { name } = instance.registration;
      const others = byService.get(name);
      if (others) others.push(instance);
      else byService.set(name, [instance]);
    }
    for (const [name, found] of [...byService].sort(byKey)) page.takeService(name, found);
  }

  /**
   * Scans services in order, and adds their matching instances to the page.
   * @param services the services by name. The iterator is read only before the first pause.
   * @param untilFull stops the scan when the page is full, because the total number of matches is already known
   */
  *#searchInOrder(
    services: Iterable<ListedService>,
    filter: InstanceFilter,
    page: Page,
    untilFull: boolean,
  ): Sliced<void> {
    const isMetByAll = takesWholeServices(filter);
    const passesWhole = untilFull && isMetByAll;
    const unread: Iterator<TakenService> = services[Symbol.iterator]();
    /** The remaining services with their lists, captured just before the first pause. */
    let taken: Iterator<TakenService> | null = null;
    for (let next = unread.next(); !next.done; next = (taken ?? unread).next()) {
      const { name, size } = next.value;
      if (passesWhole && page.passes(name, size)) continue;
      const list = next.value.sorted();
      // Only the first service can be the cursor's. No pause has happened by then, so the live position is valid.
      const isCursors = untilFull && name === page.after?.name;
      const begin = isCursors ? (this.#services.get(name)?.positionAfter(page.after.id) ?? 0) : 0;
      for (const instance of begin === 0 ? list : list.slice(begin)) {
        if (slice.isOver()) {
          taken ??= takenFrom(unread, passesWhole ? page.wanted : Number.POSITIVE_INFINITY);
          yield;
        }
        if (isMetByAll || matches(instance, filter)) page.take(instance);
        if (untilFull && page.isFull) return;
      }
    }
  }

  /** Returns the number of matches if the sizes of services and indexes give it without a scan, or else `null`. */
  #knownTotal(filter: InstanceFilter): number | null {
    if (takesWholeServices(filter)) {
      if (filter.services === undefined && filter.name === undefined) return this.size;
      let total = 0;
      for (const { size } of this.#inOrder(filter)) total += size;
      return total;
    }
    const conditions = Object.values(filter).filter((condition) => condition !== undefined);
    if (conditions.length > 1 || filter.status === 'serving') return null;
    if (filter.status !== undefined) return this.#byStatus[filter.status].size;
    return this.#byValue.countOf(filter);
  }

  /** Returns the unsorted candidates from the narrowest index; `null` if no index narrows them to at most `most`. */
  #fewCandidates(filter: InstanceFilter, most: number): Instance[] | null {
    const { status, instance_id } = filter;
    if (instance_id !== undefined) {
      return [...this.#inOrder(filter)].flatMap((service) => instancesOf(service, filter));
    }
    const byValue = this.#byValue.narrowest(filter);
    const byStatus = status === undefined || status === 'serving' ? null : this.#byStatus[status].members;
    const lists = byStatus && (!byValue || byStatus.length < byValue.size) ? [byStatus] : byValue?.lists;
    const size = lists?.reduce((sum, { length }) => sum + length, 0) ?? Number.POSITIVE_INFINITY;
    if (!lists || size > Math.min(most, this.#maxCandidates)) return null;
    return lists.flatMap((leaseIds) => this.#byLease.instancesOf(leaseIds));
  }

  /**
   * Yields the services that may have matches, sorted by name. Finish the iteration before the next change.
   * @param from services with names before this name are skipped
   */
  *#inOrder({ services, name: prefix = '' }: InstanceFilter, from = ''): Iterable<ListedService> {
    const names = services === undefined ? this.#names.all() : [...new Set(services)].sort();
    for (let position = lowerBound(names, from > prefix ? from : prefix); position < names.length; position++) {
      const name = names[position] ?? '';
      if (!name.startsWith(prefix)) return;
      const service = this.#services.get(name);
      if (service) yield service;
    }
  }
}

/** Whether every instance of a service matches when its name does. */
function takesWholeServices({ name: _name, services: _services, ...others }: InstanceFilter): boolean {
  return !hasConditions(others);
}

function hasConditions(filter: InstanceFilter | CatalogConditions): boolean {
  return Object.values(filter).some((condition) => condition !== undefined);
}

function byKey<T>([a]: readonly [string, T], [b]: readonly [string, T]): number {
  return a < b ? -1 : 1;
}

/** Returns a service's instances sorted by id, or only the instance that the filter's `instance_id` names. */
function instancesOf(service: ListedService, { instance_id }: InstanceFilter): readonly Instance[] {
  if (instance_id === undefined) return service.sorted();
  const entry = service.find(instance_id);
  return entry ? [handOut(entry)] : [];
}
