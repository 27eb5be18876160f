import { once } from 'node:events';
import { type IncomingMessage, request } from 'node:http';
import { text } from 'node:stream/consumers';
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { CompatOptions } from '../../../../src/server/api/api-options.ts';
import { consulRoutes } from '../../../../src/server/api/consul/routes.ts';
import { recognize } from '../../../../src/server/api/http/fast-path/recognize.ts';
import { RouteTable } from '../../../../src/server/api/http/route.ts';
import { startTestRegistry, type TestRegistry } from '../../../../src/testing/index.ts';

const table = new RouteTable(consulRoutes({ datacenter: 'dc1' } as CompatOptions));
const service = JSON.stringify({ Name: 'db', ID: 'a/b', Address: '10.0.0.1', Check: { TTL: '10m' } });
let registry: TestRegistry;

beforeAll(async () => {
  registry = await startTestRegistry();
  for (const key of ['app/a', 'app/b/']) await fetch(`${registry.url}/v1/kv/${key}`, { method: 'PUT', body: key });
  await fetch(`${registry.url}/v1/agent/service/register`, { method: 'PUT', body: service });
});

afterAll(() => registry.close());

type Headers = Readonly<Record<string, string>>;

async function send(line: string, headers: Headers, body: string) {
  const [method, path] = line.split(' ');
  const all = { ...headers, connection: 'keep-alive', 'x-request-id': 'same' };
  const sent = request(registry.url, { method, path: `/v1/${path}`, headers: all, agent: false }).end(body);
  const [response] = (await once(sent, 'response')) as [IncomingMessage];
  const varying = { date: '', 'x-manifest-index': '' };
  return { status: response.statusCode, headers: { ...response.headers, ...varying }, body: await text(response) };
}

function isFast(line: string, headers: Headers = {}, body = ''): boolean {
  const all = { host: 'localhost', ...headers, ...(body && { 'content-length': body.length }) };
  const lines = Object.entries(all).map(([name, value]) => `${name}: ${value}\r\n`);
  return (
    recognize(Buffer.from(`${line.replace(' ', ' /v1/')} HTTP/1.1\r\n${lines.join('')}\r\n${body}`), table) !== null
  );
}

test.each<[line: string, status: number, headers?: Headers, body?: string]>([
  ['GET kv/app/a', 200],
  ['GET kv/app/a?raw', 200],
  ['GET kv/app/b/', 200],
  ['GET kv/app?recurse', 200],
  ['GET kv/app/?keys&separator=%2F', 200],
  ['GET kv/app/?keys&separator=/', 200],
  ['GET kv/missing', 404],
  ['GET kv/app//a', 301],
  ['GET kv/app/../a', 301],
  ['GET kv/', 400],
  ['GET kv/app/a', 403, { host: 'rebound.example', 'accept-language': 'en' }],
  ['GET kv/app/a', 403, { 'sec-fetch-site': 'cross-site' }],
  ['GET kv/app/a', 400, { 'x-consul-namespace': 'other' }],
  ['PUT kv/app/c?flags=3', 200, { 'content-type': 'text/plain' }, 'no JSON'],
  ['PUT kv/app//c', 400, {}, 'a'],
  ['DELETE kv/app/d?recurse', 200],
  ['GET catalog/node/10.0.0.1', 200],
  ['GET catalog/node/10.0.0.1/', 200],
  ['GET catalog/node/', 400],
  ['GET catalog/nodes?node-meta=a:b&filter=Node+%3D%3D+a', 200],
  ['GET health/state/critical', 200],
  ['GET agent/service/a/b', 200],
  ['GET agent/services', 200, { 'x-forwarded-for': '192.0.2.1' }],
  ['GET agent/health/service/name/db?format=text', 503],
  ['GET status/leader', 200],
  ['GET session/list', 200],
  ['PUT session/renew/00000000-0000-0000-0000-000000000000', 404],
  ['PUT agent/service/register', 200, { 'content-type': 'application/x-www-form-urlencoded' }, service],
  ['PUT agent/service/register', 400, {}, '{'],
  ['PUT agent/check/fail/service:a/b?note=a+b', 200],
])('the fast path serves "%s" with the status %i like Fastify', async (line, status, headers = {}, body = '') => {
  expect(isFast(line, headers, body)).toBe(true);
  const fast = await send(line, headers, body);
  expect(fast.status).toBe(status);
  // This header means nothing to the server, but sends the request to Fastify.
  expect(await send(line, { ...headers, 'proxy-connection': 'keep-alive' }, body)).toEqual(fast);
});

test.each([
  'GET agent/service/register',
  'GET agent/service/register/',
  'GET agent/service/deregister/db',
  'GET agent/service/db?hash=1',
  'GET catalog/nodes?index=1',
  'GET catalog/nodes?token=secret',
  'PUT txn',
])('the fast path leaves "%s" to Fastify', (line) => {
  expect(isFast(line)).toBe(false);
});
