import { refuseEarlierAgent } from '../access/limited-readers.ts';
import { pathParameter, queryOf, refuseOtherParameters } from '../http/requests.ts';
import type { Route } from '../http/route.ts';
import { operations } from '../operations.ts';
import {
  createToken,
  deleteToken,
  enrolNode,
  getAudit,
  getNodeInvitationCa,
  getTokenHistory,
  inviteNodes,
  listNodeInvitations,
  listTokens,
  removeNode,
  revokeNodeInvitation,
  updateToken,
  whoAmI,
} from './contract/token-operations.ts';
import { actionRoute, resultRoute, row } from './uncached-routes.ts';

export const tokenRoutes: readonly Route[] = [
  row(whoAmI, async ({ call, headers }, reply) => {
    const identity = await call.run(operations.whoAmI, undefined);
    refuseEarlierAgent(identity, headers);
    reply.send(identity);
  }),
  row(createToken, async (request, reply) => {
    // An ignored `?valid_seconds=60` would make a token that never expires.
    refuseOtherParameters(request, []);
    const token = await request.call.run(operations.createToken, request.body);
    reply.status(201).send(token);
  }),
  resultRoute(listTokens),
  row(updateToken, async (request, reply) => {
    refuseOtherParameters(request, []);
    const name = pathParameter(request, 'token');
    reply.send(await request.call.run(operations.updateToken, { name, body: request.body }));
  }),
  actionRoute(deleteToken, 'token'),
  resultRoute(getTokenHistory),
  row(getAudit, async (request, reply) => {
    refuseOtherParameters(request, getAudit.query);
    reply.send(await request.call.run(operations.audit, queryOf(request)));
  }),
  row(inviteNodes, async (request, reply) => {
    refuseOtherParameters(request, []);
    const invitation = await request.call.run(operations.inviteNodes, request.body);
    reply.status(201).send(invitation);
  }),
  resultRoute(listNodeInvitations),
  actionRoute(revokeNodeInvitation, 'invitation'),
  row(getNodeInvitationCa, async (request, reply) => {
    reply.send(await request.call.run(operations.caOfInvitation, pathParameter(request, 'invitation')));
  }),
  row(enrolNode, async ({ call, body }, reply) => {
    reply.send(await call.run(operations.enrolNode, { body, address: call.source.address }));
  }),
  row(removeNode, async (request, reply) => {
    refuseOtherParameters(request, []);
    reply.send(await request.call.run(operations.removeNode, pathParameter(request, 'node')));
  }),
];
