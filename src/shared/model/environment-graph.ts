/**
 * Derives the graph of one environment from the graph of the API. That graph omits the previews, and lists their own
 * services apart, so that no pull request changes the graph of the other environments.
 */

import { inOneGo, type Sliced } from '../base/slices.ts';
import type { DependencyGraph, Preview } from './dependencies.ts';
import { GraphMaker } from './dependency-graph.ts';
import { isPreview } from './environment-names.ts';
import { type Verdict, verdictIn } from './verdict.ts';

/** Returns the subgraph of the services of one environment and their direct dependencies, with their verdicts there. */
export function graphIn(whole: DependencyGraph, environment: string | undefined): DependencyGraph {
  if (environment === undefined) return whole;
  const preview = whole.previews?.find((each) => each.environment === environment);
  const graph = preview ? inOneGo(addingPreview(whole, preview)) : whole;
  const narrowed = <T extends { readonly verdict?: Verdict | undefined }>(node: T): T =>
    node.verdict ? { ...node, verdict: verdictIn(node.verdict, environment) } : node;
  const services = graph.services.map(narrowed);
  const running = new Set(services.flatMap(({ name, verdict }) => (verdict?.state === 'stopped' ? [] : name)));
  const edges = graph.edges.filter(({ from }) => running.has(from));
  const missing = graph.missing.map((each) =>
    narrowed({ ...each, required_by: each.required_by.filter((name) => running.has(name)) }),
  );
  return limitGraph({ ...graph, services, edges, missing }, new Set([...running, ...edges.map(({ to }) => to)]));
}

/** Returns a graph that has the service. If the service runs only in previews, the graph includes the first of them. */
export function* findingGraphWith(graph: DependencyGraph, service: string): Sliced<DependencyGraph> {
  const preview = findOnlyPreview(graph, service);
  return preview ? yield* addingPreview(graph, preview) : graph;
}

/** Returns the first preview that runs a service, unless the service also runs outside the previews. */
export function findOnlyPreview({ services, previews }: DependencyGraph, service: string): Preview | undefined {
  const isService = ({ name }: { readonly name: string }): boolean => name === service;
  return previews && !services.some(isService) ? previews.find((each) => each.services.some(isService)) : undefined;
}

/** Whether callers in a preview reach the service outside that preview. @param verdict is narrowed to `environment` */
export function isBorrowed(verdict: Verdict | undefined, environment: string | undefined): boolean {
  if (!verdict || !isPreview(environment)) return false;
  return verdict.environment !== environment && verdict.state !== 'stopped' && verdict.state !== 'missing';
}

/** Puts the own services of a preview in the place of those with the same names. */
function* addingPreview(graph: DependencyGraph, preview: Preview): Sliced<DependencyGraph> {
  const nodes = new Map([...graph.services, ...preview.services].map((node) => [node.name, node]));
  const verdicts = new Map([...graph.missing, ...preview.missing].map(({ name, verdict }) => [name, verdict]));
  const merged = yield* new GraphMaker().making([...nodes.values()].sort((a, b) => (a.name < b.name ? -1 : 1)));
  return { ...merged, missing: merged.missing.map((each) => ({ ...each, verdict: verdicts.get(each.name) })) };
}

export function limitGraph(graph: DependencyGraph, inside: ReadonlySet<string>): DependencyGraph {
  const within = (names: readonly string[]) => names.filter((each) => inside.has(each));
  return {
    services: graph.services.filter((service) => inside.has(service.name)),
    edges: graph.edges.filter(({ from, to }) => inside.has(from) && inside.has(to)),
    missing: graph.missing
      .filter((missing) => inside.has(missing.name))
      .map((missing) => ({ ...missing, required_by: within(missing.required_by) })),
    cycles: graph.cycles.filter((cycle) => cycle.every((each) => inside.has(each))),
    startup_order: graph.startup_order.map(within).filter((level) => level.length > 0),
  };
}
