import type { FastifyReply, FastifyRequest } from 'fastify';
import { isLoopback } from '../../../shared/base/loopback.ts';
import { RegistryError } from '../../../shared/replicated/errors.ts';
import { sendError } from '../http/error-responses.ts';
import type { RestReply, RestRequest, ServedRoute } from '../http/route.ts';
import { operations } from '../operations.ts';

/** The only revision with batches. A request without a revision in its headers counts as one of this revision. */
const batchRevision = '2025-03-26';

/** The messages of a batch share one place in the budget, so they are served one after another. */
const maxBatchMessages = 20;

const parseError = -32700;
const invalidRequest = -32600;

/** `POST /mcp`. Every message needs the right to read, and a tool runs its operations in the call of its request. */
export const mcpRoute: ServedRoute = {
  endpoint: { method: 'POST', path: '/mcp', prefixes: [''], operation: operations.mcpMessage },
  prepare: refuseForeignPages,
  sendError: (error, requestId, reply) =>
    error.code === 'validation_error' && /not valid (JSON|UTF-8)/.test(error.message)
      ? sendRpcError(reply, parseError, error.message)
      : sendError(error, requestId, reply),
  async handle(request: FastifyRequest, reply: FastifyReply) {
    const { body, call } = request;
    if (body === undefined)
      return void sendRpcError(reply, parseError, 'The request has no body. Send a JSON-RPC message.');
    const problem = problemOf(request);
    if (problem) return void sendRpcError(reply, invalidRequest, problem);
    await call.run(operations.mcpMessage, body as object);
    // The SDK is loaded here, so that a member without agents starts faster.
    const { respond, respondToBatch } = await import('./exchange.ts');
    await (Array.isArray(body) ? respondToBatch(body, request, reply) : respond(body as object, request, reply));
  },
};

function problemOf({ body, headers }: RestRequest): string | null {
  if (typeof body !== 'object' || body === null)
    return 'The request body must be a JSON-RPC message, which is an object.';
  if (!Array.isArray(body)) return null;
  if ((headers['mcp-protocol-version'] ?? batchRevision) !== batchRevision) {
    return `Only revision ${batchRevision} of MCP has batches. Send each message in its own request.`;
  }
  return body.length >= 1 && body.length <= maxBatchMessages
    ? null
    : `A batch must have 1 to ${maxBatchMessages} messages.`;
}

function sendRpcError(reply: RestReply, code: number, message: string): RestReply {
  return reply
    .status(400)
    .header('cache-control', 'no-store')
    .send({ jsonrpc: '2.0', id: null, error: { code, message } });
}

/** MCP requires 403 for a web page of another origin. Editors are allowed: their origins have schemes of their own. */
function refuseForeignPages({ headers: { origin = '', host } }: RestRequest): void {
  if (!/^(https?:|null$)/i.test(origin)) return;
  const page = URL.parse(origin);
  if (page && (page.host === host || isLoopback(page.hostname))) return;
  const message =
    'Web pages of other origins cannot use MCP here. Connect from a program, without the header "Origin".';
  throw new RegistryError('forbidden', message, { field: 'origin' });
}
