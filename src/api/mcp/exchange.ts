import { createMcpHandler, type McpHttpHandler } from '@modelcontextprotocol/server';
import type { FastifyReply, FastifyRequest } from 'fastify';
import { EventStream } from '../http/event-stream.ts';
import { operations } from '../operations.ts';
import type { Call } from '../pipeline.ts';
import { ResourceUpdates, type Subscription, subscriptionIn } from './resources.ts';
import { createServer } from './server.ts';

/** Passes one message to the SDK. Nothing outlives the request, so any member can serve the next one. */
export async function respond(message: object, { headers, call }: FastifyRequest, reply: FastifyReply): Promise<void> {
  // Clients of 2025 receive notifications only in a session.
  const handler = createMcpHandler(({ era }) => createServer(() => call, era === 'modern'), { keepAliveMs: 0 });
  const fields = Object.entries(headers).map(([name, value]): [string, string] => [name, String(value)]);
  try {
    const request = new Request('http://localhost/mcp', { method: 'POST', headers: fields });
    const response = await handler.fetch(request, { parsedBody: message });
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

/** If the watch fails, the stream ends without a result, which tells the client to listen again. */
async function notify(
  subscription: Subscription,
  { notify }: McpHttpHandler,
  { body }: Response,
  call: Call,
  reply: FastifyReply,
): Promise<void> {
  const events = await call.run(operations.watch, subscription.hasList ? {} : { services: [...subscription.services] });
  // Before the acknowledgement, so that the client misses no change after it.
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
    stream.close('');
    await events.return?.();
  }
}
