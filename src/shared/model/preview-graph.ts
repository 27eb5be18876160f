/**
 * The graph of the API covers all environments. The reports use these functions to take the previews apart, so that no
 * pull request changes the graph of the other environments.
 */

import type { Sliced } from '../base/slices.ts';
import type { DependencyGraph, MissingService, Preview, ServiceNode } from './dependencies.ts';
import { GraphMaker } from './dependency-graph.ts';

/** Returns the services that run outside the previews, with their counts and dependencies there. */
export function servicesOutsidePreviews(whole: DependencyGraph): readonly ServiceNode[] {
  const inPreviews = new Set(whole.previews?.flatMap(({ services }) => services.map(({ name }) => name)));
  const outside = new Map(whole.outside_previews?.map((node) => [node.name, node]));
  return whole.services.flatMap((node) => {
    const part = outside.get(node.name);
    if (part) return { ...node, ...part };
    return inPreviews.has(node.name) ? [] : node;
  });
}

/** Returns the first preview that runs a service, unless the service also runs outside the previews. */
export function findOnlyPreview({ previews, outside_previews }: DependencyGraph, service: string): Preview | undefined {
  const isService = ({ name }: ServiceNode): boolean => name === service;
  return outside_previews?.some(isService) ? undefined : previews?.find((each) => each.services.some(isService));
}

export function* omittingPreviews(whole: DependencyGraph): Sliced<DependencyGraph> {
  if (!whole.previews) return whole;
  const judged: readonly (ServiceNode | MissingService)[] = [...whole.services, ...whole.missing];
  const verdicts = new Map(judged.map(({ name, verdict }) => [name, verdict]));
  const graph = yield* new GraphMaker().making(servicesOutsidePreviews(whole));
  return { ...graph, missing: graph.missing.map((each) => ({ ...each, verdict: verdicts.get(each.name) })) };
}
