import semver from 'semver';
import { inOneGo } from '../../../src/shared/base/slices.ts';
import type { DependencyGraph, ServiceNode } from '../../../src/shared/model/dependencies.ts';
import { GraphMaker } from '../../../src/shared/model/dependency-graph.ts';
import type { ServiceSummary } from '../../../src/shared/model/service.ts';
import type { Instance } from '../../../src/shared/replicated/machine.ts';
import type { CatalogConditions } from '../../../src/shared/replicated/queries/catalog-queries.ts';
import type { Registration, Status } from '../../../src/shared/replicated/records.ts';

type Listed = Pick<Instance, 'registration' | 'status' | 'maintenance'>;

/** What services are as a whole, found by looking at each of their instances. */
export function nodesOf(instances: Iterable<Listed>): ServiceNode[] {
  return byService(instances).map(([name, own]) => ({
    name,
    status: bestOf(own),
    instances: own.length,
    instances_up: withStatus(own, 'up'),
    instances_unhealthy: withStatus(own, 'unhealthy'),
    dependencies: valuesOf(own, ({ metadata }) => metadata.dependencies ?? []),
  }));
}

/** The catalog, found by looking at each instance. */
export function summariesOf(instances: Iterable<Listed>): ServiceSummary[] {
  const services = byService(instances);
  const needs = (own: readonly Listed[], name: string) =>
    own.some(({ registration }) => registration.metadata.dependencies?.includes(name));
  return services.map(([name, own]) => ({
    name,
    status: bestOf(own),
    versions: semver.rsort([...new Set(own.map(({ registration }) => registration.version))]),
    instances: own.length,
    instances_up: withStatus(own, 'up'),
    instances_unhealthy: withStatus(own, 'unhealthy'),
    instances_unknown: withStatus(own, 'unknown'),
    instances_draining: own.filter(({ maintenance }) => maintenance?.draining).length,
    version_counts: Object.fromEntries(
      valuesOf(own, ({ version }) => [version]).map((version) => [
        version,
        own.filter(({ registration }) => registration.version === version).length,
      ]),
    ),
    interfaces: valuesOf(own, ({ interfaces }) => Object.keys(interfaces)),
    owners: valuesOf(own, ({ metadata }) => metadata.owner ?? []),
    tags: valuesOf(own, ({ metadata }) => metadata.tags ?? []).slice(0, 20),
    dependencies: valuesOf(own, ({ metadata }) => metadata.dependencies ?? []),
    dependents: services.filter(([other, others]) => other !== name && needs(others, name)).length,
    changed_at: null,
  }));
}

/** Whether a summary with all its values meets the conditions. */
export function meetsConditions(
  service: ServiceSummary,
  { status, tags, interface: type, environment, version, metadata }: CatalogConditions,
  instances: readonly Listed[],
) {
  const own = instances.filter(({ registration }) => registration.name === service.name);
  return [
    environment === undefined || own.some(({ registration }) => registration.metadata.environment === environment),
    status === undefined || service.status === status,
    (tags ?? []).every((tag) => service.tags.includes(tag)),
    type === undefined || service.interfaces.includes(type),
    version === undefined || own.some(({ registration }) => registration.version === version),
    metadata?.region === undefined || own.some(({ registration }) => registration.metadata.region === metadata.region),
    metadata?.owner === undefined || service.owners.includes(metadata.owner),
  ].every(Boolean);
}

function valuesOf(instances: readonly Listed[], values: (registration: Registration) => string | readonly string[]) {
  return [...new Set(instances.flatMap(({ registration }) => values(registration)))].sort();
}

function byService(instances: Iterable<Listed>): [string, Listed[]][] {
  const services = new Map<string, Listed[]>();
  for (const instance of instances) {
    const { name } = instance.registration;
    services.set(name, [...(services.get(name) ?? []), instance]);
  }
  return [...services].sort(([a], [b]) => (a < b ? -1 : 1));
}

function bestOf(instances: readonly Listed[]): Status {
  return (['up', 'unknown'] as const).find((each) => withStatus(instances, each) > 0) ?? 'unhealthy';
}

function withStatus(instances: readonly Listed[], wanted: Status): number {
  return instances.filter(({ status }) => status === wanted).length;
}

/** The graph of these instances, made in one go. */
export function graphOf(instances: Iterable<Listed>): DependencyGraph {
  return inOneGo(new GraphMaker().making(nodesOf(instances)));
}
