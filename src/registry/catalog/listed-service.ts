import { lowerBound } from '../../base/sorted-keys.ts';
import type { ServiceNode } from '../../model/dependencies.ts';
import { minUpOf } from '../../model/drains/guard.ts';
import type { Instance } from '../../model/machine.ts';
import type { Environment, Metadata, Status } from '../../model/records.ts';
import type { CatalogConditions, ServiceSummary } from '../../model/service.ts';
import type { Dependents } from './dependents.ts';
import { type Renewal, renewed } from './renewal.ts';
import { newestFirst } from './sorted-versions.ts';
import { ValueCounts } from './value-counts.ts';
import { formatTimestamp } from './views.ts';

const noInstances = { up: 0, unknown: 0, unhealthy: 0 };

/** The most interface types, the most owners and the most tags that the summary of a service lists. */
const maxValues = 20;

/**
 * The most dependencies of a service that the catalog and the graph show. 850 registrations can name a million
 * dependencies, which would take a second to sort.
 */
const maxDependencies = 1_000;

/** The value of `Entry.madeAfter` when a reader may have kept the instance, so that it must not be changed in place. */
const isKept = -1;

/** The values of `Entry.position` for an entry that is not in the sorted list yet, and for a removed entry. */
const isNew = -1;
const isRemoved = -2;

/**
 * A removal rebuilds the sorted list only once the removed entries reach both this number and this share of the
 * service.
 */
const sweepFrom = 64;
const sweepShare = 1 / 8;

/**
 * One registration's slot in the catalog. It lasts as long as the lease, so a heartbeat touches no index.
 *
 * A heartbeat changes the instance in place unless a reader has received it since the last heartbeat. Every member
 * applies every heartbeat, and a new object for each would fill the old generation and cause the longest GC pauses in a
 * large fleet. So do not keep a reference to `instance`: use `handOut` to get an instance that is safe to keep.
 */
export interface Entry {
  readonly id: string;
  instance: Instance;
  /**
   * The service's `#timesGiven` when `instance` was created, or `isKept`. While both are equal, no reader has the
   * instance.
   */
  madeAfter: number;
  readonly service: ListedService;
  /** The index in the service's sorted list as of its last rebuild, or `isNew` or `isRemoved`. */
  position: number;
}

/** Returns the entry's instance and marks it as shared, so that this object is never changed again. */
export function handOut(entry: Entry): Instance {
  entry.madeAfter = isKept;
  return entry.instance;
}

/**
 * The instances of one service, and their aggregated counts and summaries.
 *
 * The list sorted by id is copy-on-write: readers get the array itself, and the next change copies it. So a reader can
 * capture a consistent state of all services for the cost of one reference each.
 */
export class ListedService {
  readonly name: string;
  readonly #entries = new Map<string, Entry>();
  /**
   * The entries sorted by id, as of the last rebuild. It still has the entries removed since then, and lacks the new
   * ones.
   */
  #order: readonly Entry[] = [];
  /** The ids that were added since `#order` was last rebuilt. */
  #added: string[] = [];
  readonly #counts: Record<Status, number> = { up: 0, unknown: 0, unhealthy: 0 };
  #draining = 0;
  #candidates = 0;
  /** The number of distinct metadata objects that declare a minimum. */
  #minimums = 0;
  /** The instances sorted by id; `null` after an instance was added or removed. */
  #sorted: Instance[] | null = null;
  /** Whether a reader has received `#sorted`, so that it must be copied before a change. */
  #isShared = false;
  /** How often `sorted` has given the list, and with it all its instances, to a reader. */
  #timesGiven = 0;
  /**
   * The number of instances that use each metadata object. Most share one object, whose values are then counted only
   * once.
   */
  readonly #sharers = new Map<Metadata, number>();
  readonly #dependencies = new ValueCounts();
  readonly #versions = new ValueCounts();
  readonly #interfaces = new ValueCounts();
  readonly #owners = new ValueCounts();
  readonly #regions = new ValueCounts();
  readonly #environments: Partial<Record<string, Record<Status, number>>> = {};
  readonly #tags = new ValueCounts();
  readonly #dependents: Dependents;
  readonly #total: { values: number };
  /** The time of the last change, by the leader's wall clock; `null` until this process has applied a change. */
  #changedMs: number | null = null;
  #revision = 0;
  #node: ServiceNode | null = null;
  #summary: ServiceSummary | null = null;
  /** The cached result of the last `summaryIn` call. */
  #part: { readonly of: ServiceSummary; readonly environment: string; readonly summary: ServiceSummary } | null = null;

