import { lowerBound } from '../../base/sorted-keys.ts';
import type { ServiceNode } from '../../model/dependencies.ts';
import type { Instance } from '../../model/machine.ts';
import type { Environment, Metadata, Status } from '../../model/records.ts';
import type { CatalogConditions, ServiceSummary } from '../../model/service.ts';
import type { Dependents } from './dependents.ts';
import { type Renewal, renewed } from './renewal.ts';
import { newestFirst } from './sorted-versions.ts';
import { ValueCounts } from './value-counts.ts';
import { formatTimestamp } from './views.ts';

const noInstances = { up: 0, unknown: 0, unhealthy: 0 };

/** Interface types, owners and tags in the summary of a service, of each kind. */
const maxValues = 20;

/** Dependencies of a service in the catalog and in the graph. 850 registrations can name a million, which take a second to sort. */
const maxDependencies = 1_000;

/** Of an `Entry`: somebody may have kept its instance. */
const isKept = -1;

/** Positions of an `Entry` that is not in the list by id yet, and of one that was removed. */
const isNew = -1;
const isRemoved = -2;

/** With fewer removed entries than this, or than this share of the service, the list can wait for its next reader. */
const sweepFrom = 64;
const sweepShare = 1 / 8;

/**
 * One registration's place in the catalog. It lasts as long as its lease, so a heartbeat touches no index.
 *
 * A heartbeat writes over an instance that nobody was given since the last one. Every member applies every heartbeat:
 * a new object for each would soon be old, and the collections of old objects would be the longest pauses of a large
 * fleet. So `instance` is to be looked at and let go of; whoever keeps it takes it by `handOut`.
 */
export interface Entry {
  readonly id: string;
  instance: Instance;
  /** How often the service's list had been given away when `instance` was made here; or `isKept`. */
  madeAfter: number;
  readonly service: ListedService;
  /** In the service's list by id as of its last reading; or `isNew` or `isRemoved`. */
  position: number;
}

/** The entry's instance, which never changes from now on. */
export function handOut(entry: Entry): Instance {
  entry.madeAfter = isKept;
  return entry.instance;
}

/**
 * One service's instances, and what they are as a whole.
 *
 * The list by id is handed out as it is, and a change after that copies it first. So whoever took the lists of all
 * services at once has one state, for the price of a reference each.
 */
export class ListedService {
  readonly name: string;
  readonly #entries = new Map<string, Entry>();
  /** By id, as of the last reading of the list: with entries that were removed since then, and without new ones. */
  #order: readonly Entry[] = [];
  /** Ids that were added since then. */
  #added: string[] = [];
  readonly #counts: Record<Status, number> = { up: 0, unknown: 0, unhealthy: 0 };
  #draining = 0;
  /** By id; `null` since an instance came or went. */
  #sorted: Instance[] | null = null;
  /** Somebody was given `#sorted`, and counts on it. */
  #isShared = false;
  /** How often the list was given away, and all that is in it. */
  #timesGiven = 0;
  /** Instances by their metadata, which most of them share. Its values are counted once for all of them. */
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
  /** Wall clock of the leader; `null` until a change is applied here. */
  #changedMs: number | null = null;
  #revision = 0;
  #node: ServiceNode | null = null;
  #summary: ServiceSummary | null = null;
  /** The result of `summaryIn` that was needed last. */
  #part: { readonly of: ServiceSummary; readonly environment: string; readonly summary: ServiceSummary } | null = null;

  /** @param total sum of the distinct tags, versions and other values of each service */
  constructor(name: string, dependents: Dependents, total: { values: number }) {
    this.name = name;
    this.#total = total;
    this.#dependents = dependents;
  }

  get size(): number {
    return this.#entries.size;
  }

  /** The greatest that one of its instances has had in this process. */
  get revision(): number {
    return this.#revision;
  }

  /** Instances in each status. */
  get counts(): Readonly<Record<Status, number>> {
    return this.#counts;
  }

  /** Its instances of one environment, in each status. */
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

  /** In no order, and to be looked at only. May be read on after a change. */
  entries(): Iterable<Readonly<Entry>> {
    return this.#entries.values();
  }

  /** Takes an instance whose id is not listed. */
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

  /** Only its lease is renewed. */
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

  /** A reader can see a change of one of its instances. */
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
    // Removed entries take memory until the list is put in order.
    const outdated = this.#order.length + this.#added.length - this.size;
    if (outdated >= Math.max(sweepFrom, this.size * sweepShare)) this.putInOrder();
  }

  #count(instance: Instance, change: 1 | -1): void {
    this.#countStatus(instance, change);
    const { version, interfaces, metadata } = instance.registration;
    this.#countValues(this.#versions, [version], change);
    this.#countValues(this.#interfaces, Object.keys(interfaces), change);
    const sharers = (this.#sharers.get(metadata) ?? 0) + change;
    if (sharers === 0) this.#sharers.delete(metadata);
    else this.#sharers.set(metadata, sharers);
    if (sharers > Math.max(0, change)) return;
    for (const service of this.#countValues(this.#dependencies, metadata.dependencies ?? [], change)) {
      this.#dependents.change(service, this.name, change > 0);
    }
    if (metadata.owner !== undefined) this.#countValues(this.#owners, [metadata.owner], change);
    if (metadata.region !== undefined) this.#countValues(this.#regions, [metadata.region], change);
    if (metadata.tags) this.#countValues(this.#tags, metadata.tags, change);
  }

  /** As `ValueCounts.change`. */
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

  /** Whether its lists are ready to be read. */
  get isInOrder(): boolean {
    return this.#sorted !== null && !this.#dependencies.isOutdated && !this.#versions.isOutdated;
  }

  /** By id. What is listed now: the array and all in it stay as they are. */
  sorted(): readonly Instance[] {
    const sorted = this.#inOrder();
    this.#isShared = true;
    this.#timesGiven++;
    return sorted;
  }

  /** Makes its lists ready to be read. */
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

  /** Inserts the new entries. Sorting all instances of a large service again would block the event loop. */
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
      // It was removed again, or added twice.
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

  /** In the list by id, of the first instance with a greater id. */
  positionAfter(id: string): number {
    this.#inOrder();
    return lowerBound(this.#order, `${id}\0`, idOf);
  }

  /** The same object until something in it changes. */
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

  /** The same object until something in it changes. */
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

  /** As `summary`, with the status, the versions and the numbers of its instances in one environment. */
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

  /** Each tag, owner or region of its instances once. */
  valuesOf(kind: 'tag' | 'owner' | 'region'): Iterable<string> {
    return (kind === 'tag' ? this.#tags : kind === 'owner' ? this.#owners : this.#regions).all();
  }

  /** Whether it has the status, and for each other condition an instance that meets it. */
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
