import { inOneGo, type Sliced, slice } from '../base/slices.ts';
import type { DependencyGraph, RelatedService, ServiceNode } from './responses/dependencies.ts';

export type * from './responses/dependencies.ts';

/** Asks for the dependencies or the dependents of one service. */
export interface Relations {
  readonly service: string;
  readonly direction: 'dependencies' | 'dependents';
  readonly transitive: boolean;
}

const nothing = { status: 'missing', instances: 0, instances_up: 0, instances_unhealthy: 0 } as const;

/**
 * A response names at most this many missing services. A few thousand registrations can name a million dependencies,
 * which would fill the heap and take a second to sort.
 */
export const maxMissing = 10_000;

/** Runs `findingRelated` to its end without pausing, and returns its result. */
export function related(...query: Parameters<typeof findingRelated>): readonly RelatedService[] {
  return inOneGo(findingRelated(...query));
}

/**
 * Finds the services that a service depends on, or the services that depend on it. The result omits the service itself.
 * The generator pauses regularly, because a few hundred registrations can have half a million dependencies.
 * @param transitive whether to include services that are related only through other services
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
    if (slice.isOver()) yield;
  }
  const dependents = direction === 'dependents' ? yield* indexingDependents(graph, nodes, name) : null;
  const next = (each: string) => (dependents ? dependents.get(each) : nodes.get(each)?.dependencies) ?? [];
  /** Maps each related service to whether it is related directly. */
  const found = new Map<string, boolean>();
  let missing = 0;
  const add = (each: string, direct: boolean) => {
    if (!found.has(each) && (nodes.has(each) || missing++ < maxMissing)) found.set(each, direct);
  };
  for (const each of next(name)) {
    add(each, true);
    if (slice.isOver()) yield;
  }
  for (const each of transitive ? found.keys() : []) {
    for (const to of next(each)) {
      add(to, false);
      if (slice.isOver()) yield;
    }
  }
  found.delete(name);
  return yield* describingRelated(found, nodes, missing > 0 ? graph.missing : []);
}

/** Maps each service to the services that depend on it directly. @param start the service at which the search begins */
function* indexingDependents(
  graph: DependencyGraph,
  nodes: ReadonlyMap<string, ServiceNode>,
  start: string,
): Sliced<ReadonlyMap<string, readonly string[]>> {
  const dependents = new Map<string, string[]>();
  for (const { from, to } of graph.edges) {
    const known = dependents.get(to);
    if (known) known.push(from);
    // A missing service depends on nothing, so its dependents matter only if the search begins at that service.
    else if (to === start || nodes.has(to)) dependents.set(to, [from]);
    if (slice.isOver()) yield;
  }
  return dependents;
}

/** @param found maps each related service to whether it is related directly */
function* describingRelated(
  found: ReadonlyMap<string, boolean>,
  nodes: ReadonlyMap<string, ServiceNode>,
  missing: DependencyGraph['missing'],
): Sliced<readonly RelatedService[]> {
  const services: RelatedService[] = [];
  const absent = new Map(missing.map((each) => [each.name, each.verdict]));
  for (const each of [...found.keys()].sort()) {
    // The fields are copied one by one, because objects made by a spread take several times as much memory.
    const { status, instances, instances_up, instances_unhealthy } = nodes.get(each) ?? nothing;
    const verdict = nodes.get(each)?.verdict ?? absent.get(each);
    services.push({
      name: each,
      status,
      instances,
      instances_up,
      instances_unhealthy,
      direct: found.get(each) === true,
      verdict,
    });
    if (slice.isOver()) yield;
  }
  return services;
}
