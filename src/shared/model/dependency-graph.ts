import { type Sliced, slice } from '../base/slices.ts';
import { type DependencyEdge, type DependencyGraph, maxMissing, type ServiceNode } from './dependencies.ts';

/**
 * A graph has at most about this many edges, and each edge takes 50 bytes. If the services declare more dependencies,
 * each service keeps only an equal share of this number.
 */
const maxEdges = 1_000_000;

/** The parts of a graph that stay the same when the health of services changes. */
type GraphShape = Omit<DependencyGraph, 'services'>;

/**
 * Builds dependency graphs. It reuses the edges, cycles and start-up order of the last graph while the dependencies are
 * the same, because the health of services changes much more often than their dependencies.
 */
export class GraphMaker {
  #last: { readonly services: readonly ServiceNode[]; readonly shape: GraphShape } | null = null;

  /** @param services must be sorted by name */
  *making(services: readonly ServiceNode[]): Sliced<DependencyGraph> {
    if (!this.#last || !haveSameArrows(this.#last.services, services)) {
      this.#last = { services, shape: yield* shaping(services) };
    }
    const { edges, missing, cycles, startup_order } = this.#last.shape;
    return { services, edges, missing, cycles, startup_order };
  }
}

function haveSameArrows(some: readonly ServiceNode[], others: readonly ServiceNode[]): boolean {
  return (
    some.length === others.length &&
    some.every((node, i) => {
      const other = others[i];
      return node.name === other?.name && areSame(node.dependencies, other.dependencies);
    })
  );
}

function areSame(some: readonly string[], others: readonly string[]): boolean {
  return some === others || (some.length === others.length && some.every((name, i) => name === others[i]));
}

function* shaping(services: readonly ServiceNode[]): Sliced<GraphShape> {
  const names = new Set(services.map(({ name }) => name));
  const edges: DependencyEdge[] = [];
  const requiredBy = new Map<string, string[]>();
  const next = new Map<string, readonly string[]>();
  const total = services.reduce((sum, { dependencies }) => sum + dependencies.length, 0);
  const maxPerService = total > maxEdges ? Math.ceil(maxEdges / services.length) : total;
  for (const { name, dependencies: all } of services) {
    const dependencies = all.slice(0, maxPerService);
    if (slice.isOver(1 + dependencies.length)) yield;
    for (const to of dependencies) {
      edges.push({ from: name, to });
      if (names.has(to)) continue;
      const dependents = requiredBy.get(to);
      if (dependents) dependents.push(name);
      else if (requiredBy.size < maxMissing) requiredBy.set(to, [name]);
    }
    next.set(
      name,
      dependencies.filter((to) => names.has(to)),
    );
  }
  const missing = [...requiredBy.keys()].sort().map((name) => ({ name, required_by: requiredBy.get(name) ?? [] }));
  const components = yield* findingComponents(next);
  return {
    edges,
    missing,
    cycles: yield* findingCycles(components, next),
    startup_order: yield* findingLevels(components, next),
  };
}

type Arrows = ReadonlyMap<string, readonly string[]>;

function arrowsFrom(name: string, next: Arrows): readonly string[] {
  return next.get(name) ?? [];
}

/**
 * Finds the strongly connected components, and lists each component after the components that it points to (Tarjan,
 * "Depth-First Search and Linear Graph Algorithms", 1972). It uses no recursion, because a long chain of dependencies
 * could overflow the stack.
 */
function* findingComponents(next: Arrows): Sliced<readonly (readonly string[])[]> {
  const search = new ComponentSearch(next);
  for (const root of next.keys()) {
    if (search.visits.has(root)) continue;
    search.enter(root);
    while (search.step()) if (slice.isOver()) yield;
  }
  // The keys of `next` are sorted, so this loop fills each component in the order of the names.
  for (const name of next.keys()) {
    if (slice.isOver()) yield;
    search.visits.get(name)?.component?.push(name);
  }
  return search.components;
}

/** The state of Tarjan's depth-first search. It creates the components, but leaves them empty. */
class ComponentSearch {
  readonly visits = new Map<string, Visit>();
  readonly components: string[][] = [];
  readonly #next: Arrows;
  /** The visited services whose component is not complete yet (Tarjan's stack). */
  readonly #open: Visit[] = [];
  /** The services from the root of the search to the current service. */
  readonly #path: Visit[] = [];

