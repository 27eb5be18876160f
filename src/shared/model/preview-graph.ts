/** Adds a preview to the graph of the API, which lists the own services of each preview apart. */

import type { Sliced } from '../base/slices.ts';
import type { DependencyGraph, Preview } from './dependencies.ts';
import { GraphMaker } from './dependency-graph.ts';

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

/** Puts the own services of a preview in the place of those with the same names. */
export function* addingPreview(graph: DependencyGraph, preview: Preview): Sliced<DependencyGraph> {
  const nodes = new Map([...graph.services, ...preview.services].map((node) => [node.name, node]));
  const verdicts = new Map([...graph.missing, ...preview.missing].map(({ name, verdict }) => [name, verdict]));
  const merged = yield* new GraphMaker().making([...nodes.values()].sort((a, b) => (a.name < b.name ? -1 : 1)));
  return { ...merged, missing: merged.missing.map((each) => ({ ...each, verdict: verdicts.get(each.name) })) };
}
