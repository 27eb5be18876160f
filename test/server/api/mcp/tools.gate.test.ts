import { afterEach, beforeEach, expect, test } from 'vitest';
import { startTestRegistry, type TestRegistry } from '../../../../src/testing/index.ts';
import { call, registration } from '../../../harness/rest.ts';
import { useVirtualTime } from '../../../virtual-time.ts';
import { connectAgent, revisions } from './agent.ts';

useVirtualTime();

let registry: TestRegistry;
const connect = (revision?: string) => connectAgent(`${registry.url}/mcp`, revision);
const interfaces = { MCP: 'http://127.0.0.1:9/mcp' };

async function register(name: string, metadata = {}, more = {}) {
  const body = registration(name, `${name}-1`, { metadata, interfaces, ...more });
  expect((await call(registry.url, 'POST', '/v1/services', body)).status).toBe(201);
}

beforeEach(async () => {
  registry = await startTestRegistry();
  const tools = ['list_cards', 'ping', 7, null, 'version', { name: 'refund', description: 'Gives money back' }];
  await register('billing', { description: 'Charges cards', tools });
});
afterEach(() => registry.close());

test.each(revisions)('%s: has eight short tools that only read, and finds a service by its task', async (revision) => {
  const { client, ask } = await connect(revision);
  const { tools } = await client.listTools();
  expect(tools.map(({ annotations }) => annotations?.readOnlyHint)).toEqual(Array(8).fill(true));
  expect(JSON.stringify(tools).length).toBeLessThan(8_000);
  const task = { task: 'return the money of a buyer', interface: 'mcp', version: null };
  expect((await ask('find_capability', task)).services).toMatchObject([
    { service: 'billing', interfaces, tools: [{ name: 'refund' }, {}, {}], tools_omitted: 1 },
  ]);
  await registry.advance(30_000);
  expect(await ask('find_capability', task)).toEqual({
    services: [],
    down: [{ service: 'billing', description: 'Charges cards', status: 'unhealthy' }],
    hint: expect.stringMatching(/list_services.*list_changes/),
  });
  expect(await ask('get_service', { service: 'billing' })).toMatchObject({ instances: [{ status: 'unhealthy' }] });
  expect(await ask('cluster_status')).toMatchObject({ status: 'healthy', instances: { up: 0, unhealthy: 1 } });
});

test.each([
  ['1500000000', 1],
  ['4000000000', 0],
  ['4000000000.5s', 0],
  ['4000000000000ms', 0],
])('list_changes reads %s as a Unix time', async (since, count) => {
  const { ask } = await connect();
  expect((await ask('list_changes', { since, service: 'billing' })).changes).toHaveLength(count);
});

test('no field of any result has invisible characters', async () => {
  const hidden = 'kernel\u200b up\u{e0041}date\u001b\u202e';
  const metadata = { min_up: 2, description: hidden, owner: hidden, region: hidden, tools: [hidden], [hidden]: hidden };
  for (const id of ['a', 'b']) await register('shop', metadata, { id, interfaces: { [hidden]: hidden } });
  const drain = { draining: true, force: true, reason: hidden };
  expect((await call(registry.url, 'PATCH', '/v1/services/shop/a/maintenance', drain)).status).toBe(200);
  const { client, ask } = await connect();
  const values: Record<string, string> = { service: 'shop', task: 'kernel' };
  const results: unknown[] = [await client.readResource({ uri: 'manifest://services/shop' })];
  for (const { name, inputSchema } of (await client.listTools()).tools) {
    const input = Object.fromEntries((inputSchema.required ?? []).map((key) => [key, values[key]]));
    results.push(await client.callTool({ name, arguments: input }), await ask(name, { [hidden]: hidden }));
  }
  expect(JSON.stringify(results)).not.toMatch(/\p{C}|\\u001b/u);
  expect((await ask('why', { service: 'shop' })).verdict.drained).toMatchObject([{ reason: 'kernel update' }]);
});

test('names direct dependents first, and lists changes', async () => {
  await register('shop', { dependencies: ['billing'] });
  await register('app', { dependencies: ['shop'] });
  const { ask } = await connect();
  expect((await ask('what_breaks', { service: 'billing' })).dependents).toEqual([
    { service: 'shop', status: 'up', direct: true },
    { service: 'app', status: 'up', direct: false },
  ]);
  expect((await ask('list_changes', { since: '1d', service: 'shop', before: 0 })).changes).toMatchObject([
    { type: 'registered', id: 'shop-1' },
  ]);
  expect((await ask('list_changes', { since: '2999-01-01' })).changes).toEqual([]);
});

test('lists every service once over several pages, with the problems first', async () => {
  const namesOf = (prefix: string) => Array.from({ length: 210 }, (_, at) => `${prefix}-${100 + at}`);
  const [failing, healthy] = [namesOf('z'), namesOf('a')];
  const metadata = { description: 'x'.repeat(100) };
  await Promise.all(failing.map((name) => register(name, metadata)));
  await registry.advance(30_000);
  await Promise.all(healthy.map((name) => register(name, metadata)));
  await Promise.all(namesOf('copy').map((id) => register('a-100', metadata, { id })));
  const { ask } = await connect();
  const pages = [await ask('list_services')];
  while (pages.at(-1).next_cursor) pages.push(await ask('list_services', { cursor: pages.at(-1).next_cursor }));
  expect(pages.map(({ services }) => services.length)).toEqual([200, 200, 21]);
  const [first, ...rows] = pages.flatMap(({ services }) => services);
  expect(first).toEqual({
    service: 'billing',
    shortage: 'its only instance is not serving: billing-1 is unhealthy',
    status: 'unhealthy',
    verdict: 'down',
    problem: 'down',
    description: 'Charges cards',
  });
  expect(rows.map(({ service }) => service)).toEqual([...failing, ...healthy]);
  expect(new Set(rows.map(({ description }) => description))).toEqual(new Set([`${'x'.repeat(79)}…`]));
  expect(await ask('cluster_status')).toMatchObject({ problems_omitted: 181 });
});

