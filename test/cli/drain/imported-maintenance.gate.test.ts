import { expect, test } from 'vitest';
import { copyInstance } from '../../../src/cli/consul/copy-instance.ts';
import type { HealthEntry } from '../../../src/shared/consul/imported.ts';
import { ConsulApi } from '../../../src/sync/consul/consul-api.ts';
import { startTestRegistry } from '../../../src/testing/index.ts';
import { call } from '../../harness/rest.ts';

test('a repeated import copies a maintenance that the guard would refuse', async () => {
  await using registry = await startTestRegistry();
  const api = new ConsulApi([registry.url], { timeoutMs: 10_000 }, '');
  const maintenance = { CheckID: '_service_maintenance:db', ServiceID: 'db', Status: 'critical', Notes: 'repair' };
  for (const Checks of [[], [maintenance]]) {
    const Service = { Kind: '', ID: 'db', Service: 'db', Address: '', Port: 5432, Tags: [], Meta: { min_up: '1' } };
    const entry = { Node: { Node: 'db-1', Address: '10.0.0.1' }, Service, Checks } as unknown as HealthEntry;
    expect(await copyInstance(entry, api, 600)).toMatchObject({ result: 'copied' });
  }
  expect((await call(registry.url, 'GET', '/v1/services/db')).body).toMatchObject({ maintenance: true });
});
