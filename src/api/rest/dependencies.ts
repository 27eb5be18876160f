import { findingRelated } from '../../model/dependencies.ts';
import { single } from '../../model/queries/queries.ts';
import { parseName } from '../../model/validation/validation.ts';
import { clientOf } from '../admission/client-address.ts';
import type { ApiOptions } from '../api-options.ts';
import { encodingTurns } from '../encoding.ts';
import { pathParameter, queryOf, readOptions, refuseOtherParameters } from '../http/requests.ts';
import type { RestReply, RestRequest, Route } from '../http/route.ts';
import type { Operation } from './contract/operation.ts';
import { getDependencies, getDependencyGraph, getDependents } from './contract/read-operations.ts';
import { notRegistered, show } from './reads.ts';

/** Who depends on whom: the whole graph, and a service's own relations with the health of each. */
export function dependencyRoutes({ registry, passTokenOn }: ApiOptions): Route[] {
  const graphFor = (request: RestRequest, reply: RestReply) =>
    registry.dependencies(readOptions(request, reply, passTokenOn));
  const row = (operation: Operation, handle: Route['handle']): Route => ({
    operation,
    admission: 'other',
    handle,
  });

  const relations = async (
    request: RestRequest,
    reply: RestReply,
    direction: 'dependencies' | 'dependents',
  ): Promise<RestReply> => {
    const name = parseName(pathParameter(request, 'name'));
    refuseOtherParameters(request, getDependencies.query);
    const transitive = single(queryOf(request), 'transitive') ?? false;
    const result = await graphFor(request, reply);
    const finding = findingRelated(result.value, name, direction, transitive);
    const found = await encodingTurns.inSlices(finding, { client: clientOf(request.ip) });
    const own = result.value.services.find((service) => service.name === name);
    if (!own && found.length === 0)
      throw notRegistered(reply, result, `No instance of service '${name}' is registered.`);
    const body = { name, status: own?.status ?? 'missing', transitive, [direction]: found };
    const ready = direction === 'dependencies' ? { ready: found.every(({ status }) => status === 'up') } : {};
    return show(request, reply, result, [direction, name, transitive], { ...body, ...ready });
  };

  return [
    row(getDependencyGraph, async (request, reply) => {
      refuseOtherParameters(request, getDependencyGraph.query);
      const result = await graphFor(request, reply);
      return show(request, reply, result, ['graph'], result.value);
    }),
    row(getDependencies, (request, reply) => relations(request, reply, 'dependencies')),
    row(getDependents, (request, reply) => relations(request, reply, 'dependents')),
  ];
}