  /** @param total a counter that all services share. It sums their distinct tags, versions and other values. */
  constructor(name: string, dependents: Dependents, total: { values: number }) {
    this.name = name;
    this.#total = total;
    this.#dependents = dependents;
  }

  get size(): number {
    return this.#entries.size;
  }

  /** The highest revision that an instance of this service has had in this process. */
  get revision(): number {
    return this.#revision;
  }

  /** The number of instances in each status. */
  get counts(): Readonly<Record<Status, number>> {
    return this.#counts;
  }

  /** The number of instances that drain, in any status. */
  get draining(): number {
    return this.#draining;
  }

  get hasCandidates(): boolean {
    return this.#candidates > 0;
  }

  get declaresMinimum(): boolean {
    return this.#minimums > 0;
  }

  /** Returns the number of instances in each status, for one environment. */
  countsIn(environment: Environment): Readonly<Record<Status, number>> {
    return this.#environments[environment] ?? noInstances;
  }

  sizeIn(environment: string): number {
    const { up, unknown, unhealthy } = this.#environments[environment] ?? noInstances;
    return up + unknown + unhealthy;
  }

  get status(): Status {
    return healthOf(this.#counts);
  }

  find(id: string): Entry | undefined {
    return this.#entries.get(id);
  }

  /** Yields the entries in no particular order, also across changes. The caller must not keep their instances. */
  entries(): Iterable<Readonly<Entry>> {
    return this.#entries.values();
  }

  /** Adds an instance, whose id must not be listed yet. */
  add(instance: Instance): Entry {
    const { id } = instance.registration;
    const entry: Entry = { id, instance, madeAfter: isKept, service: this, position: isNew };
    this.#entries.set(id, entry);
    this.#added.push(id);
    this.#revision = Math.max(this.#revision, instance.revision);
    this.#sorted = null;
    this.#count(instance, 1);
    this.#draining += drained(instance);
    return entry;
  }

  /** Applies a heartbeat. The instance is changed in place unless a reader may have kept it. */
  renew(entry: Entry, renewal: Renewal): void {
    if (entry.madeAfter === this.#timesGiven) {
      const own: Writable<Instance> = entry.instance;
      own.lastHeartbeatMs = renewal.lastHeartbeatMs;
      own.leaseRenewedAtMs = renewal.leaseRenewedAtMs;
      own.lastHeartbeatIndex = renewal.lastHeartbeatIndex;
      return;
    }
    this.replace(entry, renewed(entry.instance, renewal));
    entry.madeAfter = this.#timesGiven;
  }

  replace(entry: Entry, after: Instance): void {
    const before = entry.instance;
    entry.instance = after;
    entry.madeAfter = isKept;
    this.#revision = Math.max(this.#revision, after.revision);
    const draining = drained(after) - drained(before);
    this.#draining += draining;
    if (draining !== 0) this.#summary = null;
    if (before.registration !== after.registration) {
      this.#count(after, 1);
      this.#count(before, -1);
    } else if (before.status !== after.status) {
      this.#countStatus(after, 1);
      this.#countStatus(before, -1);
    }
    if (this.#sorted === null) return;
    if (this.#isShared) this.#sorted = [...this.#sorted];
    this.#isShared = false;
    this.#sorted[entry.position] = after;
  }

  /** Records the time of a change that clients can see in one of the instances. */
  changed(wallMs: number): void {
    this.#changedMs = wallMs;
    this.#summary = null;
  }

  remove(entry: Entry): void {
    this.#entries.delete(entry.id);
    entry.position = isRemoved;
    this.#sorted = null;
    this.#count(entry.instance, -1);
    this.#draining -= drained(entry.instance);
    // Removed entries take memory until the sorted list is rebuilt.
    const outdated = this.#order.length + this.#added.length - this.size;
    if (outdated >= Math.max(sweepFrom, this.size * sweepShare)) this.putInOrder();
  }

  #count(instance: Instance, change: 1 | -1): void {
    this.#countStatus(instance, change);
    const { version, interfaces, metadata, candidate } = instance.registration;
    if (candidate) this.#candidates += change;
    this.#countValues(this.#versions, [version], change);
    this.#countValues(this.#interfaces, Object.keys(interfaces), change);
    const sharers = (this.#sharers.get(metadata) ?? 0) + change;
    if (sharers === 0) this.#sharers.delete(metadata);
    else this.#sharers.set(metadata, sharers);
    if (sharers > Math.max(0, change)) return;
    if (minUpOf(metadata)) this.#minimums += change;
    for (const service of this.#countValues(this.#dependencies, metadata.dependencies ?? [], change)) {
      this.#dependents.change(service, this.name, change > 0);
    }
    if (metadata.owner !== undefined) this.#countValues(this.#owners, [metadata.owner], change);
    if (metadata.region !== undefined) this.#countValues(this.#regions, [metadata.region], change);
    if (metadata.tags) this.#countValues(this.#tags, metadata.tags, change);
  }

  /** Calls `ValueCounts.change`, and updates the shared total of distinct values. */
  #countValues(counts: ValueCounts, values: readonly string[], change: 1 | -1): readonly string[] {
    const differing = counts.change(values, change);
    this.#total.values += change * differing.length;
    return differing;
  }

  #countStatus({ status, registration }: Instance, change: 1 | -1): void {
    this.#counts[status] += change;
    const { environment } = registration.metadata;
    if (environment !== undefined) {
      this.#environments[environment] ??= { ...noInstances };
      this.#environments[environment][status] += change;
    }
    this.#node = null;
    this.#summary = null;
  }

  /** Whether the lists of instances, versions and dependencies are sorted, so that a read has no work to do. */
  get isInOrder(): boolean {
    return this.#sorted !== null && !this.#dependencies.isOutdated && !this.#versions.isOutdated;
  }

  /** Returns the current instances sorted by id. Neither the array nor its instances change afterwards. */
  sorted(): readonly Instance[] {
    const sorted = this.#inOrder();
    this.#isShared = true;
    this.#timesGiven++;
    return sorted;
  }

  /** Returns the entries sorted by id. The list is valid until an instance is added or removed. */
  entriesById(): readonly Entry[] {
    this.#inOrder();
    return this.#order;
  }

  /** Sorts the lists of instances, versions and dependencies ahead of the next read. */
  putInOrder(): void {
    this.#versions.values(newestFirst);
    this.#inOrder();
    this.#dependencies.some(maxDependencies);
  }

  #inOrder(): readonly Instance[] {
    if (this.#sorted === null) {
      this.#isShared = false;
      this.#sorted = this.#merged();
    }
    return this.#sorted;
  }

