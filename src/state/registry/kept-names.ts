/**
 * A caller passes over an environment only if that environment lacks the service. So that an outage moves no calls to another
 * environment, an environment can *keep the name* of a service after its instances have left (docs/environments-reference.md):
 *
 * | who keeps a name | from the departure of an instance that…           | until                                         |
 * | ---------------- | ------------------------------------------------- | --------------------------------------------- |
 * | production       | was listed for an hour, or that has the label     | no environment has had the service for 7 days |
 * |                  | `production` while staging or development runs it |                                               |
 * | a preview        | was its last one, and has crashed or expired      | an hour later                                 |
 *
 * `expect` with the number 0 ends a kept name at once. The copies from each peer region follow production's rule among
 * themselves. The ends are on the lease clock, which a wrong wall clock cannot advance.
 *
 * Members of older releases decide these names by other rules. So without the capability `keptNames`, they are no part of the
 * state's hash and take no revision, and the entry that grants the capability replaces them with those of the leader.
 */

import type { Sliced } from '../../shared/base/slices.ts';
import { isLoss } from '../../shared/replicated/causes/recorded-reasons.ts';
import { isEnvironment, isPreview } from '../../shared/replicated/environment-names.ts';
import type { Capabilities } from '../../shared/replicated/feature-levels.ts';
import type { EventHeader } from '../../shared/replicated/instance-header.ts';
import type { KeptName } from '../../shared/replicated/machine.ts';
import type { Environment } from '../../shared/replicated/records.ts';
import { checkCounts, parsed } from '../instance-encoding/stored-values.ts';
import type { ReadonlyCatalog } from './catalog/catalog.ts';
import type { ListedService } from './catalog/listed-service.ts';
import type { InstanceGroup } from './name-events.ts';
import type { ReadonlyCopies } from './sources/copies.ts';

const hourMs = 3_600_000;
const keptByPreviewMs = hourMs;
const keptByProductionMs = 7 * 24 * hourMs;

/** In the former release, an instance without a label needed this long beside staging or development. */
const formerAgeMs = 600_000;

/** At most this many names can have an end. The others belong to listed services, which the quotas limit. */
export const maxEndingNames = 10_000;

/** Finding the names to drop takes a sort, so each sort frees more than it must. */
const endingNamesAfterDrop = maxEndingNames * 0.8;

/** A command gives this many changes their revisions before it yields. */
const changesPerSlice = 100;

/** Production consists of the instances with its label, and of those without any. */
const labelsOfProduction = ['production', undefined] as const;

const none: readonly never[] = [];

interface Host {
  readonly has: Pick<Capabilities, 'keptNames'>;
  readonly wallMs: number;
  readonly leaseMs: number;
  readonly copies: Pick<ReadonlyCopies, 'of' | 'all'>;
}

export type ReadonlyKeptNames = Pick<KeptNames, 'keeps' | 'of' | 'ofPreviews' | 'all' | 'byUrgency'>;

export class KeptNames {
  readonly #host: Host;
  readonly #catalog: ReadonlyCatalog;
  readonly #announce: (group: InstanceGroup) => void;
  /** The names of each service, by `keyOf`. */
  readonly #byService = new Map<string, Map<string, KeptName>>();
  readonly #ending = new Set<KeptName>();
  /** No name ends before this time. */
  #dueMs = Number.POSITIVE_INFINITY;
  /** The groups that have got their first instance or lost their last one in the current command. */
  #changed: InstanceGroup[] = [];

  /** @param announce gives a change a revision and a name event */
  constructor(host: Host, catalog: ReadonlyCatalog, announce: (group: InstanceGroup) => void) {
    this.#host = host;
    this.#catalog = catalog;
    this.#announce = announce;
  }

  /** @param environment is `undefined` for a name that production keeps for its instances without a label */
  keeps(service: string, environment: Environment | undefined, region?: string): boolean {
    return this.#byService.get(service)?.has(keyOf(environment, region)) ?? false;
  }

  /** Returns the kept names of a service, or `undefined` if it has none. */
  of(service: string): ReadonlyMap<string, KeptName> | undefined {
    return this.#byService.get(service);
  }

  /** The previews that have lost their last instance of a service, each with the time of that loss on the wall clock. */
  get ofPreviews(): readonly { service: string; environment: Environment; lostMs: number }[] {
    const toWallMs = this.#host.wallMs - this.#host.leaseMs - keptByPreviewMs;
    return [...this.#ending].flatMap(({ service, environment, untilLeaseMs = 0 }) =>
      environment && isPreview(environment) ? { service, environment, lostMs: untilLeaseMs + toWallMs } : [],
    );
  }

