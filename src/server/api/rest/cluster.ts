import { Readable } from 'node:stream';
import { single } from '../../../shared/model/queries/queries.ts';
import { parseName } from '../../../shared/model/validation/instance-requests.ts';
import { RegistryError } from '../../../shared/replicated/errors.ts';
import type { Readiness } from '../api-options.ts';
import { pathParameter, queryOf, refuseOtherParameters } from '../http/requests.ts';
import type { RestReply, RestRequest, Route } from '../http/route.ts';
import { operations } from '../operations.ts';
import {
  drainMember,
  getCluster,
  getFigures,
  getHealth,
  getLiveness,
  getMetrics,
  getReadiness,
  getServiceMetrics,
  getSnapshot,
  getWatchers,
  inviteMember,
  listInvitations,
  moveLeadership,
  removeMember,
  revokeInvitation,
  undrainMember,
} from './contract/other-operations.ts';
import { sendJson } from './reads.ts';
import { actionRoute, resultRoute, row } from './uncached-routes.ts';

/** The routes for monitoring and for administering the cluster. */
export const clusterRoutes: readonly Route[] = [
  row(getLiveness, (request, reply) => respond(request, reply, 200, { status: 'alive' })),
  row(getReadiness, async (request, reply) => {
    const { status, reason } = await readHealth(request, operations.readiness);
    if (status === 'healthy') respond(request, reply, 200, { status: 'ready' });
    else respond(request, reply.header('retry-after', 1), 503, { status: 'not ready', reason: reason ?? 'unknown' });
  }),
  row(getHealth, async (request, reply) => {
    const report = await readHealth(request, operations.health);
    if (report.status !== 'healthy') reply.status(503).header('retry-after', 1);
    reply.send(report);
  }),
  row(getCluster, async (request, reply) => {
    refuseOtherParameters(request, getCluster.query);
    const operation = single(queryOf(request), 'hash') ? operations.stateHash : operations.status;
    reply.send(await request.call.run(operation, undefined));
  }),
  row(getWatchers, async (request, reply) => {
    refuseOtherParameters(request, []);
    const watchers = await request.call.run(operations.watchers, parseName(pathParameter(request, 'name')));
    await sendJson(request, reply, watchers);
  }),
  resultRoute(getFigures),
  row(getMetrics, async ({ call }, reply) => {
    const { contentType, text } = await call.run(operations.metrics, undefined);
    reply.type(contentType).send(text);
  }),
  row(getServiceMetrics, async ({ call }, reply) => {
    const { contentType, pieces } = await call.run(operations.serviceMetrics, undefined);
    reply.type(contentType).send(Readable.from(pieces, { objectMode: false }));
  }),
  row(getSnapshot, async ({ call }, reply) => {
    const backup = await call.run(operations.backUp, undefined);
    reply.type('application/octet-stream').send(Readable.from(backup, { objectMode: false }));
  }),
  actionRoute(removeMember, 'member'),
  row(inviteMember, async (request, reply) => {
    refuseOtherParameters(request, []);
    const invitation = await request.call.run(operations.invite, request.body);
    reply.status(201).send(invitation);
  }),
  resultRoute(listInvitations),
  actionRoute(revokeInvitation, 'invitation'),
  actionRoute(drainMember, 'member'),
  actionRoute(undrainMember, 'member'),
  actionRoute(moveLeadership, 'member'),
];

/**
 * Returns the health report. A gateway that cannot reach a member reports `unhealthy`, with the error as the reason.
 */
async function readHealth({ call }: RestRequest, operation: typeof operations.readiness): Promise<Readiness> {
  try {
    return await call.run(operation, undefined);
  } catch (error) {
    if (!(error instanceof RegistryError) || error.code === 'unauthorized') throw error;
    return { status: 'unhealthy', reason: error.message };
  }
}

/** Responds with JSON if the request accepts it, otherwise with text. */
function respond(
  request: RestRequest,
  reply: RestReply,
  httpStatus: number,
  facts: { readonly status: string; readonly reason?: string },
): void {
  reply.status(httpStatus).header('vary', 'accept');
  if (request.headers.accept?.includes('json')) reply.send(facts);
  else reply.type('text/plain; charset=utf-8').send(`${facts.status}${facts.reason ? `: ${facts.reason}` : ''}\n`);
}
