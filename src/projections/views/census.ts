/**
 * Keeps what the reports need to know about all services of a catalog: the counts of each environment, and the few services
 * that need a closer look. It follows the changes, so a report reads only the services that have changed since the last one.
 */

import { type Sliced, slice } from '../../shared/base/slices.ts';
import { isPreview } from '../../shared/replicated/environment-names.ts';
import type { Environment, Status } from '../../shared/replicated/records.ts';
import { assumedEnvironment } from '../../shared/replicated/records.ts';
import type { ReadonlyCatalog } from '../../state/registry/catalog/catalog.ts';
import { Dependents } from '../../state/registry/catalog/dependents.ts';
import type { ListedService } from '../../state/registry/catalog/listed-service.ts';
import { ServiceTable } from './service-table.ts';
import type { Covers } from './subject.ts';
import { countsAmong, covering, environmentsOf, listedAmong } from './subject.ts';
import { findEarlierRows } from './verdict/counted-once.ts';
import { findingNeeds } from './verdict/needs.ts';
import { mayLackChecks } from './verdict/not-checked.ts';
import { isPlainlyUp, tallying } from './verdict/tally.ts';
/** The numbers of processes. `notChecked` and `presumed` count only serving ones. */
export type Counts = Record<Status | 'serving' | 'notChecked' | 'presumed', number>;

/** The processes of one service in one environment. */
interface Part extends Counts {
  readonly environment: Environment;
}

interface Counted {
  readonly parts: readonly Part[];
  readonly dependencies: readonly string[];
  readonly dependenciesOfPreviews: readonly string[];
}

export class Totals {
  services = 0;
  readonly counts = noCounts();
  /** The services that have a serving instance that nothing checks. */
  readonly notChecked = new Set<string>();
}

const noCounts = (): Counts => ({ up: 0, unknown: 0, unhealthy: 0, serving: 0, notChecked: 0, presumed: 0 });
const countFields = Object.keys(noCounts()) as (keyof Counts)[];
const none: readonly string[] = [];
const censuses = new WeakMap<ReadonlyCatalog, Census>();

/** Returns the census of a catalog, with at least the changes that were applied before the call. */
export function* takingCensus(catalog: ReadonlyCatalog): Sliced<Census> {
  const census = censuses.get(catalog) ?? new Census(catalog);
  censuses.set(catalog, census);
  yield* census.following();
  return census;
}

export class Census {
  /** Only the environments that have an instance have an entry. */
  readonly environments = new Map<Environment, Totals>();
  /** The services whose listed instances can need attention. */
  readonly doubtful = new Set<string>();
  /** The listed services that have no instance in an environment in which another service needs them. */
  readonly neededElsewhere = new Set<string>();
  readonly inPreviews = new Set<string>();
  /** The dependencies of the previews, which the catalog's own index omits. */
  readonly dependentsInPreviews = new Dependents(() => true, new Set());
  readonly #catalog: ReadonlyCatalog;
  readonly #counted = new ServiceTable<Counted>((name, service, before) => this.#counting(name, service, before));
  /** This table examines each service again after a change of that service or of a dependent. */
  readonly #needed = new ServiceTable<true>((name, service) => this.#examiningNeeds(name, service));

  constructor(catalog: ReadonlyCatalog) {
    this.#catalog = catalog;
  }

  *following(): Sliced<void> {
    yield* this.#counted.following(this.#catalog);
    yield* this.#needed.following(this.#catalog);
  }

  /** Returns the sum over the environments that pass a test. */
  countsAmong(covers: Covers): Counts {
    const sum = noCounts();
    for (const [environment, { counts }] of this.environments) if (covers(environment)) add(sum, counts, 1);
    return sum;
  }