  /**
   * Merges the new entries into the sorted list. Sorting all instances of a large service again would block the event
   * loop.
   */
  #merged(): Instance[] {
    const before = this.#order;
    const order: Entry[] = [];
    const sorted: Instance[] = [];
    const take = (entries: readonly Entry[]) => {
      for (const entry of entries) {
        if (entry.position === isRemoved) continue;
        entry.position = order.push(entry) - 1;
        sorted.push(entry.instance);
      }
    };
    let taken = 0;
    for (const id of this.#added.sort()) {
      const entry = this.#entries.get(id);
      // The id was removed after it was added, or it occurs twice in `#added`.
      if (entry?.position !== isNew) continue;
      const place = lowerBound(before, id, idOf);
      take(before.slice(taken, place));
      take([entry]);
      taken = place;
    }
    take(before.slice(taken));
    this.#order = order;
    this.#added = [];
    return sorted;
  }

  /** Returns the position in the sorted list of the first instance whose id is greater than `id`. */
  positionAfter(id: string): number {
    this.#inOrder();
    return lowerBound(this.#order, `${id}\0`, idOf);
  }

  /** Returns the service's node of the dependency graph. It is the same object until its content changes. */
  node(): ServiceNode {
    if (this.#node === null) {
      const { up, unknown, unhealthy } = this.#counts;
      this.#node = {
        name: this.name,
        status: this.status,
        instances: up + unknown + unhealthy,
        instances_up: up,
        instances_unhealthy: unhealthy,
        dependencies: this.#dependencies.some(maxDependencies),
      };
    }
    return this.#node;
  }

  /** Returns the service's summary. It is the same object until its content changes. */
  summary(): ServiceSummary {
    const dependents = this.#dependents.countOf(this.name);
    if (this.#summary?.dependents !== dependents) {
      const versions = this.#versions.values(newestFirst);
      this.#summary = {
        name: this.name,
        ...numbersOf(this.#counts, this.#draining, versions, (version) => this.#versions.countOf(version)),
        interfaces: this.#interfaces.some(maxValues),
        owners: this.#owners.some(maxValues),
        tags: this.#tags.some(maxValues),
        dependencies: this.#dependencies.some(maxDependencies),
        dependents,
        changed_at: this.#changedMs === null ? null : formatTimestamp(this.#changedMs),
      };
    }
    return this.#summary;
  }

  /** Works like `summary`, but limits the status, the versions and the counts to the instances of one environment. */
  summaryIn(environment: string | undefined): ServiceSummary {
    const whole = this.summary();
    if (environment === undefined || this.sizeIn(environment) === this.size) return whole;
    if (this.#part?.of === whole && this.#part.environment === environment) return this.#part.summary;
    const counts = { up: 0, unknown: 0, unhealthy: 0 };
    const versions = new Map<string, number>();
    let draining = 0;
    for (const { instance } of this.#entries.values()) {
      const { version, metadata } = instance.registration;
      if (metadata.environment !== environment) continue;
      counts[instance.status]++;
      versions.set(version, (versions.get(version) ?? 0) + 1);
      draining += drained(instance);
    }
    const numbers = numbersOf(counts, draining, newestFirst([...versions.keys()]), (each) => versions.get(each) ?? 0);
    this.#part = { of: whole, environment, summary: { ...whole, ...numbers } };
    return this.#part.summary;
  }

  /** Yields the distinct tags, owners or regions of the service's instances. */
  valuesOf(kind: 'tag' | 'owner' | 'region'): Iterable<string> {
    return (kind === 'tag' ? this.#tags : kind === 'owner' ? this.#owners : this.#regions).all();
  }

  /** Whether the service has the requested status, and each other condition is met by at least one of its instances. */
  meets({ status, tags = [], interface: type, environment, version, metadata }: CatalogConditions): boolean {
    return (
      tags.every((tag) => this.#tags.countOf(tag) > 0) &&
      (type === undefined || this.#interfaces.countOf(type) > 0) &&
      (environment === undefined || this.sizeIn(environment) > 0) &&
      (version === undefined || this.#versions.countOf(version) > 0) &&
      (metadata?.region === undefined || this.#regions.countOf(metadata.region) > 0) &&
      (metadata?.owner === undefined || this.#owners.countOf(metadata.owner) > 0) &&
      (status === undefined || status === (environment === undefined ? this : this.summaryIn(environment)).status)
    );
  }
}

function numbersOf(
  counts: Readonly<Record<Status, number>>,
  draining: number,
  versions: readonly string[],
  countOf: (version: string) => number,
) {
  const { up, unhealthy, unknown } = counts;
  return {
    status: healthOf(counts),
    versions,
    version_counts: Object.fromEntries(versions.map((version) => [version, countOf(version)])),
    instances: up + unhealthy + unknown,
    instances_up: up,
    instances_unhealthy: unhealthy,
    instances_unknown: unknown,
    instances_draining: draining,
  };
}

function idOf({ id }: Entry): string {
  return id;
}

const drained = ({ maintenance }: Instance): number => (maintenance?.draining ? 1 : 0);

type Writable<T> = { -readonly [K in keyof T]: T[K] };

function healthOf({ up, unknown }: Readonly<Record<Status, number>>): Status {
  if (up > 0) return 'up';
  return unknown > 0 ? 'unknown' : 'unhealthy';
}
