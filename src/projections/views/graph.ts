import type { Sliced } from '../../shared/base/slices.ts';
import type { DependencyGraph } from '../../shared/model/dependencies.ts';
import type { GraphMaker } from '../../shared/model/dependency-graph.ts';
import type { Position } from '../../state/registry/command-executor.ts';
import { listingPreviews } from './previews.ts';
import { addingVerdicts, type Records } from './verdict/index.ts';
import { beyondPreviews } from './verdict/needs.ts';

/** Builds the dependency graph of all services, after the catalog has finished its pending sorting. */
export function* makingGraph(
  records: Records,
  now: Position,
  maker: GraphMaker,
): Sliced<{ readonly value: DependencyGraph; readonly revision: number }> {
  yield* records.catalog.tidying();
  const { revision } = now;
  const { catalog } = records;
  const nodes = catalog.names.flatMap((name) => beyondPreviews(catalog.service(name))?.nodeOutsidePreviews() ?? []);
  const graph = yield* maker.making(nodes);
  const services = yield* addingVerdicts(records, graph.services);
  const missing = yield* addingVerdicts(records, graph.missing);
  const previews = yield* listingPreviews(records);
  return { revision, value: { ...graph, services, missing, ...(previews.length > 0 && { previews }) } };
}
