import { once } from 'node:events';
import { get, type IncomingMessage } from 'node:http';
import { text } from 'node:stream/consumers';
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { CompatOptions } from '../../../../src/server/api/api-options.ts';
import { consulRoutes } from '../../../../src/server/api/consul/routes.ts';
import { recognize } from '../../../../src/server/api/http/fast-path/recognize.ts';
import { RouteTable } from '../../../../src/server/api/http/route.ts';
import { startTestRegistry, type TestRegistry } from '../../../../src/testing/index.ts';

const table = new RouteTable(consulRoutes({ datacenter: 'dc1' } as CompatOptions));
let registry: TestRegistry;

beforeAll(async () => {
  registry = await startTestRegistry();
  for (const key of ['app/a', 'app/b/']) await fetch(`${registry.url}/v1/kv/${key}`, { method: 'PUT', body: key });
});

afterAll(() => registry.close());

async function read(path: string, headers: Record<string, string>) {
  const { hostname, port } = new URL(registry.url);
  const all = { ...headers, connection: 'keep-alive', 'x-request-id': 'same' };
  const request = get({ hostname, port, path, headers: all, agent: false });
  const [response] = (await once(request, 'response')) as [IncomingMessage];
  return { status: response.statusCode, headers: { ...response.headers, date: '' }, body: await text(response) };
}

test.each([
  ['app/a', {}, 200],
  ['app/a?raw', {}, 200],
  ['app/b/', {}, 200],
  ['app?recurse', {}, 200],
  ['app/?keys&separator=%2F', {}, 200],
  ['missing', {}, 404],
  ['app//a', {}, 301],
  ['app/../a', {}, 301],
  ['', {}, 400],
  ['app/a', { host: 'rebound.example', 'accept-language': 'en' }, 403],
])('the fast path reads "%s" with the headers %j like Fastify', async (key, headers, status) => {
  const path = `/v1/kv/${key}`;
  const lines = Object.entries({ host: 'localhost', ...headers }).map(([name, value]) => `${name}: ${value}\r\n`);
  expect(recognize(Buffer.from(`GET ${path} HTTP/1.1\r\n${lines.join('')}\r\n`), table)).not.toBeNull();
  const fast = await read(path, headers);
  expect(fast.status).toBe(status);
  // A header that the fast path does not know sends the request to Fastify.
  expect(await read(path, { ...headers, 'x-unknown': '1' })).toEqual(fast);
});
