import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { z } from 'zod';
import { adminToken, open, type Secured, startSecured } from '../../security/secured.ts';
import { send } from '../http.ts';

/** The rules are those of docs/reference/api/openapi.yaml in modelcontextprotocol/registry. No address here is contacted. */

const official = 'io.modelcontextprotocol.registry/official';
const line = z.string().regex(/^.{1,100}$/u);
const entry = z.strictObject({
  server: z.strictObject({
    $schema: z.url(),
    name: z
      .string()
      .max(200)
      .regex(/^[a-z\d.-]+\/[\w.-]+$/i),
    title: line,
    description: line,
    version: z.string().max(255),
    remotes: z.tuple([
      z.strictObject({
        type: z.enum(['streamable-http', 'sse']),
        url: z.string().regex(/^https?:\/\/\S+$/),
        headers: z
          .array(z.strictObject({ name: z.string(), isRequired: z.boolean(), isSecret: z.boolean() }))
          .optional(),
      }),
    ]),
  }),
  _meta: z.strictObject({
    [official]: z.strictObject({
      status: z.literal('active'),
      publishedAt: z.iso.datetime(),
      updatedAt: z.iso.datetime(),
      isLatest: z.boolean(),
    }),
  }),
});
const page = z
  .strictObject({
    servers: z.array(entry),
    metadata: z.strictObject({ count: z.int(), nextCursor: z.string().optional() }),
  })
  .refine(({ servers, metadata }) => servers.length === metadata.count);

let member: Secured;

const ask = (path: string, method = 'GET', body?: unknown) => member.ask(adminToken, method, path, body);
const list = async (rest: string) => page.parse((await ask(`/v0.1/servers${rest}`)).body);
const namesIn = ({ servers }: z.infer<typeof page>) => servers.map(({ server }) => `${server.title} ${server.version}`);
const get = async (name: string, version = 'latest') =>
  entry.parse((await ask(`/v0.1/servers/manifest%2F${name}/versions/${version}`)).body).server;
const bodyOf = (name: string, id: string) => ({
  name,
  id,
  version: '1.0.0',
  interfaces: { MCP: `http://${id}.test/mcp` },
  permanent: true,
});

async function register(name: string, id: string, more: object = {}) {
  expect(await ask('/v1/services', 'POST', { ...bodyOf(name, id), ...more })).toMatchObject({ status: 201 });
}

async function drain(name: string, id: string) {
  expect((await ask(`/v1/services/${name}/${id}/maintenance`, 'PATCH', { draining: true })).status).toBe(200);
}

beforeAll(async () => {
  member = await startSecured();
  await register('doc-files', 'a', { version: '1.10.0+b1' });
  await register('doc-files', 'b', { version: '1.9.0' });
  await register('doc-wiki', 'a');
  await register('weather', 'a');
});

afterAll(() => member.stop());

const all = ['doc-files 1.10.0+b1', 'doc-files 1.9.0', 'doc-wiki 1.0.0'];

test.each([
  ['cursor=&include_deleted=true', all],
  ['limit=5000', all],
  ['version=latest', [all[0], all[2]]],
  ['version=1.9.0', [all[1]]],
  ['updated_since=2020-01-01T00:00:00%2B01:00', all],
  ['updated_since=2999-01-01T00:00:00Z', []],
])('lists servers with %s', async (query, expected) => {
  expect(namesIn(await list(`?search=DOC-&${query}`))).toEqual(expected);
});

test('a cursor continues within a service, and keeps the search', async () => {
  const first = await list('?search=doc-&limit=1');
  const second = await list(`?limit=2&cursor=${first.metadata.nextCursor}`);
  expect([first, second].flatMap(namesIn)).toEqual(all);
  expect(second.metadata).toEqual({ count: 2 });
});

test('lists the versions of a server with the last registered first, and finds each', async () => {
  const versions = await list('/manifest%2Fdoc-files/versions');
  expect(namesIn(versions)).toEqual([all[1], all[0]]);
  expect(versions.servers.map(({ _meta }) => _meta[official].isLatest)).toEqual([false, true]);
  expect(await get('doc-files', '1.10.0%2Bb1')).toEqual(await get('doc-files'));
  expect((await get('doc-files', '1.9.0')).remotes).toEqual([{ type: 'streamable-http', url: 'http://b.test/mcp' }]);
});

test('keeps the URL until its instance drains, and uses a draining instance last', async () => {
  const host = async () => new URL((await get('stable')).remotes[0].url).host;
  for (const id of ['m', 'a']) await register('stable', id);
  await register('stable', 'old', { version: '0.9.0' });
  for (const id of ['m', 'a', 'old']) {
    expect(await host()).toBe(`${id}.test`);
    await drain('stable', id);
  }
  expect(await host()).toBe('m.test');
});

test('calls a pre-release the latest version only if there is no stable version', async () => {
  await register('early', 'candidate', { version: '2.0.0-rc.1' });
  expect((await get('early')).version).toBe('2.0.0-rc.1');
  await register('early', 'stable');
  expect((await get('early')).version).toBe('1.0.0');
});

test('omits an instance whose lease has run out', async () => {
  const ttl = { heartbeat_interval: 1, unhealthy_after: 2, remove_after: 600 };
  await register('silent', 'a', { permanent: false, ttl });
  await expect.poll(async () => namesIn(await list('?search=silent'))).toEqual([]);
  await ask('/v1/services/silent/a/heartbeat', 'PUT');
  expect((await get('silent')).name).toBe('manifest/silent');
});

