import { pathParameter, queryOf, refuseOtherParameters } from '../http/requests.ts';
import type { Route } from '../http/route.ts';
import { operations } from '../operations.ts';
import { row } from './cluster.ts';
import {
  createToken,
  deleteToken,
  getAudit,
  getTokenHistory,
  listTokens,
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
];