  all(): KeptName[] {
    return [...this.#byService.values()].flatMap((names) => [...names.values()]);
  }

  /** Returns all names. Those of groups without an instance come first, because they decide lookups already. */
  byUrgency(): KeptName[] {
    const sizeOf = (name: KeptName) => sizeOfGroup(this.#listed(name), name.environment);
    return this.all().sort((one, other) => sizeOf(one) - sizeOf(other));
  }

  /** Takes the event of a local instance or a copy. Its catalog must have the change already. */
  take(event: EventHeader, listed: ListedService | undefined): void {
    const { type, instance, previous } = event;
    if (type === 'status') return;
    const { name: service, datacenter: region, metadata } = instance.registration;
    const { environment } = metadata;
    const hasLeft = type === 'deregistered' || type === 'expired';
    const before = previous?.registration.metadata.environment;
    if (!hasLeft && previous && before === environment) return;

    if (previous && sizeOfGroup(listed, before) === 0) this.#noteChange({ service, environment: before, region });
    if (!hasLeft && sizeOfGroup(listed, environment) === 1) this.#noteChange({ service, environment, region });
    if (hasLeft && this.#earnsName(event, listed)) this.#keep({ service, environment, region });
    else if (isPreview(environment)) this.#delete({ service, environment, region });
    if ((listed?.size ?? 0) > (hasLeft ? 0 : 1)) return;
    // The seven days begin with the departure of a service's last instance, and stop with the arrival of a first one.
    for (const label of labelsOfProduction)
      if (this.keeps(service, label, region)) this.#keep({ service, environment: label, region });
  }

  #earnsName(event: EventHeader, listed: ListedService | undefined): boolean {
    const { registration, registeredAtMs } = event.instance;
    const { environment } = registration.metadata;
    // The removal of a copy does not say whether its original has crashed.
    if (isPreview(environment)) return !registration.datacenter && isLoss(event) && !sizeOfGroup(listed, environment);
    if ((environment ?? 'production') !== 'production') return false;
    // A registration far in the future shows a wrong clock. The age is then unknown, and keeping the name is safe.
    const ageMs = Math.abs(event.atMs - registeredAtMs);
    const hasRival = () =>
      this.#inAnyRegion(registration.name, (each) => each.sizeIn('staging') + each.sizeIn('development') > 0);
    if (environment === 'production') return ageMs >= hourMs || hasRival();
    // A young instance without a label may be a try-out that is about to get its first label.
    if (this.#host.has.keptNames) return ageMs >= hourMs;
    // A member replays the log of the former release, whose users may since have moved the service to another environment.
    return ageMs >= formerAgeMs && hasRival();
  }

  /** Ends the names that an environment keeps for a service, in all regions. */
  retire(service: string, environment: Environment): void {
    const names = [...(this.of(service)?.values() ?? none)];
    for (const name of names) if ((name.environment ?? 'production') === environment) this.#end(name);
  }

  /** Call this when the source of a peer region has been removed. */
  endRegion(region: string): void {
    for (const name of this.all()) if (name.region === region) this.#end(name);
  }

  /** Whether `endingDue` may have work. */
  get isDue(): boolean {
    return this.#host.leaseMs >= this.#dueMs || this.#ending.size > maxEndingNames;
  }

  /** Ends the names whose time is over. If there are too many, it also ends those that would end first. */
  *endingDue(): Sliced<void> {
    const { leaseMs } = this.#host;
    const ending = [...this.#ending];
    const excess = ending.length > maxEndingNames ? ending.length - endingNamesAfterDrop : 0;
    const candidates = excess > 0 ? ending : ending.filter((name) => endOf(name) <= leaseMs);
    for (const [at, name] of candidates.sort(earliestFirst).entries()) {
      if (at >= excess && endOf(name) > leaseMs) break;
      this.#end(name);
      if ((at + 1) % changesPerSlice === 0) yield;
    }
    this.#dueMs = Math.min(...Array.from(this.#ending, endOf));
  }

  get isUnsettled(): boolean {
    return this.#changed.length > 0;
  }

  /** Announces the groups that the current command has begun or emptied. */
  *settling(): Sliced<void> {
    for (const [at, group] of this.#changed.splice(0).entries()) {
      this.#announce(group);
      if ((at + 1) % changesPerSlice === 0) yield;
    }
  }

  restore(names: readonly KeptName[]): void {
    for (const name of names) if (this.#hasRegion(name)) this.#keep(name, name.untilLeaseMs);
  }

  /**
   * Replaces all names with those of the leader. Readers may have missed changes without a revision, and the members may have
   * differed. So `settling` then announces each service whose lookups can depend on a name.
   */
  *adopting(names: readonly KeptName[]): Sliced<void> {
    this.#byService.clear();
    this.#ending.clear();
    this.#changed = [];
    this.restore(names);
    const services = new Set(names.flatMap((name) => (this.#listed(name) ? name.service : [])));
    let count = 0;
    for (const catalog of this.#catalogs()) {
      for (const { name, environments } of catalog.allServices()) {
        if (environments.some((each) => each !== 'production')) services.add(name);
        if (++count % (100 * changesPerSlice) === 0) yield;
      }
    }
    this.#changed = [...services].sort().map((service) => ({ service }));
  }

  #noteChange(group: InstanceGroup): void {
    if (this.#movesCallers(group)) this.#changed.push(group);
  }

  #end(name: KeptName): void {
    this.#delete(name);
    if (this.#movesCallers(name)) this.#announce(name);
  }

  /** No lookup depends on a group unless the service has an instance in another environment. */
  #movesCallers({ service, environment }: InstanceGroup): boolean {
    const labels = (environment ?? 'production') === 'production' ? labelsOfProduction : [environment];
    const sizeInside = (listed: ListedService) => labels.reduce((sum, label) => sum + sizeOfGroup(listed, label), 0);
    return this.#inAnyRegion(service, (listed) => listed.size > sizeInside(listed));
  }

  /** @param knownEndMs the end of a name that was kept earlier */
  #keep({ service, environment, region }: InstanceGroup, knownEndMs?: number): void {
    const isOfPreview = isPreview(environment);
    // Whole seconds let the names of a mass failure end with few searches.
    const latestMs =
      Math.ceil(this.#host.leaseMs / 1_000) * 1_000 + (isOfPreview ? keptByPreviewMs : keptByProductionMs);
    const hasEnd = isOfPreview || !this.#listed({ service, region });
    const untilLeaseMs = hasEnd ? Math.min(knownEndMs ?? latestMs, latestMs) : undefined;
    const name = { service, environment, region, untilLeaseMs };
    this.#delete(name);
    this.#byService.set(service, (this.#byService.get(service) ?? new Map()).set(keyOf(environment, region), name));
    if (hasEnd) this.#ending.add(name);
    this.#dueMs = Math.min(this.#dueMs, endOf(name));
  }

  #delete({ service, environment, region }: InstanceGroup): void {
    const [names, key] = [this.#byService.get(service), keyOf(environment, region)];
    const name = names?.get(key);
    if (!names || !name) return;
    this.#ending.delete(name);
    names.delete(key);
    if (names.size === 0) this.#byService.delete(service);
  }

  #hasRegion({ region }: InstanceGroup): boolean {
    return region === undefined || this.#host.copies.of(region) !== undefined;
  }

  #listed({ service, region }: InstanceGroup): ListedService | undefined {
    return (region === undefined ? this.#catalog : this.#host.copies.of(region))?.service(service);
  }

  #inAnyRegion(service: string, test: (listed: ListedService) => boolean): boolean {
    for (const catalog of this.#catalogs()) {
      const listed = catalog.service(service);
      if (listed && test(listed)) return true;
    }
    return false;
  }

  *#catalogs(): Iterable<ReadonlyCatalog> {
    yield this.#catalog;
    for (const [, catalog] of this.#host.copies.all()) yield catalog;
  }
}

/** @throws Error if the name is damaged */
export function checkedName(name: KeptName): KeptName {
  const { service, environment, region = '', untilLeaseMs = 0 } = name;
  checkCounts(untilLeaseMs);
  if (typeof service === 'string' && typeof region === 'string' && isEnvironment(environment ?? 'production'))
    return name;
  throw new Error(
    `The snapshot is damaged: the name '${service}' is kept by the invalid environment '${environment}'.`,
  );
}

export const parseKeptName = (line: string): KeptName => checkedName(parsed<KeptName>(line));

/** @param environment is `undefined` for the instances without a label */
export function sizeOfGroup(listed: ListedService | undefined, environment: Environment | undefined): number {
  return (environment === undefined ? listed?.withoutEnvironment : listed?.sizeIn(environment)) ?? 0;
}

const keyOf = (environment: string = '', region?: string): string =>
  region === undefined ? environment : `${region}/${environment}`;

const endOf = ({ untilLeaseMs }: KeptName): number => untilLeaseMs ?? Number.POSITIVE_INFINITY;

/** The keys break ties, because a member that has loaded a snapshot has the names in another order. */
function earliestFirst(one: KeptName, other: KeptName): number {
  const textOf = ({ service, environment, region }: KeptName) => `${service} ${keyOf(environment, region)}`;
  return endOf(one) - endOf(other) || (textOf(one) < textOf(other) ? -1 : 1);
}
