import { pace, type Sliced } from '../base/slices.ts';
import { type DependencyEdge, type DependencyGraph, maxMissing, type ServiceNode } from './dependencies.ts';

/** Dependencies in a graph. Each takes 50 bytes. If there are more, each service has its share of them. */
const maxEdges = 1_000_000;

/** What does not depend on the health of services. */
type GraphShape = Omit<DependencyGraph, 'services'>;

/** Makes graphs, and keeps the shape of the last: health changes often, and who depends on whom seldom. */
export class GraphMaker {
  #last: { readonly services: readonly ServiceNode[]; readonly shape: GraphShape } | null = null;

  /** @param services by name */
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
  const mostOfEach = total > maxEdges ? Math.ceil(maxEdges / services.length) : total;
  for (const { name, dependencies: all } of services) {
    const dependencies = all.slice(0, mostOfEach);
    if (pace.isOver(1 + dependencies.length)) yield;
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
 * Strongly connected components, each after those that it points to (Tarjan, "Depth-First Search and Linear Graph
 * Algorithms", 1972). Without recursion: a chain of dependencies may be longer than a stack is deep.
 */
function* findingComponents(next: Arrows): Sliced<readonly (readonly string[])[]> {
  const visits = new Map<string, Visit>();
  const open: Visit[] = [];
  const components: string[][] = [];
  for (const root of next.keys()) {
    if (visits.has(root)) continue;
    const path: Visit[] = [];
    const enter = (name: string) => {
      const visit: Visit = { name, order: visits.size, low: visits.size, component: null, arrowsFollowed: 0 };
      visits.set(name, visit);
      open.push(visit);
      path.push(visit);
    };
    enter(root);
    for (let visit = path.at(-1); visit; visit = path.at(-1)) {
      if (pace.isOver()) yield;
      const to = next.get(visit.name)?.[visit.arrowsFollowed++];
      if (to !== undefined) {
        const seen = visits.get(to);
        if (!seen) enter(to);
        else if (!seen.component) visit.low = Math.min(visit.low, seen.order);
        continue;
      }
      path.pop();
      const above = path.at(-1);
      if (above) above.low = Math.min(above.low, visit.low);
      if (visit.low !== visit.order) continue;
      const component: string[] = [];
      for (const member of open.splice(open.lastIndexOf(visit))) member.component = component;
      components.push(component);
    }
  }
  // In the order of their names.
  for (const name of next.keys()) {
    if (pace.isOver()) yield;
    visits.get(name)?.component?.push(name);
  }
  return components;
}

interface Visit {
  readonly name: string;
  /** Of the first visit, among all. */
  readonly order: number;
  /** The least order that a way from here leads back to. */
  low: number;
  /** `null` until all services of the component are found. */
  component: string[] | null;
  arrowsFollowed: number;
}

/** One cycle for each component: one for each service would take quadratic time in a long cycle. */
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

/** Through the first service of a component, breadth first. `null` if it does not depend on itself. */
function* findingShortestCycle(component: readonly string[], next: Arrows): Sliced<readonly string[] | null> {
  const [start = ''] = component;
  const inside = new Set(component);
  const cameFrom = new Map<string, string>();
  const queue = [start];
  for (const name of queue) {
    const arrows = arrowsFrom(name, next);
    if (pace.isOver(1 + arrows.length)) yield;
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
  // Every component comes after those that it points to, so their levels are known.
  for (const component of components) {
    const inside = new Set(component);
    let level = 0;
    for (const name of component) {
      const arrows = arrowsFrom(name, next);
      if (pace.isOver(1 + arrows.length)) yield;
      for (const to of arrows) if (!inside.has(to)) level = Math.max(level, (levelOf.get(to) ?? 0) + 1);
    }
    for (const name of component) levelOf.set(name, level);
  }
  // In the order of their names.
  for (const name of next.keys()) {
    if (pace.isOver()) yield;
    const level = levelOf.get(name) ?? 0;
    const known = levels[level];
    if (known) known.push(name);
    else levels[level] = [name];
  }
  return levels;
}
