import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { startTestRegistry, type TestRegistry } from '../../../src/testing/index.ts';
import { run } from '../../cli/command-line.ts';
import { call } from '../../harness/rest.ts';
import { connectAgent } from '../../server/api/mcp/agent.ts';
import { useVirtualTime } from '../../virtual-time.ts';
import { hostGeo } from './hosted-geo.ts';

useVirtualTime();

let registry: TestRegistry;
beforeAll(async () => {
  registry = await startTestRegistry();
  await hostGeo(registry);
});
afterAll(() => registry.close());

const print = async (...args: readonly string[]) => (await run([...args, '--url', registry.url])).out;

test.each([
  ['catalog?environment=production', 2, 1, 1],
  ['catalog', 3, 1, 2],
  ['dependencies?environment=production', 2, 1, 1],
  ['dependencies', 3, 1, 2],
])('%s counts the ids of one process once', async (path, instances, instances_up, instances_unhealthy) => {
  const { body } = await call(registry.url, 'GET', `/v1/${path}`);
  expect(path.startsWith('catalog') ? body : body.services).toContainEqual(
    expect.objectContaining({ name: 'geo', instances, instances_up, instances_unhealthy }),
  );
});

test('the metrics count the processes of each environment', async () => {
  const text = await (await fetch(`${registry.url}/v1/metrics/services`)).text();
  expect(
    text
      .split('\n')
      .filter((line) => line.startsWith('manifest_service_instances{service="geo"'))
      .sort(),
  ).toEqual([
    'manifest_service_instances{service="geo",environment="production",state="failed"} 1',
    'manifest_service_instances{service="geo",environment="production",state="serving"} 1',
    'manifest_service_instances{service="geo",environment="staging",state="failed"} 1',
    'manifest_service_instances{service="geo",environment="staging",state="serving"} 0',
  ]);
});

test('nodes counts the processes of a node', async () => {
  expect(JSON.parse(await print('nodes', '--json'))).toMatchObject([{ name: 'h1', services: 3 }]);
});

test('why names a check with a generated id by its type', async () => {
  const text = (await print('why', 'geo')).replace(/\s+/g, ' ');
  expect(text).toContain('The h2ping check of instance geo at 10.0.0.1:82 on h1 failed');
  expect(text).toContain('geo at 10.0.0.1:82 on h1 failed the check h2ping');
  expect(text).not.toContain('service_defaults:');
});

test('the tools of MCP count processes, and report on the environment that the agent names', async () => {
  const { ask } = await connectAgent(`${registry.url}/mcp`);
  const staging = { service: 'geo', environment: 'staging' };
  expect(await ask('get_service', { service: 'geo' })).toMatchObject({
    instances_up: 1,
    versions: [{ instances: 3, instances_up: 1 }],
  });
  expect(await ask('what_breaks', { service: 'geo' })).toMatchObject({ instances_up: 1, dependents: [] });
  expect(await ask('what_breaks', staging)).toMatchObject({ instances_up: 0, dependents: [{ service: 'search' }] });
  expect(await ask('cluster_status', { environment: 'staging' })).toMatchObject({
    instances: { up: 1, unhealthy: 1, unknown: 0 },
    problems: [staging],
  });
  const { changes } = await ask('list_changes', staging);
  expect(new Set(changes.map(({ environment }: typeof staging) => environment))).toEqual(new Set(['staging']));
});

test('list_services and get_service report on the environment that the agent names', async () => {
  const { ask } = await connectAgent(`${registry.url}/mcp`);
  const list = async (environment: string) => (await ask('list_services', { environment })).services;
  expect(await list('staging')).toMatchObject([
    { service: 'geo', status: 'unhealthy', problem: 'down' },
    { service: 'search', status: 'up' },
  ]);
  expect(await list('production')).toContainEqual(expect.objectContaining({ service: 'geo', status: 'up' }));
  expect(await list('production')).not.toContainEqual(expect.objectContaining({ service: 'search' }));
  const get = (service: string, environment: string) => ask('get_service', { service, environment });
  expect(await get('geo', 'staging')).toMatchObject({ verdict: 'down', instances: [{ environment: 'staging' }] });
  expect(await get('geo', 'production')).toMatchObject({ versions: [{ instances: 2, instances_up: 1 }] });
  expect(await get('search', 'staging')).toMatchObject({ dependency_status: { geo: 'down' } });
  expect(await get('search', 'production')).toMatchObject({
    error: 'service_not_found',
    message: expect.stringContaining('registered in production'),
  });
});

interface Report {
  readonly environment: string;
  readonly overview: { readonly environment: string };
  readonly services: readonly { readonly instances: number }[];
}

test.each([
  ['status', (data: Report) => data.overview.environment],
  ['why geo', (data: Report) => data.environment],
  ['graph', (data: Report) => ({ 1: 'staging', 2: 'production' })[data.services[0]?.instances ?? 0]],
])('%s reports on the environment of MANIFEST_ENVIRONMENT, unless the flag names another one', async (line, read) => {
  const subjectWith = async (...flags: string[]) => {
    // `run` restores the variable.
    vi.stubEnv('MANIFEST_ENVIRONMENT', 'stage');
    return read(JSON.parse(await print(...line.split(' '), '--json', ...flags)));
  };
  expect([await subjectWith(), await subjectWith('--environment', 'production')]).toEqual(['staging', 'production']);
});

test('a group of the timeline counts the ids of one process once', async () => {
  const { body } = await call(registry.url, 'GET', '/v1/history?service=geo&environment=production&grouped=true');
  expect(body.changes).toContainEqual(
    expect.objectContaining({ type: 'registered', count: 4, instances: 2, service_instances: null }),
  );
});

test.each([
  ['environment=production', 0],
  ['environment=production&include_environment=production', 4],
  ['environment=staging&include_environment=production', 1],
])('a list with %s has %i ids of geo', async (query, expected) => {
  const { body } = await call(registry.url, 'GET', `/v1/services?service=geo&${query}`);
  expect(body).toHaveLength(expected);
});
