import { Readable } from 'node:stream';
import { RegistryError } from '../../model/errors.ts';
import { single } from '../../model/queries/queries.ts';
import type { ClusterService, HealthReport } from '../../model/service.ts';
import { parseName } from '../../model/validation/validation.ts';
import { clientOf } from '../admission/client-address.ts';
import type { ApiOptions } from '../api-options.ts';
import { callOptions, pathParameter, queryOf, readOptions, refuseOtherParameters } from '../http/requests.ts';
import type { RestReply, RestRequest, Route } from '../http/route.ts';
import { jsonInSlices } from '../http/sliced-json.ts';
import { ofMember, parseInvitationRequest } from '../operator-requests.ts';
import type { Operation } from './contract/operation.ts';
import {
  drainMember,
  getCluster,
  getFigures,
  getHealth,
  getLiveness,
  getMetrics,
  getReadiness,
  getSnapshot,
  getWatchers,
  inviteMember,
  moveLeadership,
  removeMember,
  undrainMember,
} from './contract/other-operations.ts';

/** For monitoring. Served under any load, except for hashing the state. */
export function operationRoutes({ cluster, metrics, operations, passTokenOn }: ApiOptions): Route[] {
  const row = (operation: Operation, handle: Route['handle'], admission: Route['admission'] = null): Route => ({
    operation,
    admission,
    handle: (request, reply) => handle(request, reply.header('cache-control', 'no-store')),
  });
  return [
    row(getLiveness, async (request, reply) => respond(request, reply, 200, { status: 'alive' })),
    row(getReadiness, async (request, reply) => {
      const { status, reason } = await healthOf(cluster, request, passTokenOn);
      return status === 'healthy'
        ? respond(request, reply, 200, { status: 'ready' })
        : respond(request, reply.header('retry-after', 1), 503, { status: 'not ready', reason: reason ?? 'unknown' });
    }),
    row(getHealth, async (request, reply) => {
      const report = await healthOf(cluster, request, passTokenOn);
      if (report.status === 'healthy') return reply.send(report);
      return reply.status(503).header('retry-after', 1).send(report);
    }),
    row(
      getCluster,
      async (request, reply) => {
        refuseOtherParameters(request, getCluster.query);
        return reply.send(
          await cluster.status({ ...callOptions(request, passTokenOn), stateHash: single(queryOf(request), 'hash') }),
        );
      },
      (request) => (queryOf(request).hash === undefined ? null : 'other'),
    ),
    row(
      getWatchers,
      async (request, reply) => {
        refuseOtherParameters(request, []);
        const watchers = await cluster.watchers(
          parseName(pathParameter(request, 'name')),
          readOptions(request, reply, passTokenOn),
        );
        return reply.type('application/json; charset=utf-8').send(await jsonInSlices(watchers, clientOf(request.ip)));
      },
      'other',
    ),
    row(getFigures, async (request, reply) => reply.send(await cluster.figures(callOptions(request, passTokenOn)))),
    row(getMetrics, async (_request, reply) => {
      if (!metrics) throw new RegistryError('not_found', 'This process has no metrics.');
      return reply.type(metrics.contentType).send(await metrics.render());
    }),
    row(
      getSnapshot,
      async (_request, reply) =>
        reply
          .type('application/octet-stream')
          .send(Readable.from(await ofMember(operations).backUp(), { objectMode: false })),
      'other',
    ),
    row(
      removeMember,
      async (request, reply) => {
        await ofMember(operations).removeMember(memberToChange(request));
        return reply.status(204).send();
      },
      'other',
    ),
    row(
      inviteMember,
      async (request, reply) =>
        reply.status(201).send(await ofMember(operations).invite(parseInvitationRequest(request.body))),
      'other',
    ),
    ...[drainMember, undrainMember].map((operation) =>
      row(
        operation,
        async (request, reply) => {
          await ofMember(operations).drainMember(memberToChange(request), operation === drainMember);
          return reply.status(204).send();
        },
        'other',
      ),
    ),
    row(
      moveLeadership,
      async (request, reply) => {
        await ofMember(operations).moveLeadership(memberToChange(request));
        return reply.status(204).send();
      },
      'other',
    ),
  ];
}

/** An ignored `?dry_run=true` would remove the member for good. @throws RegistryError `invalid_parameter` */
function memberToChange(request: RestRequest): string {
  refuseOtherParameters(request, []);
  return pathParameter(request, 'member');
}

/** A gateway that cannot reach a member reports only that. */
async function healthOf(
  cluster: ClusterService,
  request: RestRequest,
  passTokenOn: boolean,
): Promise<HealthReport | { readonly status: 'unhealthy'; readonly reason: string }> {
  try {
    return await cluster.health(callOptions(request, passTokenOn));
  } catch (error) {
    if (!(error instanceof RegistryError)) throw error;
    return { status: 'unhealthy', reason: error.message };
  }
}

/** Responds with JSON if the request accepts it, otherwise with text. */
function respond(
  request: RestRequest,
  reply: RestReply,
  httpStatus: number,
  facts: { readonly status: string; readonly reason?: string },
): RestReply {
  reply.status(httpStatus).header('vary', 'accept');
  if (request.headers.accept?.includes('json')) return reply.send(facts);
  return reply.type('text/plain; charset=utf-8').send(`${facts.status}${facts.reason ? `: ${facts.reason}` : ''}\n`);
}
