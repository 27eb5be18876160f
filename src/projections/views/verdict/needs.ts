/** Finds the environments in which other services need a service. */

import { append } from '../../../shared/base/groups.ts';
import { atMost } from '../../../shared/base/lazy-list.ts';
import { type Sliced, slice } from '../../../shared/base/slices.ts';
import { isPreview } from '../../../shared/replicated/environment-names.ts';
import type { Environment } from '../../../shared/replicated/records.ts';
import type { ReadonlyCatalog } from '../../../state/registry/catalog/catalog.ts';
import type { ListedService } from '../../../state/registry/catalog/listed-service.ts';
import { isLost } from '../../roster/roster.ts';
import { removalOf } from '../service-past.ts';
import { covering, environmentsOf, listedAmong } from '../subject.ts';
import type { Records } from './index.ts';

/** `undefined` stands for the instances without an environment. */
export type Environments = Set<Environment | undefined>;

const productionFirst: readonly Environment[] = ['production', 'staging', 'development'];

/** Sorts environments as reports list them: the standard ones, the separate ones, no environment, and then the previews. */
export function inReportOrder<Key extends Environment | undefined>(environments: Iterable<Key>): Key[] {
  const rankOf = (each: Environment | undefined): number => {
    if (each === undefined) return 4;
    return productionFirst.includes(each) ? productionFirst.indexOf(each) : isPreview(each) ? 5 : 3;
  };
  // `sort` would put `undefined` last without asking.
  return Array.from(environments, (key) => ({ key, rank: rankOf(key) }))
    .sort((one, other) => one.rank - other.rank || (String(one.key) < String(other.key) ? -1 : 1))
    .map(({ key }) => key);
}

/** Returns a service unless it runs only in previews. For alarms, such a service counts as not listed. */
export function beyondPreviews(service: ListedService | undefined): ListedService | undefined {
  return service?.sizeOutsidePreviews ? service : undefined;
}

/**
 * At most this many missing services are examined, and the rest are only counted. A few hundred registrations can name
 * a million missing dependencies.
 */
export const maxMissing = 10_000;

const maxKeyedDependents = 4;

export const examinedMissing = (catalog: ReadonlyCatalog) => atMost(catalog.dependents.missing, maxMissing);

/** Yields each name once. It reads each group only when it is needed, so the caller can pause between two names. */
export function* distinctIn(groups: readonly Iterable<string>[]): Iterable<string> {
  const seen = new Set<string>();
  for (const names of groups)
    for (const name of names) {
      if (!seen.has(name)) yield name;
      seen.add(name);
    }
}

/** Whether the need of a dependent service in one environment counts. */
export type Matters = (environment: Environment | undefined, dependent: string) => boolean;

/** Returns the environments of the listed instances that depend on a service. What a preview lacks raises no alarm. */
export function* findingNeeds(catalog: ReadonlyCatalog, name: string, matters: Matters): Sliced<Environments> {
  const needs: Environments = new Set();
  const known = catalog.dependents.of(name);
  // Small dependents come first. They often show all needs, so that the instances of a large dependent are not read.
  const smallFirst = known?.flatMap((each) => catalog.service(each) ?? []).sort((one, other) => one.size - other.size);
  for (const dependent of smallFirst ?? catalog.allServices()) {
    if (slice.isOver()) yield;
    if (dependent.name === name) continue;
    const environments = environmentsOf(dependent);
    const open = environments.filter((each) => !needs.has(each) && matters(each, dependent.name));
    if (open.length === 0) continue;
    if (known && environments.length === 1) needs.add(environments[0]);
    else if (known || dependent.node().dependencies.includes(name))
      yield* addingNeedsOf(dependent, name, new Set(open), needs);
  }
  for (const each of needs) if (isPreview(each)) needs.delete(each);
  return needs;
}

/**
 * Returns a text that is equal for services with equal needs. It returns `null` if the needs cannot be told without reading
 * instances, because the service has many dependents, or one that runs in several environments.
 */
export function keyOfNeeds(catalog: ReadonlyCatalog, name: string): string | null {
  const known = catalog.dependents.of(name);
  if (!known || known.length > maxKeyedDependents) return null;
  let key = '';
  for (const each of known) {
    const dependent = catalog.service(each);
    const environments = dependent ? environmentsOf(dependent) : [];
    if (environments.length !== 1) return null;
    key += `${environments[0]} `;
  }
  return key;
}

/** The instances are read, because only those in staging may have the dependency, for example for a new feature. */
function* addingNeedsOf(dependent: ListedService, name: string, open: Environments, needs: Environments): Sliced<void> {
  for (const instance of dependent.headers()) {
    const { environment, dependencies = [] } = instance.registration.metadata;
    if (dependencies.includes(name) && open.delete(environment)) needs.add(environment);
    if (open.size === 0) return;
    if (slice.isOver(1 + dependencies.length)) yield;
  }
}

/**
 * Returns which needs can change a verdict on a service that runs outside the previews. A dependent that reports calls to
 * another environment has named that environment in its lookups, so it lacks nothing in its own.
 * @param isSettled is true if the instances of the service give the verdicts on their own environments and on production
 */
export function mattersFor({ calls }: Records, service: ListedService, isSettled: boolean): Matters {
  let crossing: ReadonlySet<string> | undefined;
  return (environment, dependent) => {
    if (!environment || !isBesideProduction(environment) || service.sizeIn(environment) > 0) return !isSettled;
    crossing ??= new Set(
      Array.from(
        calls?.callReports.crossingTo(service.name) ?? [],
        ({ caller }) => `${caller.name} ${caller.environment}`,
      ),
    );
    return !crossing.has(`${dependent} ${environment}`);
  };
}

/** Returns whether an environment has alarms of its own, and is not production. */
function isBesideProduction(environment: Environment | undefined): boolean {
  return environment !== undefined && environment !== 'production' && !isPreview(environment);
}

/** Returns whether all instances name an environment, and none names production. */
export function isOutsideProduction(service: ListedService): boolean {
  return environmentsOf(service).every((each) => each !== undefined && each !== 'production');
}

/** A service whose last instance in an environment has crashed or expired. */
interface LostDependent {
  readonly dependent: string;
  readonly environment: Environment | undefined;
}

/** Maps a service name to the services that depended on it until they were lost. */
export type LostDependents = ReadonlyMap<string, readonly LostDependent[]>;

/**
 * Finds the dependencies of services whose last instance has crashed or expired. A service often fails because a
 * dependency has failed, but its list of dependencies leaves the catalog with its last instance. The overview needs that
 * list to point to the service that failed first.
 */
export function* findingLostDependents({ catalog, rosters, history }: Records): Sliced<LostDependents> {
  const lost = new Map<string, LostDependent[]>();
  for (const { service: dependent, last, environment } of [...rosters.lost]) {
    if (slice.isOver()) yield;
    if (!last || !isLost(last) || listedAmong(catalog.service(dependent), covering(environment))) continue;
    const names =
      last.dependencies?.split(' ') ?? removalOf(last, history)?.instance.registration.metadata.dependencies;
    const entry = { dependent, environment: last.environment };
    for (const name of names ?? []) {
      if (slice.isOver()) yield;
      if (name !== dependent) append(lost, name, entry);
    }
  }
  return lost;
}
