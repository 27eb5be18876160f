import type { FastifyReply, FastifyRequest } from 'fastify';
import { isLoopback } from '../../base/loopback.ts';
import { RegistryError } from '../../model/errors.ts';
import type { RestRequest, ServedRoute } from '../http/route.ts';
import { operations } from '../operations.ts';

/** `POST /mcp`. Every message needs the right to read, and a tool runs its operations in the call of its request. */
export const mcpRoute: ServedRoute = {
  endpoint: { method: 'POST', path: '/mcp', prefixes: [''], operation: operations.mcpMessage },
  prepare: refuseForeignPages,
  async handle(request: FastifyRequest, reply: FastifyReply) {
    const { body, call } = request;
    // The messages of a batch would share one place in the budget.
    if (typeof body !== 'object' || body === null || Array.isArray(body)) {
      throw new RegistryError('validation_error', 'The request body must be one JSON-RPC message, and no batch.');
    }
    await call.run(operations.mcpMessage, body);
    // A member without agents does not pay for the SDK at each start.
    const { respond } = await import('./exchange.ts');
    await respond(body, request, reply);
  },
};

/** Browsers would refuse the response anyway, but MCP requires 403. Editors have origins with schemes of their own. */
function refuseForeignPages({ headers: { origin = '', host } }: RestRequest): void {
  if (!/^(https?:|null$)/i.test(origin)) return;
  const page = URL.canParse(origin) ? new URL(origin) : null;
  if (page && (page.host === host || isLoopback(page.hostname))) return;
  const message =
    'Web pages of other origins cannot use MCP here. Connect from a program, without the header "Origin".';
  throw new RegistryError('forbidden', message, { field: 'origin' });
}
