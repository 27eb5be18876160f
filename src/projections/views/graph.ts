import type { Sliced } from '../../shared/base/slices.ts';
import type { DependencyGraph } from '../../shared/model/dependencies.ts';
import type { GraphMaker } from '../../shared/model/dependency-graph.ts';
import type { Position } from '../../state/registry/command-executor.ts';
import { listingPreviews } from './previews.ts';
import { addingVerdicts, type Records } from './verdict/index.ts';

/** Builds the dependency graph of all services, after the catalog has finished its pending sorting. */
export function* makingGraph(
  records: Records,
  now: Position,
  maker: GraphMaker,
): Sliced<{ readonly value: DependencyGraph; readonly revision: number }> {
  yield* records.catalog.tidying();
  const { revision } = now;
  const graph = yield* maker.making(records.catalog.nodes());
  const services = yield* addingVerdicts(records, graph.services);
  const missing = yield* addingVerdicts(records, graph.missing);
  return { revision, value: { ...graph, services, missing, ...(yield* listingPreviews(records)) } };
}
