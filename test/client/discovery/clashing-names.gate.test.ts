import { expect, onTestFinished, test } from 'vitest';
import { ManifestClient } from '../../../src/client/index.ts';
import { startTestRegistry } from '../../../src/testing/index.ts';
import { patienceMs } from '../../harness/wait-for.ts';

test('every choice of an instance means the service that is spelled like the name', async () => {
  const registry = await startTestRegistry();
  const client = new ManifestClient(registry.url, { timeoutMs: patienceMs });
  onTestFinished(() => {
    client.close();
    return registry.close();
  });
  const registerInConsul = async (Name: string, ID: string) => {
    const body = JSON.stringify({ Name, ID, Address: '127.0.0.1', Port: 1 });
    expect((await fetch(`${registry.url}/v1/agent/service/register`, { method: 'PUT', body })).status).toBe(200);
  };
  await registerInConsul('pay_api', 'other');
  expect(await client.getService('pay-api')).toMatchObject({ consul_name: 'pay_api' });

  await registerInConsul('pay.api', 'third');
  await expect(client.getService('pay-api')).rejects.toThrow('have the same native name');
  await expect(client.resolve(['pay-api'])).rejects.toMatchObject({ missing: ['pay-api'] });

  await client.register({ name: 'pay-api', id: 'right', version: '1.0.0', interfaces: { CLI: 'pay' } });
  const view = await client.follow().ready();
  for (let turn = 0; turn < 3; turn++) {
    const [resolved, awaited] = [await client.resolve(['pay-api']), await client.waitFor(['pay-api'])];
    const chosen = [await client.getService('pay-api'), resolved['pay-api'], awaited['pay-api'], view.pick('pay-api')];
    expect(chosen).toMatchObject(Array(4).fill({ id: 'right' }));
  }
  expect(view.get('pay-api')).toHaveLength(3);
});
