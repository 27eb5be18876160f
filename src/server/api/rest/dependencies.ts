import { processScheduler } from '../../../shared/base/runtime/scheduler.ts';
import type { Sliced } from '../../../shared/base/slices.ts';
import { type DependencyGraph, findingRelated, type RelatedService } from '../../../shared/model/dependencies.ts';
import { findOnlyPreview, servicesOutsidePreviews } from '../../../shared/model/preview-graph.ts';
import { single } from '../../../shared/model/queries/queries.ts';
import { parseName } from '../../../shared/model/validation/instance-requests.ts';
import { isOnlyPresumed, serves, type Verdict, verdictFor } from '../../../shared/model/verdict.ts';
import { freshnessOf, pathParameter, queryOf, refuseOtherParameters } from '../http/requests.ts';
import { type RestReply, type RestRequest, type Route, route } from '../http/route.ts';
import { operations } from '../operations.ts';
import { getDependencies, getDependencyGraph, getDependents } from './contract/read-operations.ts';
import { notRegistered, show, statesOf } from './reads.ts';

/** The routes for the whole dependency graph, and for the dependencies and dependents of one service. */
export const dependencyRoutes: readonly Route[] = [
  route(getDependencyGraph, async (request, reply) => {
    refuseOtherParameters(request, getDependencyGraph.query);
    const environment = single(queryOf(request), 'environment');
    const result = await request.call.run(operations.dependencies, { environment }, freshnessOf(request));
    const { services, missing, previews = [] } = result.value;
    const lists = [services, missing, ...previews.flatMap((preview) => [preview.services, preview.missing])];
    return show(request, reply, result, ['graph', environment, ...lists.flatMap(statesOf)], result.value);
  }),
  route(getDependencies, (request, reply) => relations(request, reply, 'dependencies')),
  route(getDependents, (request, reply) => relations(request, reply, 'dependents')),
];

async function relations(
  request: RestRequest,
  reply: RestReply,
  direction: 'dependencies' | 'dependents',
): Promise<void> {
  const name = parseName(pathParameter(request, 'name'));
  refuseOtherParameters(request, getDependencies.query);
  const transitive = single(queryOf(request), 'transitive') ?? false;
  const environment = single(queryOf(request), 'environment');
  const around = { service: name, direction, transitive };
  const result = await request.call.run(operations.dependencies, { environment, around }, freshnessOf(request));
  const graph = result.value;
  const finding =
    direction === 'dependencies'
      ? findingDependencies(graph, name, transitive)
      : findingRelated(graph, name, direction, transitive);
  const found = await processScheduler.inSlices(finding, request.call);
  const own = graph.services.find((service) => service.name === name);
  if (!own && found.length === 0)
    throw notRegistered(
      reply,
      result,
      `No instance of service '${name}' is registered${environment ? ` in ${environment}` : ''}.`,
    );
  const { verdict } = own ?? graph.missing.find((service) => service.name === name) ?? {};
  const body = { name, status: own?.status ?? 'missing', verdict, transitive, [direction]: found };
  const ready = direction === 'dependencies' ? { ready: found.every((each) => isReadyFor(verdict, each)) } : {};
  return show(request, reply, result, [direction, name, transitive, environment, ...statesOf([body, ...found])], {
    ...body,
    ...ready,
  });
}

/** Marks the dependencies that only previews need, unless the service itself runs only in previews. */
function* findingDependencies(
  graph: DependencyGraph,
  name: string,
  transitive: boolean,
): Sliced<readonly RelatedService[]> {
  const all = yield* findingRelated(graph, name, 'dependencies', transitive);
  if (!graph.previews || findOnlyPreview(graph, name)) return all;
  const outside = { ...graph, services: servicesOutsidePreviews(graph) };
  const needed = new Set((yield* findingRelated(outside, name, 'dependencies', transitive)).map((each) => each.name));
  return all.map((each) => (needed.has(each.name) ? each : { ...each, only_for_previews: true }));
}

function isReadyFor(dependent: Verdict | undefined, { status, verdict, only_for_previews }: RelatedService): boolean {
  if (only_for_previews) return true;
  if (!verdict) return status === 'up';
  const reached = verdictFor(dependent, verdict);
  return serves(reached) && !isOnlyPresumed(reached);
}
