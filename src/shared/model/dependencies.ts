import { inOneGo, type Sliced, slice } from '../base/slices.ts';
import type { CatalogNode } from '../replicated/queries/catalog-queries.ts';
import type { Environment } from '../replicated/records.ts';
import type { Verdict } from './verdict.ts';

/** A service in the dependency graph, with the verdict that a member adds. */
export interface ServiceNode extends CatalogNode {
  /** Whether the service is up. */
  readonly verdict?: Verdict | undefined;
}

export interface DependencyEdge {
  readonly from: string;
  readonly to: string;
}

export interface MissingService {
  readonly name: string;
  readonly required_by: readonly string[];
  /** The verdict tells a service that is up in a peer region from one that has crashed or never ran. */
  readonly verdict?: Verdict | undefined;
}

/** A preview with the services that it runs itself. It borrows all other services from its base. */
export interface Preview {
  readonly environment: Environment;
  readonly base: Environment;
  /** When the oldest of its listed instances registered, or when it lost a service before that. */
  readonly since: string;
  /** The counts, the dependencies and the verdicts are those in this preview. */
  readonly services: readonly ServiceNode[];
  /** The dependencies that run neither in this preview nor outside the previews. */
  readonly missing: readonly MissingService[];
}

/**
 * The graph shows which service depends on which. All lists are sorted by name, so all members return the same graph.
 * Unless the query names an environment, it covers all of them, and `preview-graph.ts` takes the previews apart.
 */
export interface DependencyGraph {
  readonly services: readonly ServiceNode[];
  readonly edges: readonly DependencyEdge[];
  readonly missing: readonly MissingService[];
  /**
   * Each group of services that depend on each other has one entry: a shortest cycle through the service of the group
   * whose name comes first in the alphabet.
   */
  readonly cycles: readonly (readonly string[])[];
  /**
   * The services of one inner list can start together, after the services of all earlier lists. Services that form a
   * cycle are in the same list.
   */
  readonly startup_order: readonly (readonly string[])[];
  /** The field is absent without previews. */
  readonly previews?: readonly Preview[] | undefined;
  /** The services that run both in a preview and elsewhere, with their counts and dependencies outside the previews. */
  readonly outside_previews?: readonly ServiceNode[] | undefined;
}

/** Asks for the dependencies or the dependents of one service. */
export interface Relations {
  readonly service: string;
  readonly direction: 'dependencies' | 'dependents';
  readonly transitive: boolean;
}

/** A direct or indirect dependency or dependent of the service that a query asks about. */
export interface RelatedService extends Omit<ServiceNode, 'dependencies'> {
  /** This is false if the two services are related only through other services. */
  readonly direct: boolean;
  /** This marks a dependency that the service does not need outside the previews, and that `ready` ignores. */
  readonly only_for_previews?: boolean | undefined;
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
