import { once } from 'node:events';
import { createServer } from 'node:http';
import { text } from 'node:stream/consumers';
import { StdioClientTransport } from '@modelcontextprotocol/client/stdio';
import { createMcpHandler, McpServer } from '@modelcontextprotocol/server';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { ManifestClient } from '../../../src/client/index.ts';
import { Cluster, fastProgram, freePorts } from '../../harness/cluster.ts';
import { call, registration } from '../../harness/rest.ts';
import { connectAgent } from '../../server/api/mcp/agent.ts';

const authToken = 'a-token-of-agents-in-tests';
const headers = { authorization: `Bearer ${authToken}` };
let cluster: Cluster;
let registry: ManifestClient;

beforeAll(async () => {
  const env = { MANIFEST_AUTH_TOKEN: authToken, MANIFEST_ANONYMOUS: 'none' };
  cluster = await Cluster.start({ env, authToken });
  registry = new ManifestClient(cluster.urls, { authToken, timeoutMs: 60_000 });
});
afterAll(async () => {
  await registry?.close();
  await cluster?.stop();
});

function command(urls: string[], token = authToken) {
  const env = { MANIFEST_URL: urls.join(), MANIFEST_AUTH_TOKEN: token };
  return new StdioClientTransport({ command: process.execPath, args: [fastProgram(), 'mcp'], env });
}

async function startWeatherServer() {
  const handler = createMcpHandler(() => {
    const server = new McpServer({ name: 'zephyr', version: '1.0.0' });
    server.registerTool('forecast', { description: 'The weather of the next days' }, () => ({
      content: [{ type: 'text', text: 'sunny' }],
    }));
    return server;
  });
  const url = `http://127.0.0.1:${(await freePorts(1))[0]}/mcp`;
  const server = createServer(async (request, reply) => {
    const given = { method: 'POST', headers: request.headers as Record<string, string>, body: await text(request) };
    const response = await handler.fetch(new Request(url, given));
    reply.writeHead(response.status, Object.fromEntries(response.headers)).end(await response.text());
  });
  await once(server.listen(Number(new URL(url).port), '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  return url;
}

test('needs the token of a reader', async () => {
  expect((await call(cluster.url(0), 'POST', '/mcp', { jsonrpc: '2.0', id: 1, method: 'ping' })).status).toBe(401);
  const { ask } = await connectAgent(command(cluster.urls, 'wrong'), '2025-11-25');
  expect(await ask('find_capability', { task: 'registry' })).toMatchObject({ error: 'unauthorized' });
});

test('an agent finds a server by a tool that a check has listed, and calls it', async () => {
  const interfaces = { MCP: await startWeatherServer() };
  await registry.register(registration('zephyr', 'zephyr-1', { interfaces, checks: [{ type: 'mcp' }] }));
  const { ask } = await connectAgent(`${cluster.url(1)}/mcp`, '2025-11-25', headers);
  const find = async () => (await ask('find_capability', { task: 'will it rain tomorrow?' })).services[0];
  await expect.poll(find).toMatchObject({ service: 'zephyr' });
  const found = await find();
  const { client } = await connectAgent(found.interfaces.MCP);
  expect((await client.callTool({ name: found.tools[0].name })).content).toEqual([{ type: 'text', text: 'sunny' }]);
});

test('the command gives the same answers as a member', async () => {
  const metadata = { owner: 'team-shop', dependencies: ['stock'] };
  await registry.register(registration('shop', 'shop-1', { metadata, permanent: true }));
  await registry.register(registration('stock', 'stock-1', { permanent: true }));
  await call(cluster.url(0), 'DELETE', '/v1/services/stock/stock-1?reason=exit%20code%201', undefined, { headers });
  const overHttp = await connectAgent(`${cluster.url(0)}/mcp`, '2026-07-28', headers);
  const { ask } = await connectAgent(command(cluster.urls));
  for (const [tool, input, expected] of [
    ['list_services', { owner: 'team-shop' }, { services: [{ service: 'shop' }] }],
    ['find_capability', { task: 'stock' }, { down: [{ service: 'stock', reason: 'exit code 1' }] }],
    ['get_service', { service: 'shop' }, { dependency_status: { stock: 'down' } }],
    ['what_breaks', { service: 'stock' }, { dependents: [{ owner: 'team-shop' }] }],
    ['why', { service: 'stock' }, { cause: 'crash' }],
  ] as const) {
    const result = await ask(tool, input);
    expect(result).toMatchObject(expected);
    expect(result).toEqual(await overHttp.ask(tool, input));
  }
  expect((await ask('cluster_status')).problems).toContainEqual(expect.objectContaining({ service: 'stock' }));
});

test('agents learn that a lease has run out, after the leader was killed', async ({ annotate }) => {
  const leader = await cluster.leader();
  const [lost, other] = [cluster.url(leader), cluster.url((leader + 1) % 3)];
  const ttl = { heartbeat_interval: 1, unhealthy_after: 3, remove_after: 600 };
  const uri = 'manifest://services/mailer';
  const overHttp = await connectAgent(`${other}/mcp`, '2026-07-28', headers);
  const current = await connectAgent(command([lost, other]));
  const earlier = await connectAgent(command([lost, other]), '2025-11-25');
  // A member ends its watches if an election takes long.
  const listen = async () => {
    const { closed } = await overHttp.client.listen({ resourceSubscriptions: [uri] });
    closed.then((reason) => (reason === 'remote' ? listen() : undefined)).catch(() => {});
  };
  await listen();
  await current.client.listen({ resourceSubscriptions: [uri] });
  await expect(earlier.client.subscribeResource({ uri: 'mailer' })).rejects.toThrow('manifest://services/NAME');
  await earlier.client.subscribeResource({ uri });
  await registry.register(registration('mailer', 'mailer-1', { ttl }));
  await cluster.kill(leader);

  const latest = async () => (await current.ask('list_changes', { service: 'mailer' })).changes?.[0];
  await expect.poll(latest).toMatchObject({ status: 'unhealthy' });
  const expiredMs = Date.parse((await latest()).at);
  for (const { updates, ask } of [overHttp, current, earlier]) {
    const notified = () => updates.find((each) => each.uri === uri && each.atMs >= expiredMs)?.atMs;
    await expect.poll(notified).toBeDefined();
    await annotate(`notified after ${Number(notified()) - expiredMs} ms`);
    expect((await ask('find_capability', { task: 'mailer' })).services).toEqual([]);
    expect((await ask('list_changes')).cluster_events).toContainEqual(
      expect.objectContaining({ type: 'leader_changed' }),
    );
  }
});

test('cluster_status names the last known problems while the registry has no leader', async () => {
  const survivor = await cluster.leader();
  for (const offset of [1, 2]) await cluster.kill((survivor + offset) % 3);
  const { ask } = await connectAgent(command([cluster.url(survivor)]));
  const statusOfSurvivor = async () =>
    (await call(cluster.url(survivor), 'GET', '/v1/health', undefined, { headers })).body.status;
  await expect.poll(statusOfSurvivor).toBe('unhealthy');
  expect(await ask('cluster_status')).toMatchObject({
    status: 'unhealthy',
    problems: expect.arrayContaining([expect.objectContaining({ service: 'mailer' })]),
    hint: expect.stringContaining('out of date'),
  });
});
