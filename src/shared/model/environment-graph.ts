/** Derives the graph of one environment from the graph of the API. */

import { inOneGo } from '../base/slices.ts';
import { isPreview } from '../replicated/environment-names.ts';
import type { DependencyGraph } from './dependencies.ts';
import { findPreview, omittingPreviews } from './preview-graph.ts';
import { type Verdict, verdictIn } from './verdict.ts';

/**
 * Returns the subgraph of the services of one environment and their direct dependencies, with their verdicts there.
 * Without an environment, it returns the graph of all environments outside the previews.
 */
export function graphIn(whole: DependencyGraph, environment: string | undefined): DependencyGraph {
  const graph = inOneGo(omittingPreviews(whole, findPreview(whole, environment)));
  if (environment === undefined) return graph;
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

/** Whether callers in a preview reach the service outside that preview. @param verdict is narrowed to `environment` */
export function isBorrowed(verdict: Verdict | undefined, environment: string | undefined): boolean {
  if (!verdict || !isPreview(environment)) return false;
  return verdict.environment !== environment && verdict.state !== 'stopped' && verdict.state !== 'missing';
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
