import { afterAll, beforeAll, expect, test } from 'vitest';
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