  *#counting(name: string, service: ListedService | undefined, before?: Counted): Sliced<Counted | undefined> {
    const parts = service ? yield* countingParts(service) : [];
    for (const part of before?.parts ?? []) this.#count(name, part, -1);
    for (const part of parts) this.#count(name, part, 1);
    setMembership(this.doubtful, name, !!service && (!isPlainlyUp(service) || !!service.clashingSpellings()));
    setMembership(this.inPreviews, name, !!service?.environments.some(isPreview));
    const dependencies = service?.node().dependencies ?? [];
    this.#needed.outdate(this.#catalog, dependencies.concat(before?.dependencies ?? []));
    if (slice.isOver(dependencies.length)) yield;
    const dependenciesOfPreviews = service && this.inPreviews.has(name) ? yield* listingOfPreviews(service) : none;
    yield* this.#changingDependents(name, before?.dependenciesOfPreviews ?? none, dependenciesOfPreviews);
    return service && { parts, dependencies, dependenciesOfPreviews };
  }

  /** A dependency that stays is never absent, because a reader can look between two slices. */
  *#changingDependents(name: string, before: readonly string[], after: readonly string[]): Sliced<void> {
    if (before.length + after.length === 0) return;
    const [old, current] = [new Set(before), new Set(after)];
    for (const dependency of before.concat(after)) {
      const depends = current.has(dependency);
      if (depends !== old.has(dependency)) this.dependentsInPreviews.change(dependency, name, depends);
      if (slice.isOver()) yield;
    }
  }

  *#examiningNeeds(name: string, service: ListedService | undefined): Sliced<true | undefined> {
    const isLacking: Covers = (each = assumedEnvironment) => !isPreview(each) && !listedAmong(service, covering(each));
    const mayLack =
      service && this.#catalog.dependents.countOf(name) > 0 && [...this.environments.keys()].some(isLacking);
    const isNeeded = !!mayLack && [...(yield* findingNeeds(this.#catalog, name, isLacking))].some(isLacking);
    setMembership(this.neededElsewhere, name, isNeeded);
    return isNeeded || undefined;
  }

  #count(name: string, part: Part, change: 1 | -1): void {
    const totals = this.environments.get(part.environment) ?? new Totals();
    add(totals.counts, part, change);
    setMembership(totals.notChecked, name, change > 0 && part.notChecked > 0);
    totals.services += change;
    if (totals.services > 0) this.environments.set(part.environment, totals);
    else this.environments.delete(part.environment);
  }
}

function setMembership(names: Set<string>, name: string, isMember: boolean): void {
  if (isMember) names.add(name);
  else names.delete(name);
}

function add(sum: Counts, counts: Counts, sign: 1 | -1): void {
  for (const field of countFields) sum[field] += sign * counts[field];
}

/** Returns the distinct dependencies of a service's instances in previews. */
function* listingOfPreviews(service: ListedService): Sliced<readonly string[]> {
  const found = new Set<string>();
  for (const { metadata } of service.profiles()) {
    const { environment, dependencies = [] } = metadata;
    if (isPreview(environment)) for (const each of dependencies) found.add(each);
    if (slice.isOver(1 + dependencies.length)) yield;
  }
  return [...found];
}

function* countingParts(service: ListedService): Sliced<Part[]> {
  const environments = new Set(environmentsOf(service).map((each) => each ?? assumedEnvironment));
  const parts: Part[] = [];
  for (const environment of environments)
    parts.push({ environment, ...(yield* countingAmong(service, covering(environment))) });
  return parts;
}

/** Counts the covered processes of a service. The catalog's own counts are enough for most services. */
export function* countingAmong(service: ListedService | undefined, covers: Covers): Sliced<Counts> {
  const counts = { ...noCounts(), ...countsAmong(service, covers) };
  const isPlain =
    !service ||
    (service.draining + service.counts.unknown === 0 &&
      !service.declaresMinimum &&
      ![...service.profiles()].some((profile) => profile.permanent || mayLackChecks(profile)));
  if (isPlain) return { ...counts, serving: counts.up };
  for (const [environment, tally] of yield* tallying(service)) {
    if (!covers(environment)) continue;
    counts.serving += tally.serving - tally.repeats;
    counts.notChecked += tally.notChecked;
    counts.presumed += tally.presumed;
  }
  for (const { status } of findEarlierRows(service, covers)) counts[status]--;
  return counts;
}