test('omits instances that an editor cannot use', async () => {
  const addresses = ['stdio://tool', 'a.test:80', 'http://a.test/?{secret}', `http://a.test/${'x'.repeat(500)}`];
  for (const [id, MCP] of addresses.entries()) await register('odd', `${id}`, { interfaces: { MCP } });
  await register('odd', 'rest', { interfaces: { REST: 'http://a.test' } });
  await register('odd', 'long', { version: '1.0.0-'.padEnd(256, 'a') });
  expect(namesIn(await list('?search=odd'))).toEqual([]);
});

test('shortens a description, and recognises the transport SSE', async () => {
  const metadata = { description: `a\n\u200bb${'😀'.repeat(200)}` };
  await register('wordy', 'a', { metadata, interfaces: { MCP: 'HTTP://a.test/sse' } });
  expect(await get('wordy')).toMatchObject({
    description: `a b${'😀'.repeat(96)}…`,
    remotes: [{ type: 'sse', url: 'http://a.test/sse' }],
  });
});

test('shows what the check has found, and the names of the required headers', async () => {
  const metadata = { mcp_description: 'Finds pages', mcp_transport: 'sse', mcp_headers: ['X-API-Key'] };
  await register('keyed', 'a', { metadata });
  expect(await get('keyed')).toMatchObject({
    description: 'Finds pages',
    remotes: [{ type: 'sse', headers: [{ name: 'X-API-Key', isRequired: true, isSecret: true }] }],
  });
});

test('rejects the value of a required header, which every reader would see', async () => {
  const body = { ...bodyOf('leaky', 'a'), metadata: { mcp_headers: ['X-API-Key: secret'] } };
  expect(await ask('/v1/services', 'POST', body)).toMatchObject({
    status: 400,
    body: { field: 'metadata.mcp_headers.0' },
  });
});

test.each([
  ['updated', (name: string) => ask(`/v1/services/${name}/a`, 'PATCH', { interfaces: { MCP: 'http://new.test/' } })],
  ['replaced', (name: string) => ask('/v1/services', 'POST', { ...bodyOf(name, 'new'), id: 'a' })],
  ['removed', (name: string) => ask(`/v1/services/${name}/a`, 'DELETE')],
  ['drained', (name: string) => drain(name, 'a')],
])('updated_since finds a server whose URL changes because its instance is %s', async (name, change) => {
  for (const id of ['a', 'new']) await register(name, id);
  const sinceMs = Date.now() + 1;
  const changed = async () => (await list(`?search=${name}&updated_since=${new Date(sinceMs).toISOString()}`)).servers;
  await expect.poll(Date.now, { interval: 1 }).toBeGreaterThan(sinceMs);
  expect(await changed()).toEqual([]);
  await change(name);
  expect(await changed()).toMatchObject([{ server: { remotes: [{ url: expect.stringContaining('new.test') }] } }]);
});

test('lists a service once whose instances fill several pages', async () => {
  await register('many', 'z');
  await Promise.all(
    Array.from({ length: 1_000 }, (_, id) => member.member.registry.register(bodyOf('many', `i${id}`))),
  );
  expect((await list('?search=many')).servers).toMatchObject([{ server: { remotes: [{ url: 'http://z.test/mcp' }] } }]);
});

test.each([
  ['GET', 'servers?limit=0', 400, /limit must/],
  ['GET', 'servers?cursor=abc', 400, /nextCursor/],
  ['GET', 'servers?search=a&search=b', 400, /repeated/],
  ['GET', 'servers?updated_since=today', 400, /updated_since must be a time/],
  ['GET', 'servers/weather/versions', 404, /manifest%2F/],
  ['GET', 'servers/manifest%2Fnone/versions', 404, /No instance of none/],
  ['GET', 'servers/manifest%2Fweather/versions/2.0.0', 404, /latest/],
  ['POST', 'publish', 501, /only reads/],
  ['PUT', 'servers/manifest%2Fweather/versions/1.0.0', 501, /only reads/],
  ['DELETE', 'servers/manifest%2Fweather/versions/1.0.0', 501, /only reads/],
])('%s %s fails with %i', async (method, path, status, message) => {
  expect(await ask(`/v0.1/${path}`, method)).toEqual({ status, body: { error: expect.stringMatching(message) } });
});

test.each(['', '/manifest%2Fweather/versions', '/other/versions/latest'])('/servers%s needs a token', async (path) => {
  for (const token of [null, 'wrong'])
    expect((await member.ask(token, 'GET', `/v0.1/servers${path}`)).status).toBe(401);
});

test('an open member needs no token, but checks the host', async () => {
  const { restPort, stop } = await startSecured({ secure: 'false' });
  onTestFinished(() => stop());
  const statusFor = async (host: string) =>
    (await send(`http://127.0.0.1:${restPort}`, { path: '/v0.1/servers', headers: { host } })).status;
  expect([await statusFor('localhost'), await statusFor('foreign.example.com')]).toEqual([200, 403]);
});

test('permits the origin of VS Code for this API only, and no foreign web page', async () => {
  const editor = 'vscode-file://vscode-app';
  const permission = async (origin: string, method: string, path = '/v0.1/servers') => {
    const headers = { origin, 'access-control-request-method': 'GET' };
    const response = await open(member.url + path, method === 'GET' ? adminToken : null, method, undefined, headers);
    return [response.resume().headers['access-control-allow-origin'], response.statusCode];
  };
  expect(await permission(editor, 'OPTIONS')).toEqual([editor, 204]);
  expect(await permission(editor, 'GET')).toEqual([editor, 200]);
  expect(await permission(editor, 'GET', '/v0.1/servers/none/versions')).toEqual([editor, 404]);
  expect(await permission(editor, 'GET', '/v1/services')).toEqual([undefined, 200]);
  for (const origin of ['https://foreign.test', 'null', 'vscode-webview://page']) {
    for (const method of ['GET', 'OPTIONS']) expect((await permission(origin, method))[0]).toBeUndefined();
  }
});
