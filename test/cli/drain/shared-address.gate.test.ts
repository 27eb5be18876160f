/** Only a real registry knows whether an instance without heartbeats has a peer or a successor at its address. */

import { afterAll, afterEach, beforeAll, beforeEach, expect, it, vi } from 'vitest';
import { InstanceTarget } from '../../../src/cli/drain/instance-target.ts';
import { findHeir } from '../../../src/cli/drain/succession.ts';
import { ManifestClient } from '../../../src/client/index.ts';
import { startTestRegistry, type TestRegistry } from '../../../src/testing/index.ts';
import { ManualTime } from '../../agent/services/manual-time.ts';

const name = 'billing';
let registry: TestRegistry;
let client: ManifestClient;

beforeAll(async () => {
  registry = await startTestRegistry();
  client = new ManifestClient(registry.url);
});
beforeEach(() => start('older'));
afterEach(async () => {
  for (const { id } of await client.getInstances(name)) {
    await client.setMaintenance({ name, id, draining: false });
    await stop(id);
  }
});
afterAll(async () => {
  client.close();
  await registry.close();
});

/** Each instance registers in its own millisecond, so that the times do not show a shared address. */
async function start(id: string): Promise<void> {
  await client.register({ name, id, version: '1.0.0', interfaces: { REST: 'http://192.0.2.1:80' }, permanent: true });
  const registeredMs = Date.now();
  await vi.waitUntil(() => Date.now() > registeredMs, { interval: 1 });
}

const stop = (id: string) => client.deregister({ name, id });
const draining = async () => (await client.getInstances(name)).flatMap(({ id, draining }) => (draining ? id : []));

/** Nothing tells these peers from two ids of one process, so a restart beside a peer in use must be forced. */
const forced = { force: true };

async function beginRestart(id: string, request = {}): Promise<InstanceTarget> {
  const context = { client, facilities: new ManualTime(), request, stayUpMs: 0, wallMs: Date.now };
  const target = new InstanceTarget(
    { name, id },
    { ...context, refuses: async () => false, answers: async () => false, undoLine: () => '', report() {} },
  );
  await target.drain();
  return target;
}

it('the restart of a drained instance leaves a newer peer in use', async () => {
  await start('newer');
  await client.setMaintenance({ name, id: 'older', draining: true });
  await expect(beginRestart('older')).rejects.toThrow('billing/newer has the same address');
  await beginRestart('older', forced);
  expect(await draining()).toEqual(['older']);
});

it('the repair of an instance that has left leaves a newer peer in use', async () => {
  await start('newer');
  await (await beginRestart('older', forced)).run.abandon(true);
  await stop('older');
  await beginRestart('older', forced);
  await start('older');
  expect(await draining()).toEqual(['older']);
});

it('a drained peer that registers again does not end a restart', async () => {
  await start('newer');
  await client.setMaintenance({ name, id: 'older', draining: true });
  const target = await beginRestart('newer');
  for (const id of ['older', 'newer']) await stop(id);
  await start('older');
  expect(await target.obstacle()).toBe('billing/newer is not registered');
  await start('newer');
  expect(await draining()).toEqual(['newer']);
});

it('a peer that has returned from its own restart is no heir', async () => {
  await start('newer');
  await beginRestart('newer', forced);
  await client.setMaintenance({ name, id: 'older', draining: true });
  await stop('newer');
  await start('newer');
  expect(await findHeir(client, { name, id: 'older' })).toEqual({ name, id: 'older' });
});

it('restarts with the first id follow each successor', async () => {
  for (const id of ['second', 'third']) {
    const target = await beginRestart('older');
    await start(id);
    expect([await target.obstacle(), target.label]).toEqual([null, `billing/${id}`]);
    await target.finish();
  }
  expect((await draining()).sort()).toEqual(['older', 'second']);
});
