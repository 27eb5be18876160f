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

test('each worker counts, and the reports say if the minimum cannot spare a whole server', async () => {
  const reports = async () => JSON.stringify([await client.why('shop'), await client.overview()]);
  const blocks = /shop needs 8 instances up, and the 4 workers of a server leave together, which blocks every drain/g;
  const start = async (host: number, count: number) => {
    for (let worker = 0; worker < count; worker++) await register('shop', host, { min_up: 8, manifest_server: 'a' });
  };
  await start(1, 4);
  expect(await problemsOf('shop')).toMatchObject([{ kind: 'below_minimum' }]);
  await start(2, 6);
  expect(await problemsOf('shop')).toEqual([]);
  for (const _ of ['counted', 'cached']) expect((await reports()).match(blocks)?.length).toBeGreaterThan(1);
  await start(3, 4);
  expect(await reports()).not.toContain('blocks every drain');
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
