/** Lists and tests the values that the instances of a service have, such as their tags, also for one environment. */

import { interfaceTypesOf } from '../../../shared/replicated/instance-header.ts';
import type { CatalogConditions, CatalogSummary } from '../../../shared/replicated/queries/catalog-queries.ts';
import { assumedEnvironment, type Status } from '../../../shared/replicated/records.ts';
import type { Profile } from './profiles.ts';
import { ValueCounts } from './value-counts.ts';

/** The most interface types, the most owners and the most tags that the summary of a service lists. */
export const maxValues = 20;

/**
 * The most dependencies of a service that the catalog and the graph show. 850 registrations can name a million
 * dependencies, which would take a second to sort.
 */
export const maxDependencies = 1_000;

export const valuesIn = {
  tag: ({ metadata }) => metadata.tags ?? [],
  owner: ({ metadata: { owner } }) => (owner === undefined ? [] : [owner]),
  region: ({ metadata: { region } }) => (region === undefined ? [] : [region]),
  version: ({ version }) => [version],
  interface: interfaceTypesOf,
} satisfies Record<string, (profile: Profile) => readonly string[]>;

export type ValueKind = keyof typeof valuesIn;

/** What this file reads of a `ListedService`. */
interface Service {
  readonly status: Status;
  profiles(): Iterable<Profile>;
  hasValue(kind: ValueKind, value: string): boolean;
  summaryIn(environment: string): CatalogSummary;
}

/** Production includes the instances without an environment. */
export function profilesIn(service: Service, wanted: string): Profile[] {
  return [...service.profiles()].filter(({ metadata }) => (metadata.environment ?? assumedEnvironment) === wanted);
}

/** Returns the lists of a summary that covers only some profiles. */
export function listsOf(
  profiles: readonly Profile[],
): Pick<CatalogSummary, 'interfaces' | 'owners' | 'tags' | 'dependencies'> {
  const distinct = (listOf: (profile: Profile) => readonly string[], most = maxValues): readonly string[] => {
    const values = new ValueCounts();
    for (const profile of profiles) values.change(listOf(profile), 1);
    return values.some(most);
  };
  return {
    interfaces: distinct(valuesIn.interface),
    owners: distinct(valuesIn.owner),
    tags: distinct(valuesIn.tag),
    dependencies: distinct(({ metadata }) => metadata.dependencies ?? [], maxDependencies),
  };
}

/**
 * Whether a service has the requested status, and each other condition is met by at least one of its instances. With an
 * environment, only the instances in that environment count. The caller checks that there are any.
 */
export function meetsConditions(service: Service, conditions: CatalogConditions): boolean {
  const { status, tags = [], interface: type, environment, version, metadata } = conditions;
  const has = (kind: ValueKind, value: string | undefined): boolean => {
    if (value === undefined) return true;
    if (!service.hasValue(kind, value)) return false;
    const isOwn = (profile: Profile): boolean => valuesIn[kind](profile).some((each) => each === value);
    return environment === undefined || profilesIn(service, environment).some(isOwn);
  };
  return (
    tags.every((tag) => has('tag', tag)) &&
    has('interface', type) &&
    has('version', version) &&
    has('region', metadata?.region) &&
    has('owner', metadata?.owner) &&
    (status === undefined || status === (environment === undefined ? service : service.summaryIn(environment)).status)
  );
}

// A new condition fails to compile here. Test it in `meetsConditions`, and then list it.
null as unknown as keyof CatalogConditions satisfies
  | 'status'
  | 'tags'
  | 'interface'
  | 'environment'
  | 'version'
  | 'metadata';
