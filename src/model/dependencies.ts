import { inOneGo, pace, type Sliced } from '../base/slices.ts';
import type { Status } from './records.ts';

/** Status of a whole service: `up` if one instance is up; `missing` if others depend on it and it has no instance. */
export type ServiceHealth = Status | 'missing';

export interface ServiceNode {
  readonly name: string;
  readonly status: ServiceHealth;
  readonly instances: number;
  readonly instances_up: number;
  readonly instances_unhealthy: number;
  /** Services that any of its instances depends on, sorted. */
  readonly dependencies: readonly string[];
}

export interface DependencyEdge {
  readonly from: string;
  readonly to: string;
}

export interface MissingService {
  readonly name: string;
  readonly required_by: readonly string[];
}

/** Which service depends on which. All lists are sorted by name, so all members return the same. */
export interface DependencyGraph {
  readonly services: readonly ServiceNode[];
  readonly edges: readonly DependencyEdge[];
  readonly missing: readonly MissingService[];
  /** For each group of services that depend on each other, a shortest cycle through the first one in the alphabet. */
  readonly cycles: readonly (readonly string[])[];
  /** Services of one level can start together, after those of all earlier levels. A cycle is in one level. */
  readonly startup_order: readonly (readonly string[])[];
}

/** A service that another one depends on, or that depends on it. */
export interface RelatedService {
  readonly name: string;
  readonly status: ServiceHealth;
  readonly instances: number;
  readonly instances_up: number;
  readonly instances_unhealthy: number;
  /** False if it is related only through other services. */
  readonly direct: boolean;
}

const nothing = { status: 'missing', instances: 0, instances_up: 0, instances_unhealthy: 0 } as const;

/** In one response. A few thousand registrations can name a million, which would fill the heap and take a second to sort. */
export const maxMissing = 10_000;

/** As `findingRelated`, in one go. */
export function related(...query: Parameters<typeof findingRelated>): readonly RelatedService[] {
  return inOneGo(findingRelated(...query));
}

/**
 * The services that a service depends on, or those that depend on it, without the service itself. In slices: a few
 * hundred registrations can have half a million dependencies.
 * @param transitive also through other services
 */
export function* findingRelated(
  graph: DependencyGraph,
  name: string,
  direction: 'dependencies' | 'dependents',
  transitive: boolean,
): Sliced<readonly RelatedService[]> {
  const nodes = new Map<string, ServiceNode>();
  for (const node of graph.services) {
    nodes.set(node.name, node);
    if (pace.isOver()) yield;
  }
  const dependents = new Map<string, string[]>();
  for (const { from, to } of direction === 'dependents' ? graph.edges : []) {
    const known = dependents.get(to);
    if (known) known.push(from);
    // A missing service depends on nothing, so the search can only begin with one.
    else if (to === name || nodes.has(to)) dependents.set(to, [from]);
    if (pace.isOver()) yield;
  }
  const next = (each: string) =>
    (direction === 'dependents' ? dependents.get(each) : nodes.get(each)?.dependencies) ?? [];
  /** And whether it is related directly. */
  const found = new Map<string, boolean>();
  let missing = 0;
  const add = (each: string, direct: boolean) => {
    if (!found.has(each) && (nodes.has(each) || missing++ < maxMissing)) found.set(each, direct);
  };
  for (const each of next(name)) {
    add(each, true);
    if (pace.isOver()) yield;
  }
  for (const each of transitive ? found.keys() : []) {
    for (const to of next(each)) {
      add(to, false);
      if (pace.isOver()) yield;
    }
  }
  found.delete(name);
  const services: RelatedService[] = [];
  for (const each of [...found.keys()].sort()) {
    // A spread would make objects that take several times as much memory.
    const { status, instances, instances_up, instances_unhealthy } = nodes.get(each) ?? nothing;
    services.push({
      name: each,
      status,
      instances,
      instances_up,
      instances_unhealthy,
      direct: found.get(each) === true,
    });
    if (pace.isOver()) yield;
  }
  return services;
}