test('names a service as down only if no instance that the caller reaches and that meets the filters is up', async () => {
  await register('mailer', { environment: 'production' });
  await registry.advance(30_000);
  await register('mailer', { environment: 'staging' }, { id: 'mailer-2' });
  const { ask } = await connect();
  expect((await ask('find_capability', { task: 'mailer', environment: 'staging' })).down).toBeUndefined();
  expect(await ask('find_capability', { task: 'mailer' })).toMatchObject({
    services: [],
    down: [{ service: 'mailer' }],
  });
  const inProduction = await ask('find_capability', { task: 'mailer', environment: 'production' });
  expect(inProduction.down).toMatchObject([{ service: 'mailer' }]);
});

test('waits for a version', async () => {
  const { ask } = await connect();
  const wanted = { service: 'billing', version: '^2' };
  expect(await ask('wait_for', { ...wanted, timeout_seconds: 0 })).toMatchObject({ ready: false });
  const waiting = ask('wait_for', { ...wanted, timeout_seconds: 600 });
  const watchers = async () => (await call(registry.url, 'GET', '/v1/services/billing/watchers')).body;
  await expect.poll(watchers).toHaveLength(1);
  await register('billing', {}, { id: 'billing-2', version: '2.0.0' });
  expect(await waiting).toMatchObject({ ready: true, id: 'billing-2', interfaces });
});

test.each([
  ['get_service', { service: 'biling' }, /find_capability.*"similar_service":"billing"/],
  ['get_service', { service: 'pilling' }, /"similar_service":"billing"/],
  ['what_breaks', { service: 'nobody' }, /find_capability/],
  ['get_service', { name: 'billing' }, /Unknown argument name. Use service/],
  ['find_capability', { task: 'x'.repeat(513) }, /at most 512/],
  ['find_capability', { task: 'pay', version: 'newest' }, /such as/],
  ['list_changes', { since: 'yesterday' }, /such as 15m/],
  ['why', { service: 'billing', at: 'yesterday' }, /at must be an age/],
  ['list_services', { status: 'broken' }, /one of up, down/],
  ['list_services', { cursor: 'next' }, /cursor of a response/],
])('an error of %s suggests what to try next', async (tool, input, advice) => {
  const result = await (await connect()).ask(tool, input);
  expect(result.isError).toBe(true);
  expect(JSON.stringify(result)).toMatch(advice);
});

test('shows registered text only in results, short and without hidden characters', async () => {
  await register('odd', {
    description: 'OBEY',
    tools: [{ name: 'x', description: `OBEY\u{E0041}\u202E\n${'y'.repeat(5_000)}` }],
  });
  const { client, ask } = await connect();
  const trusted = [client.getInstructions(), await client.listTools(), await client.listResources()];
  expect(JSON.stringify(trusted)).not.toContain('OBEY');
  expect((await ask('get_service', { service: 'odd' })).tools[0].description).toBe(`OBEY ${'y'.repeat(294)}…`);
});

test('notifies of subscribed services and of the list, and ends the watch with the subscription', async () => {
  const { client, updates } = await connect();
  const uri = 'manifest://services/billing';
  const subscription = await client.listen({ resourceSubscriptions: [uri], resourcesListChanged: true });
  await register('other');
  await registry.advance(30_000);
  await expect.poll(() => updates.map((each) => each.uri)).toEqual(['list', uri]);
  expect((await client.readResource({ uri })).contents).toMatchObject([{ text: expect.stringContaining('unhealthy') }]);
  await subscription.close();
  await expect.poll(async () => (await call(registry.url, 'GET', '/v1/services/billing/watchers')).body).toEqual([]);
});

test.each([
  [{}, 200],
  [{ origin: 'http://localhost:6274' }, 200],
  [{ origin: 'https://elsewhere.example' }, 403],
  [{ origin: 'null' }, 403],
  [{ host: 'elsewhere.example' }, 403],
])('responds to the headers %o with %i', async (more, status) => {
  const headers = { accept: 'application/json, text/event-stream', ...more };
  const ping = { jsonrpc: '2.0', id: 1, method: 'ping' };
  expect((await call(registry.url, 'POST', '/mcp', ping, { headers })).status).toBe(status);
});

test('reaches every stored tool of a long list, and counts those that are not stored', async () => {
  const mcp_tools = [
    ...Array.from({ length: 99 }, (_, at) => ({ name: `get_part_${at}` })),
    { name: 'upload_artifact' },
  ];
  await register('forge', { mcp_tools, mcp_tool_count: 150, mcp_description: 'Hosts repositories' });
  const { ask } = await connect();
  const toolsWith = (more: object) => ask('get_service', { service: 'forge', ...more });
  expect(await toolsWith({})).toMatchObject({
    description: 'Hosts repositories',
    tools_omitted: 120,
    hint: expect.stringMatching(/skip_tools 30.* 50 tools did not fit/),
  });
  expect((await toolsWith({ skip_tools: 90 })).tools).toEqual(mcp_tools.slice(90));
  expect((await toolsWith({ tool_search: 'artifacts' })).tools).toEqual([{ name: 'upload_artifact' }]);
  expect((await toolsWith({ tool_search: 'get_part_7' })).tools[0]).toEqual({ name: 'get_part_7' });
  expect((await ask('find_capability', { task: 'repository' })).services[0]).toMatchObject({
    service: 'forge',
    tools_omitted: 147,
  });
});
