import { pathParameter, queryOf, refuseOtherParameters } from '../http/requests.ts';
import type { Route } from '../http/route.ts';
import { operations } from '../operations.ts';
import { row } from './cluster.ts';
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

export const tokenRoutes: readonly Route[] = [
  row(whoAmI, async ({ call }, reply) => void reply.send(await call.run(operations.whoAmI, undefined))),
  row(createToken, async (request, reply) => {
    // An ignored `?valid_seconds=60` would make a token that never expires.
    refuseOtherParameters(request, []);
    const token = await request.call.run(operations.createToken, request.body);
    reply.status(201).send(token);
  }),
  row(listTokens, async ({ call }, reply) => void reply.send(await call.run(operations.tokens, undefined))),
  row(updateToken, async (request, reply) => {
    refuseOtherParameters(request, []);
    const name = pathParameter(request, 'token');
    reply.send(await request.call.run(operations.updateToken, { name, body: request.body }));
  }),
  row(deleteToken, async (request, reply) => {
    refuseOtherParameters(request, []);
    await request.call.run(operations.deleteToken, pathParameter(request, 'token'));
    reply.status(204).send();
  }),
  row(getTokenHistory, async ({ call }, reply) => void reply.send(await call.run(operations.tokenChanges, undefined))),
  row(getAudit, async (request, reply) => {
    refuseOtherParameters(request, getAudit.query);
    reply.send(await request.call.run(operations.audit, queryOf(request)));
  }),
  row(inviteNodes, async (request, reply) => {
    refuseOtherParameters(request, []);
    const invitation = await request.call.run(operations.inviteNodes, request.body);
    reply.status(201).send(invitation);
  }),
  row(listNodeInvitations, async ({ call }, reply) => {
    reply.send(await call.run(operations.nodeInvitations, undefined));
  }),
  row(revokeNodeInvitation, async (request, reply) => {
    refuseOtherParameters(request, []);
    await request.call.run(operations.revokeNodeInvitation, pathParameter(request, 'invitation'));
    reply.status(204).send();
  }),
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
