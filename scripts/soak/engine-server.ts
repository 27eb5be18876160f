import { once } from 'node:events';
import { createServer, type Server, type ServerResponse } from 'node:http';
import type { Engine } from '../../src/agent/containers/engine.ts';

/** Serves the part of Docker's API that a host agent reads, on a Unix socket. */
export async function serveEngine(engine: Engine, socketPath: string): Promise<Server> {
  const server = createServer(({ url = '' }, response) => {
    respond(engine, url.replace(/\?.*/, ''), response).catch(() => response.destroy());
  });
  await once(server.listen(socketPath), 'listening');
  return server;
}

async function respond(engine: Engine, path: string, response: ServerResponse): Promise<void> {
  const closed = new AbortController();
  response.once('close', () => closed.abort());
  if (path === '/_ping') {
    response.end('OK');
  } else if (path === '/events') {
    const events = await engine.events(closed.signal);
    response.flushHeaders();
    for await (const event of events) response.write(`${JSON.stringify(event)}\n`);
  } else if (path === '/containers/json') {
    response.end(JSON.stringify(await engine.list(closed.signal)));
  } else {
    const container = await engine.inspect(path.split('/')[2] ?? '', closed.signal);
    response.writeHead(container ? 200 : 404).end(JSON.stringify(container));
  }
}
