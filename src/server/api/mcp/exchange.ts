import { createMcpHandler, type McpHttpHandler } from '@modelcontextprotocol/server';
import { createParser } from 'eventsource-parser';
import type { FastifyReply, FastifyRequest } from 'fastify';
import { RegistryError } from '../../../shared/replicated/errors.ts';
import { reportRefusal } from '../access/limited-readers.ts';
import type { Call } from '../call.ts';
import { EventStream } from '../http/event-stream.ts';
import { operations } from '../operations.ts';
import type { McpReader } from './reader.ts';
import { ResourceUpdates, type Subscription, subscriptionIn, withServedResources } from './resources.ts';
import { createServer } from './server.ts';

/** Passes one message to the SDK. Nothing outlives the request, so any member can serve the next request. */
export async function respond(received: object, request: FastifyRequest, reply: FastifyReply): Promise<void> {
  const { call } = request;
  const message = withServedResources(received);
  const handler = handlerFor(call);
  try {
    const response = await pass(message, request, handler);
    const type = response.headers.get('content-type');
    reply.header('cache-control', 'no-store');
    // Only the stream of a subscription stays open.
    const subscription = type === 'text/event-stream' && subscriptionIn(message);
    if (subscription) return await notify(subscription, handler, response, call, reply);
    const text = await response.text();
    if (type) reply.type(type);
    reply.status(response.status).send(text);
  } finally {
    await handler.close();
  }
}

/** Serves the messages of a batch one after another, and sends their responses as one JSON array. */
export async function respondToBatch(
  batch: readonly unknown[],
  request: FastifyRequest,
  reply: FastifyReply,
): Promise<void> {
  const responses: string[] = [];
  const events = createParser({ onEvent: ({ data }) => data !== '' && responses.push(data) });
  const handler = handlerFor(request.call);
  try {
    for (const message of batch) {
      request.call.check();
      // The SDK would serve a nested array as another batch. It refuses `null` as an invalid request.
      const response = await pass(Array.isArray(message) ? null : message, request, handler);
      const text = await response.text();
      if (response.headers.get('content-type') === 'text/event-stream') events.feed(text);
      else if (text !== '') responses.push(text);
    }
  } finally {
    await handler.close();
  }
  reply.header('cache-control', 'no-store');
  // Notifications get no response.
  if (responses.length === 0) reply.status(202).send();
  else reply.type('application/json').send(`[${responses.join(',')}]`);
}

function handlerFor(call: Call): McpHttpHandler {
  // Clients of the revisions of 2025 receive notifications only in a session, and members keep no sessions.
  return createMcpHandler(({ era }) => createServer(() => readerOf(call), { era, canNotify: era === 'modern' }), {
    keepAliveMs: 0,
  });
}

function readerOf(call: Call): McpReader {
  return {
    client: call.client,
    get signal() {
      return call.signal;
    },
    run(operation, input, freshness) {
      // Tools try reports that they can do without, which must not count as refused requests.
      if (call.identity.readLimit && !operation.forLimitedReaders)
        return call.confirmRights().then(() => Promise.reject(reportRefusal(call.identity)));
      return call.run(operation, input, freshness);
    },
    explain: (thrown) => call.explain(thrown),
    async isLimited() {
      try {
        // A gateway must ask a member.
        return (await call.run(operations.whoAmI, undefined)).read_services !== undefined;
      } catch {
        return false;
      }
    },
  };
}

function pass(message: unknown, { headers }: FastifyRequest, handler: McpHttpHandler): Promise<Response> {
  const fields = Object.entries(headers).map(([name, value]): [string, string] => [name, String(value)]);
  const request = new Request('http://localhost/mcp', { method: 'POST', headers: fields });
  return handler.fetch(request, { parsedBody: message });
}

/**
 * Serves the stream of a subscription. When the member stops, the stream ends with the result of the request, as MCP
 * specifies. If the watch fails, the stream ends without a result, which tells the client to listen again.
 */
async function notify(
  subscription: Subscription,
  { notify, close }: McpHttpHandler,
  { body }: Response,
  call: Call,
  reply: FastifyReply,
): Promise<void> {
  const events = await call.run(operations.watch, subscription.hasList ? {} : { services: [...subscription.services] });
  // The watch begins before the acknowledgement, so that the client misses no change after it.
  await events.next();
  const stream = new EventStream(reply, call, '');
  const frames = (body as ReadableStream<Uint8Array>).getReader();
  // The SDK makes one frame for each notification, so none waits in its unlimited queue.
  const sendFrame = async (): Promise<void> => {
    const { value } = await frames.read();
    if (value) await stream.send(value).catch(() => reply.raw.destroy());
  };
  const updates = new ResourceUpdates(subscription, (uri) => {
    if (uri === null) notify.resourcesChanged();
    else notify.resourceUpdated(uri);
    return sendFrame();
  });
  try {
    await sendFrame();
    for (let next = await events.next(); !next.done; next = await events.next()) updates.take(next.value);
  } catch (thrown) {
    call.explain(thrown);
  } finally {
    // A token that has expired or was deleted also aborts the signal, with an error as the reason.
    if (call.signal.aborted && !(call.signal.reason instanceof RegistryError)) {
      await close();
      // The frame with the result can follow that of a last notification.
      await sendFrame();
      await sendFrame();
    }
    stream.close('');
    await events.return?.();
  }
}
