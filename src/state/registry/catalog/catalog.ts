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
 * - A search or a snapshot sees the state at its first step, however often it pauses.
 */

import type { LazyList } from '../../../shared/base/lazy-list.ts';
import { inOneGo, longStep, type Sliced, slice } from '../../../shared/base/slices.ts';
import { mayLookUp } from '../../../shared/replicated/access/read-limits.ts';
import { lowerBound, SortedKeys } from '../../../shared/replicated/collections/sorted-keys.ts';
import type { InstanceHeader } from '../../../shared/replicated/instance-header.ts';
import { unpackRegistration } from '../../../shared/replicated/instance-header.ts';
import type { Instance } from '../../../shared/replicated/machine.ts';
import { standsForNodes } from '../../../shared/replicated/nodes/nodes.ts';
import type {
  CatalogNode,
  CatalogQuery,
  CatalogSummary,
  InstanceFilter,
  InstanceKey,
} from '../../../shared/replicated/queries/catalog-queries.ts';
import {
  hidesAny,
  showsShared,
  type Visibility,
  type VisibleFilter,
} from '../../../shared/replicated/queries/visible-filter.ts';
import type { QueryableStatus, Registration } from '../../../shared/replicated/records.ts';
import { estimateCatalogMemory } from '../../../shared/replicated/stored/memory-estimate.ts';
import { CheckedInstances } from './checked-instances.ts';
import { Dependents } from './dependents.ts';
import { LeaseTable } from './lease-table.ts';
import { type CatalogParts, ListedService } from './listed-service.ts';
import { objectCache } from './object-cache.ts';
import { OwningNodes } from './owning-nodes.ts';
import { instanceOf, type PackedRegistration, pack } from './packed-registration.ts';
import { Page, type Selection } from './page.ts';
import { Postings } from './postings.ts';
import type { Profile } from './profiles.ts';
import type { Renewal } from './renewal.ts';
import { RestartingInstances } from './restarting-instances.ts';
import { isRoutine } from './routine.ts';
import { type FollowedRows, type Row, RowList, Rows } from './rows.ts';
import { hasConditions, searchingFew, searchingInOrder, searchingService, takesWholeServices } from './searches.ts';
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

/** A page of services. */
export interface ServicesSelection {
  readonly services: readonly CatalogSummary[];
  /** The number of matching services on all pages. */
  readonly total: number;
  readonly hasMore: boolean;
}

/** The routine rows of a snapshot that have the profile of an earlier row. */
interface Alike {
  readonly service: ListedService;
  /** The lease ids in each status. */
  readonly up: number[];
  readonly unknown: number[];
}

