import { inOneGo } from '../../shared/base/slices.ts';
import type { DependencyGraph } from '../../shared/model/dependencies.ts';
import { GraphMaker } from '../../shared/model/dependency-graph.ts';
import type { Problem } from '../../shared/model/overview.ts';
import type { WatchedRecord } from '../../shared/model/results.ts';

/** A failed service, and the services that depend on it. */
export type Broken = Pick<Problem, 'service' | 'dependents'> & Partial<Pick<Problem, 'verdict'>>;

/**
 * Lists the dependencies of a removed instance, each with the instance's service as its dependent. The graph shows
 * them, because the service may have failed because of one of them.
 */
export function neededBy({ name, metadata }: WatchedRecord): readonly Broken[] {
  const others = (metadata.dependencies ?? []).filter((service) => service !== name);
  return others.map((service) => ({ service, dependents: [name] }));
}

/** The maker reuses the last start-up order while only the health of services changes. */
const maker = new GraphMaker();

/**
 * Adds missing services to the graph as nodes, and computes the start-up order again. The graph from the API lacks the
 * services whose last instances expired, and their dependencies. Without them, no line would lead to the service that
 * failed first.
 */
export function withMissing(graph: DependencyGraph, problems: readonly Broken[]): DependencyGraph {
  const registered = new Set(graph.services.map(({ name }) => name));
  /** Maps each missing service to its dependencies, as far as they are known. */
  const needs = new Map(graph.missing.map(({ name }) => [name, new Set<string>()]));
  for (const { service, dependents } of problems) {
    if (!registered.has(service) && !needs.has(service)) needs.set(service, new Set());
    for (const dependent of dependents.filter((name) => !registered.has(name))) {
      needs.set(dependent, (needs.get(dependent) ?? new Set()).add(service));
    }
  }
  if (needs.size === 0) return graph;
  const counts = { status: 'missing', instances: 0, instances_up: 0, instances_unhealthy: 0 } as const;
  const verdicts = new Map([
    ...problems.flatMap(({ service, verdict }) => (verdict ? [[service, verdict] as const] : [])),
    ...graph.missing.map(({ name, verdict }) => [name, verdict] as const),
  ]);
  const missing = [...needs].map(([name, dependencies]) => ({
    name,
    ...counts,
    dependencies: [...dependencies],
    verdict: verdicts.get(name),
  }));
  const services = [...graph.services, ...missing].sort((one, other) => (one.name < other.name ? -1 : 1));
  return inOneGo(maker.making(services));
}