  constructor(next: Arrows) {
    this.#next = next;
  }

  enter(name: string): void {
    const order = this.visits.size;
    const visit: Visit = { name, order, low: order, component: null, arrowsFollowed: 0 };
    this.visits.set(name, visit);
    this.#open.push(visit);
    this.#path.push(visit);
  }

  /**
   * Follows the next arrow of the current service, or leaves the service if it has no further arrow.
   * @returns false if the search has already left its root
   */
  step(): boolean {
    const visit = this.#path.at(-1);
    if (!visit) return false;
    const to = this.#next.get(visit.name)?.[visit.arrowsFollowed++];
    if (to === undefined) this.#leave(visit);
    else this.#follow(visit, to);
    return true;
  }

  #follow(visit: Visit, to: string): void {
    const seen = this.visits.get(to);
    if (!seen) this.enter(to);
    else if (!seen.component) visit.low = Math.min(visit.low, seen.order);
  }

  #leave(visit: Visit): void {
    this.#path.pop();
    const above = this.#path.at(-1);
    if (above) above.low = Math.min(above.low, visit.low);
    if (visit.low !== visit.order) return;
    const component: string[] = [];
    for (const member of this.#open.splice(this.#open.lastIndexOf(visit))) member.component = component;
    this.components.push(component);
  }
}

interface Visit {
  readonly name: string;
  /** The number of services that the search visited before this one (Tarjan's index). */
  readonly order: number;
  /** The lowest `order` that the search can get back to from this service (Tarjan's low link). */
  low: number;
  /** This stays `null` until the search has found all services of the component. */
  component: string[] | null;
  arrowsFollowed: number;
}

/** Finds one cycle for each component. A cycle for each service would take quadratic time if the cycle is long. */
function* findingCycles(
  components: readonly (readonly string[])[],
  next: Arrows,
): Sliced<readonly (readonly string[])[]> {
  const cycles: (readonly string[])[] = [];
  for (const component of components) {
    const cycle = yield* findingShortestCycle(component, next);
    if (cycle) cycles.push(cycle);
  }
  return cycles.sort(([a = ''], [b = '']) => (a < b ? -1 : 1));
}

/**
 * Finds a shortest cycle through the first service of a component with a breadth-first search. Returns `null` if the
 * component is a single service that does not depend on itself.
 */
function* findingShortestCycle(component: readonly string[], next: Arrows): Sliced<readonly string[] | null> {
  const [start = ''] = component;
  const inside = new Set(component);
  const cameFrom = new Map<string, string>();
  const queue = [start];
  for (const name of queue) {
    const arrows = arrowsFrom(name, next);
    if (slice.isOver(1 + arrows.length)) yield;
    for (const to of arrows) {
      if (to === start) return wayTo(name, cameFrom);
      if (!inside.has(to) || cameFrom.has(to)) continue;
      cameFrom.set(to, name);
      queue.push(to);
    }
  }
  return null;
}

function wayTo(end: string, cameFrom: ReadonlyMap<string, string>): readonly string[] {
  const way: string[] = [];
  for (let name: string | undefined = end; name !== undefined; name = cameFrom.get(name)) way.push(name);
  return way.reverse();
}

function* findingLevels(
  components: readonly (readonly string[])[],
  next: Arrows,
): Sliced<readonly (readonly string[])[]> {
  const levelOf = new Map<string, number>();
  const levels: string[][] = [];
  // Every component comes after the components that it depends on, so their levels are already known.
  for (const component of components) {
    const inside = new Set(component);
    let level = 0;
    for (const name of component) {
      const arrows = arrowsFrom(name, next);
      if (slice.isOver(1 + arrows.length)) yield;
      for (const to of arrows) if (!inside.has(to)) level = Math.max(level, (levelOf.get(to) ?? 0) + 1);
    }
    for (const name of component) levelOf.set(name, level);
  }
  // The keys of `next` are sorted, so this loop fills each level in the order of the names.
  for (const name of next.keys()) {
    if (slice.isOver()) yield;
    const level = levelOf.get(name) ?? 0;
    const known = levels[level];
    if (known) known.push(name);
    else levels[level] = [name];
  }
  return levels;
}
