import { inOneGo } from '../../base/slices.ts';
import { type DependencyGraph, type RelatedService, related } from '../../model/dependencies.ts';
import { GraphMaker } from '../../model/dependency-graph.ts';
import type { Problem } from '../../model/overview.ts';
import type { WatchedRecord } from '../../model/records.ts';
import type { IconName } from '../parts/icon.tsx';
import { iconOfService, isDownInProduction } from '../parts/service-icon.ts';
import type { Drawing } from './drawing.ts';

export interface ShownService {
  readonly icon: IconName;
  /** Such as `3 of 4 up`. */
  readonly state: string;
  /** All its instances are unhealthy. */
  readonly isDown: boolean;
  /** The start-up step, from 1. */
  readonly step: number;
}

/** A service that has failed, and those that need it. */
export type Broken = Pick<Problem, 'service' | 'dependents'>;

/** A service that is gone may have failed because of one that it needed. */
export function neededBy({ name, metadata }: WatchedRecord): readonly Broken[] {
  const others = (metadata.dependencies ?? []).filter((service) => service !== name);
  return others.map((service) => ({ service, dependents: [name] }));
}

/** Keeps the last order, which is the same while only the health of services changes. */
const maker = new GraphMaker();

/**
 * Adds missing services to the others, in the order in which all of them start. Some are not in the graph of the API: those whose
 * last instances expired, and what they needed. Without them, nothing would lead to the service that failed first.
 */
export function withMissing(graph: DependencyGraph, problems: readonly Broken[]): DependencyGraph {
  const registered = new Set(graph.services.map(({ name }) => name));
  /** What each missing service needs, if it is known. */
  const needs = new Map(graph.missing.map(({ name }) => [name, new Set<string>()]));
  for (const { service, dependents } of problems) {
    if (!registered.has(service) && !needs.has(service)) needs.set(service, new Set());
    for (const dependent of dependents.filter((name) => !registered.has(name))) {
      needs.set(dependent, (needs.get(dependent) ?? new Set()).add(service));
    }
  }
  if (needs.size === 0) return graph;
  const counts = { status: 'missing', instances: 0, instances_up: 0, instances_unhealthy: 0 } as const;
  const missing = [...needs].map(([name, dependencies]) => ({ name, ...counts, dependencies: [...dependencies] }));
  const services = [...graph.services, ...missing].sort((one, other) => (one.name < other.name ? -1 : 1));
  return inOneGo(maker.making(services));
}

/** All services by name. */
export function servicesOf(
  { services, startup_order }: DependencyGraph,
  problems: readonly Problem[],
): ReadonlyMap<string, ShownService> {
  const problemOf = new Map(problems.map((problem) => [problem.service, problem]));
  const steps = new Map(startup_order.flatMap((names, i) => names.map((name) => [name, i + 1] as const)));
  return new Map(
    services.map((service) => {
      const { name, instances, instances_up: up } = service;
      const problem = problemOf.get(name);
      const icon = iconOfService(service, problem);
      const all = instances + (problem?.instances_expired ?? 0);
      const where = problem && isDownInProduction(problem) ? ', none in production' : '';
      const upText = `${icon === 'down' ? 'down, ' : ''}${up} of ${all} up${where}${problem?.kind === 'flapping' ? ', keeps failing' : ''}`;
      const state = icon === 'unknown' ? `${instances - up} of ${instances} unknown` : upText;
      const isDown = service.status === 'unhealthy';
      return [name, { icon, state: icon === 'missing' ? icon : state, isDown, step: steps.get(name) ?? 1 }];
    }),
  );
}

/** What happens if a service has no instance any more. */
export interface Outage {
  readonly name: string;
  /** Services that need it, also indirectly. */
  readonly dependents: readonly RelatedService[];
  /** Services that it needs itself, also indirectly. */
  readonly dependencies: readonly RelatedService[];
  /** The names of both. */
  readonly affected: ReadonlySet<string>;
  readonly needed: ReadonlySet<string>;
}

export function outageOf(graph: DependencyGraph, name: string): Outage {
  const dependents = related(graph, name, 'dependents', true);
  const dependencies = related(graph, name, 'dependencies', true);
  const namesOf = (services: readonly RelatedService[]) => new Set(services.map((each) => each.name));
  return { name, dependents, dependencies, affected: namesOf(dependents), needed: namesOf(dependencies) };
}

/** Names of services that others depend on, those with the most dependents first. */
export function mostNeeded({ edges }: DependencyGraph): readonly string[] {
  const dependents = new Map<string, number>();
  for (const { from, to } of edges) if (from !== to) dependents.set(to, (dependents.get(to) ?? 0) + 1);
  return [...dependents].sort(([, one], [, other]) => other - one).map(([name]) => name);
}

/** Nobody can read a diagram of more services. */
const maxDrawn = 1_000;

/** One column for each start-up step. @returns `null` if there are too many services */
export function drawingOf(graph: DependencyGraph, isShown: (name: string) => boolean): Drawing | null {
  const columns = graph.startup_order.map((names, i) => ({ step: i + 1, names: names.filter(isShown) }));
  if (columns.reduce((sum, { names }) => sum + names.length, 0) > maxDrawn) return null;
  const edges = graph.edges.filter(({ from, to }) => from !== to && isShown(from) && isShown(to));
  return {
    columns: columns.filter(({ names }) => names.length > 0),
    lines: edges.map(({ from, to }) => ({ from: to, to: from })),
  };
}
