/** The verdict counts for a minimum what the guard of drains counts. */

import { afterAll, beforeAll, expect, test } from 'vitest';
import { ManifestClient } from '../../../../src/client/index.ts';
import { startTestRegistry, type TestRegistry } from '../../../../src/testing/index.ts';

let registry: TestRegistry;
let client: ManifestClient;

beforeAll(async () => {
  registry = await startTestRegistry();
  client = new ManifestClient(registry.url);
});
afterAll(async () => {
  client.close();
  await registry.close();
});

const register = (name: string, host: number, more = {}) =>
  client.register({
    name,
    version: '1.0.0',
    interfaces: { REST: `http://192.0.2.${host}:80` },
    metadata: { min_up: 2, ...more },
  });

const problemsOf = async (name: string) => (await client.overview()).problems.filter(({ service }) => service === name);

test('instances behind a load balancer keep a minimum, and the workers of one server do not', async () => {
  for (const _ of [1, 2]) await register('balanced', 1);
  expect(await problemsOf('balanced')).toEqual([]);
  for (const _ of [1, 2, 3]) await register('shop', 1, { manifest_server: 'a' });
  expect(await problemsOf('shop')).toMatchObject([{ kind: 'below_minimum' }]);
  expect(JSON.stringify(await client.why('shop'))).toContain('and has 1 if the workers of each server count once');
  await register('shop', 2, { manifest_server: 'b' });
  expect(await problemsOf('shop')).toEqual([]);
});

test('a service that moves to its native name is not below its minimum', async () => {
  for (const n of [1, 2]) {
    const service = { Name: 'order_service', ID: `old-${n}`, Address: `192.0.2.${n}`, Port: 80, Meta: { min_up: '2' } };
    await fetch(`${registry.url}/v1/agent/service/register`, { method: 'PUT', body: JSON.stringify(service) });
  }
  const { id } = await register('order-service', 3);
  expect(await problemsOf('order-service')).toEqual([]);
  expect(await client.setMaintenance({ name: 'order-service', id, draining: true })).toMatchObject({ draining: true });
});
