/**
 * Keeps what the reports need to know about all services of a catalog: the counts of each environment, and the few services
 * that need a closer look. It follows the changes, so a report reads only the services that have changed since the last one.
 */

import type { Sliced } from '../../shared/base/slices.ts';
import { slice } from '../../shared/base/slices.ts';
import { isPreview } from '../../shared/replicated/environment-names.ts';
import type { Environment, Status } from '../../shared/replicated/records.ts';
import { assumedEnvironment } from '../../shared/replicated/records.ts';
import type { ReadonlyCatalog } from '../../state/registry/catalog/catalog.ts';
import type { ListedService } from '../../state/registry/catalog/listed-service.ts';
import type { Covers } from './subject.ts';
import { countsAmong, covering, environmentsOf, nodeAmong } from './subject.ts';
import { findEarlierRows } from './verdict/counted-once.ts';
import { isBesideProduction, isOutsideProduction } from './verdict/needs.ts';
import { mayLackChecks } from './verdict/not-checked.ts';
import { isPlainlyUp, tallying } from './verdict/tally.ts';
/** The numbers of processes. `notChecked` counts the serving ones that nothing checks. */
export type Counts = Record<Status | 'serving' | 'notChecked', number>;

/** The processes of one service in one environment. */
interface Part extends Counts {
  readonly environment: Environment;
}

interface Needs {
  readonly environment: Environment;
  readonly dependencies: readonly string[];
}

export class Totals {
  services = 0;
  readonly counts = noCounts();
  /** The services that have a serving instance that nothing checks. */
  readonly notChecked = new Set<string>();
}

const noCounts = (): Counts => ({ up: 0, unknown: 0, unhealthy: 0, serving: 0, notChecked: 0 });
const countFields = Object.keys(noCounts()) as (keyof Counts)[];
const censuses = new WeakMap<ReadonlyCatalog, Census>();

/** Returns the census of a catalog, with at least the changes that were applied before the call. */
export function* takingCensus(catalog: ReadonlyCatalog): Sliced<Census> {
  const census = censuses.get(catalog) ?? new Census();
  censuses.set(catalog, census);
  yield* census.following(catalog);
  return census;
}

export class Census {
  /** Only the environments that have an instance have an entry. */
  readonly environments = new Map<Environment, Totals>();
  /** The services whose listed instances can need attention. */
  readonly doubtful = new Set<string>();
  /** The services that have no instance in production, where other services can need them. */
  readonly outsideProduction = new Set<string>();
  readonly inPreviews = new Set<string>();
  /** The services that have dependencies in a lasting environment other than production, with those dependencies. */
  readonly #needs = new Map<string, readonly Needs[]>();
  readonly #parts = new Map<string, readonly Part[]>();
  /** A service stays here until it has been counted, because several reports can run in turns, and each can be abandoned. */
  readonly #outdated = new Set<string>();

  *following(catalog: ReadonlyCatalog): Sliced<void> {
    for (const name of catalog.takeChanged() ?? [...this.#parts.keys(), ...catalog.names]) this.#outdated.add(name);
    for (const name of [...this.#outdated]) {
      if (slice.isOver()) yield;
      if (!this.#outdated.has(name)) continue;
      const service = catalog.service(name);
      const { revision, size } = service ?? {};
      this.#store(name, service ? yield* countingParts(service) : [], catalog.service(name));
      const isCurrent = catalog.service(name) === service && service?.revision === revision && service?.size === size;
      setMembership(this.#outdated, name, !isCurrent);
    }
  }

  /** Returns the sum over the environments that pass a test. */
  countsAmong(covers: Covers): Counts {
    const sum = noCounts();
    for (const [environment, { counts }] of this.environments) if (covers(environment)) add(sum, counts, 1);
    return sum;
  }

  /** Returns the listed services that an environment other than production needs, and in which they have no instance. */
  *findingNeededElsewhere(catalog: ReadonlyCatalog): Sliced<ReadonlySet<string>> {
    const found = new Set<string>();
    for (const needs of this.#needs.values())
      for (const { environment, dependencies } of needs) {
        if (slice.isOver(dependencies.length)) yield;
        for (const name of dependencies) if (catalog.service(name)?.sizeIn(environment) === 0) found.add(name);
      }
    return found;
  }

  #store(name: string, parts: readonly Part[], service: ListedService | undefined): void {
    for (const part of this.#parts.get(name) ?? []) this.#count(name, part, -1);
    for (const part of parts) this.#count(name, part, 1);
    if (parts.length > 0) this.#parts.set(name, parts);
    else this.#parts.delete(name);
    const needs = service ? needsBesideProduction(service) : [];
    if (needs.length > 0) this.#needs.set(name, needs);
    else this.#needs.delete(name);
    setMembership(this.doubtful, name, !!service && (!isPlainlyUp(service) || !!service.clashingSpellings()));
    setMembership(this.outsideProduction, name, !!service && isOutsideProduction(service));
    setMembership(this.inPreviews, name, !!service?.environments.some(isPreview));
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

function needsBesideProduction(service: ListedService): Needs[] {
  return service.environments.filter(isBesideProduction).flatMap((environment) => {
    const { dependencies } = nodeAmong(service, covering(environment));
    return dependencies.length > 0 ? { environment, dependencies } : [];
  });
}

function setMembership(names: Set<string>, name: string, isMember: boolean): void {
  if (isMember) names.add(name);
  else names.delete(name);
}

function add(sum: Counts, counts: Counts, sign: 1 | -1): void {
  for (const field of countFields) sum[field] += sign * counts[field];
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
  }
  for (const { status } of findEarlierRows(service, covers)) counts[status]--;
  return counts;
}
