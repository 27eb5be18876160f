/** These functions prepare the graph of the API for a report. */

import { isPreview } from '../replicated/environment-names.ts';
import type { DependencyGraph } from './dependencies.ts';
import type { Verdict } from './verdict.ts';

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