/** Loading this many routine rows takes as long as one long step of sliced work. */
const rowsPerStep = 128;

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
  readonly #byStatus: Readonly<Record<QueryableStatus, Postings<number>>>;
  readonly #byValue: ValueIndexes;
  /** The estimated memory of all registrations, without their index entries. */
  #registrationBytes = 0;
  readonly #ofServices: CatalogParts = {
    rows: this.#rows,
    dependents: this.dependents,
    values: 0,
    furtherEnvironments: 0,
  };
  readonly #maxCandidates: number;
  /** The services that have changed since `takeChanged`. Without this set, all services count as changed. */
  #changed: Set<string> | undefined;

  constructor(maxCandidates = defaultMaxCandidates) {
    this.#maxCandidates = maxCandidates;
    const index = { limit: this.#maxCandidates, incomplete: this.#incomplete };
    const newPostings = () => new Postings<number>(index);
    this.#byStatus = { up: newPostings(), unhealthy: newPostings(), unknown: newPostings(), down: newPostings() };
    this.#byValue = new ValueIndexes(newPostings);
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
    for (const service of this.#inOrder({ services })) {
      // The change of one candidate can change another candidate, so each instance is read when its turn comes.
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
    for (const service of this.#inOrder({})) yield service.slotsById();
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

  /**
   * Fills an empty catalog from a snapshot. Most rows differ from an earlier row only in their id and their numbers. They
   * are counted once for each profile, and an index sorts them in only when it is used.
   * @param addOther must add any other row to the catalog in which it belongs
   */
  *loading(instances: LazyList<InstanceHeader>, addOther: (instance: InstanceHeader) => void): Sliced<void> {
    if (instances instanceof RowList) return yield* this.#loadingRows(instances, addOther);
    for (const instance of instances) {
      addOther(instance);
      if (slice.isOver(stepsToAdd(instance.registration))) yield;
    }
  }

  *#loadingRows({ rows, length }: RowList, addOther: (row: Row) => void): Sliced<void> {
    const groups = new Map<Profile, Alike>();
    for (let at = 0; at < length; at++) {
      if (at % rowsPerStep === 0 && slice.isOver(longStep)) yield;
      if (this.#addAlike(rows, at, groups)) continue;
      const { profile } = rows.registrationAt(at);
      addOther(rows.at(at));
      if (!groups.has(profile) && isRoutine(profile, rows.stateAt(at)))
        groups.set(profile, { service: this.#services.get(profile.name) as ListedService, up: [], unknown: [] });
      if (slice.isOver(stepsToAdd(profile))) yield;
    }
    for (const [profile, { service, up, unknown }] of groups) {
      service.countAlike(profile, up.length, unknown.length);
      this.#byStatus.up.addAll(up);
      this.#byStatus.unknown.addAll(unknown);
      this.#byValue.addAll(profile, up.concat(unknown));
      if (slice.isOver(longStep)) yield;
    }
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
    return this.#incomplete.size === 0;
  }

  /**
   * Refills the incomplete posting lists in slices. It visits at most as many instances as exist at the start, so it
   * ends even while new instances keep registering.
   */
  *completing(): Sliced<void> {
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

  /**
   * Finds a page of matching instances, sorted by name and id, in slices. The result is the state at the first step.
   * If the narrowest index has few candidates, they are filtered and sorted. Otherwise the rows are scanned in order, and
   * the scan stops at the end of the page if the indexes give the number of matches.
   */
  *selecting(given: VisibleFilter, limit: number, offset: number, after?: InstanceKey): Sliced<Selection> {
    // A visibility that hides nothing is dropped, because the indexes cannot count the matches of two conditions.
    const isIdle = given.visibility && !hidesAny(given.visibility, this.hasFurtherEnvironments);
    const filter = isIdle ? { ...given, visibility: undefined } : given;
    const total = this.#knownTotal(filter);
    if (total !== null && after === undefined && offset >= total) return { instances: [], total, hasMore: false };
    const page = new Page(limit, offset, after);
    // This estimates how many instances a scan visits if matches are spread evenly. An index is used if it has fewer.
    const looksInOrder = total === null ? this.size : ((offset + limit + 1) / total) * this.size;
    const few = this.#fewCandidates(filter, looksInOrder);
    if (few) yield* searchingFew(this.#rows, few, filter, page);
    else if (total === null) yield* searchingInOrder(this.#rows, this.#inOrder(filter), filter, page, false);
    else yield* searchingInOrder(this.#rows, this.#inOrder(filter, after?.name), filter, page, true);
    const selection = yield* page.selection();
    return total === null ? selection : { ...selection, total };
  }

  /** Returns the number of matches if the sizes of services and indexes give it without a scan, or else `null`. */
  #knownTotal(filter: VisibleFilter): number | null {
    const { visibility, ...others } = filter;
    if (visibility) return takesWholeServices(others) ? visibleTotalOf(this.#inOrder(filter), visibility) : null;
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

  /** Returns the slots of the candidates from the narrowest index; `null` if no index narrows them to at most `most`. */
  #fewCandidates(filter: InstanceFilter, most: number): number[] | null {
    const { status, instance_id } = filter;
    if (instance_id !== undefined) {
      return [...this.#inOrder(filter)].flatMap((service) => service.slotOf(instance_id) ?? []);
    }
    const byValue = this.#byValue.narrowest(filter);
    const byStatus = status === undefined || status === 'serving' ? null : this.#byStatus[status].members;
    const lists = byStatus && (!byValue || byStatus.length < byValue.size) ? [byStatus] : byValue?.lists;
    const size = lists?.reduce((sum, { length }) => sum + length, 0) ?? Number.POSITIVE_INFINITY;
    if (!lists || size > Math.min(most, this.#maxCandidates)) return null;
    const slots: number[] = [];
    for (const leaseIds of lists) for (const leaseId of leaseIds) slots.push(this.#slotOf(leaseId));
    return slots;
  }

  /**
   * Yields the services that may have matches, sorted by name. Finish the iteration before the next change.
   * @param from services with names before this name are skipped
   */
  *#inOrder({ services, name: prefix = '', visibility }: VisibleFilter, from = ''): Iterable<ListedService> {
    const limit = visibility?.limit;
    const names = services === undefined ? this.#names.all() : [...new Set(services)].sort();
    for (let position = lowerBound(names, from > prefix ? from : prefix); position < names.length; position++) {
      const name = names[position] ?? '';
      if (!name.startsWith(prefix)) return;
      const service = this.#services.get(name);
      if (service && (!limit || mayLookUp(limit, name))) yield service;
    }
  }
}

/** Counts the visible instances of some services. Returns `null` if that takes a look at each instance. */
function visibleTotalOf(services: Iterable<ListedService>, visibility: Visibility): number | null {
  let total = 0;
  for (const service of services) {
    const { name } = service;
    if (standsForNodes(name) && visibility.limit?.nodeId !== undefined) return null;
    total += service.size;
    if (!hidesAny(visibility, service.furtherEnvironments > 0)) continue;
    // `#inOrder` has skipped the hidden services, and no visibility hides only the instances without an environment.
    for (const environment of service.environments) {
      if (!showsShared(visibility, { name, metadata: { environment } })) total -= service.sizeIn(environment);
    }
  }
  return total;
}

/** Each tag and each dependency has a list in an index. */
function stepsToAdd({ metadata }: Pick<Profile, 'metadata'>): number {
  const lists = (metadata.tags?.length ?? 0) + (metadata.dependencies?.length ?? 0);
  return lists > longStep ? longStep : 1;
}

const listedTwice = (name: string, id: string): Error => new Error(`The instance '${name}/${id}' is listed twice.`);

/** A new registration is often read at once, so its object stays in the cache for a moment. */
function packFor(service: ListedService, { registration }: InstanceHeader): PackedRegistration {
  const packed = pack(registration, service);
  if (packed !== registration)
    objectCache.keepBriefly(packed, { registration: unpackRegistration(registration), instance: undefined });
  return packed;
}
