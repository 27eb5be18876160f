/** The restart of a node that runs programs which have registered themselves. */

import { expect, onTestFinished, test } from 'vitest';
import { NodeTarget } from '../../../src/cli/drain/node-target.ts';
import { ManifestClient } from '../../../src/client/index.ts';
import { whyNotCounted } from '../../../src/shared/replicated/drains/guard.ts';
import type { RegistrationBody } from '../../../src/shared/replicated/records.ts';
import { startTestRegistry } from '../../../src/testing/index.ts';
import { ManualTime } from '../../agent/services/manual-time.ts';
import { call } from '../../harness/rest.ts';
import { useVirtualTime } from '../../virtual-time.ts';
import { run } from '../command-line.ts';

useVirtualTime();

const heldBack = { code: 'too_few_instances', message: expect.stringContaining('stops with node h1') };

const shortLease = { ttl: { heartbeat_interval: 1, unhealthy_after: 3, remove_after: 10 } };

/** Starts a registry with the nodes `h1` and `h2`. */
async function start() {
  const registry = await startTestRegistry();
  const client = new ManifestClient(registry.url);
  onTestFinished(() => {
    client.close();
    return registry.close();
  });
  const host = (number: number, service: object | null = null, checks: readonly object[] = []) => {
    const node = { name: `h${number}`, address: `192.0.2.${number}`, meta: {}, version: '0.3.0' };
    return call(registry.url, 'PUT', '/v1/agent/hosted', { node, claim: { id: 'boot1' }, service, checks });
  };
  for (const number of [1, 2]) await host(number);
  const context = {
    client,
    facilities: new ManualTime(),
    stayUpMs: 0,
    wallMs: Date.now,
    undoLine: () => '',
    report() {},
  };
  return {
    registry,
    client,
    host,
    orders: (number: number, more: Partial<RegistrationBody> = {}) => {
      const interfaces = { TCP: `192.0.2.${number}:80` };
      return client.register({ name: 'orders', id: `orders-${number}`, version: '1.0.0', interfaces, ...more });
    },
    restartOf: (node: string, { force = false, isClosed = false } = {}) =>
      new NodeTarget(node, {
        ...context,
        request: { force },
        refuses: async () => isClosed,
        answers: async () => !isClosed,
      }),
  };
}

test.each([
  ['is up on another node', [1, 2]],
  ['is up on a machine without an agent', [1, 3]],
  ['runs only there', [1]],
])('a node may reboot if a service without a minimum %s', async (_title, numbers) => {
  const { orders, restartOf } = await start();
  for (const number of numbers) await orders(number);
  const restart = restartOf('h1');
  expect(await restart.drain()).toBe('draining');
  expect(await restart.isOutOfUse()).toBe(true);
  await restart.confirmTurn();
});

test('a peer with a warning counts', async () => {
  const { client, host, orders, restartOf } = await start();
  await orders(1);
  const check = { id: 'own', name: '', notes: '', kind: 'tcp', status: 'warning', output: '', of_node: false };
  await host(2, { Name: 'orders', Port: 80 }, [check]);
  expect((await client.getInstances('orders')).map(whyNotCounted)).toContain('warning');
  expect(await restartOf('h1').drain()).toBe('draining');
});

test('a declared minimum refuses the reboot, although enough instances are up', async () => {
  const { orders, restartOf } = await start();
  for (const number of [1, 2, 3]) await orders(number, { metadata: { min_up: 1 } });
  await expect(restartOf('h1').drain()).rejects.toThrow(
    'also runs orders/orders-1, which its agent has not registered',
  );
});

test.each([
  ['is unhealthy', 4_000],
  ['has expired', 11_000],
])('a node reboots only by force while the only peer %s', async (_title, silentMs) => {
  const { registry, orders, restartOf } = await start();
  await orders(1);
  await orders(2, shortLease);
  await registry.advance(silentMs);
  const refused = await run(['drain', '--url', registry.url, '--node', 'h1', '--', 'true']);
  expect(refused).toMatchObject({ code: 9, err: heldBack.message });
  expect(await restartOf('h1', { force: true }).drain()).toBe('draining');
});

test('a failed instance needs no peer if it has closed its port', async () => {
  const { registry, orders, restartOf } = await start();
  for (const number of [1, 2]) await orders(number, shortLease);
  await registry.advance(4_000);
  await expect(restartOf('h1').drain()).rejects.toMatchObject(heldBack);
  expect(await restartOf('h1', { isClosed: true }).drain()).toBe('draining');
});

test.each(['the peer fails', 'the other node is drained'])('a node loses its turn if %s meanwhile', async (event) => {
  const { registry, client, orders, restartOf } = await start();
  await orders(1);
  await orders(2, shortLease);
  const restart = restartOf('h1');
  await restart.drain();
  if (event === 'the peer fails') await registry.advance(4_000);
  else await client.setNodeMaintenance({ node: 'h2', draining: true });
  await expect(restart.confirmTurn()).rejects.toMatchObject(heldBack);
});

test.each(['itself', 'its agent'])(
  'an instance that was registered by %s waits until the peer that has stopped on a drained node is back',
  async (registrant) => {
    const { client, host, orders, restartOf } = await start();
    if (registrant === 'itself') await orders(1);
    else await host(1, { Name: 'orders', Port: 80 });
    await orders(2);
    expect(await client.getInstances('orders')).toHaveLength(2);
    const other = restartOf('h2');
    await other.drain();
    await expect(restartOf('h1').drain()).rejects.toMatchObject(heldBack);
    await client.deregister({ name: 'orders', id: 'orders-2' });
    await expect(restartOf('h1').drain()).rejects.toMatchObject(heldBack);
    await other.takeBack();
    // The program needs longer to start than its node.
    await expect(restartOf('h1').drain()).rejects.toMatchObject(heldBack);
    await orders(2);
    expect(await restartOf('h1').drain()).toBe('draining');
  },
);

test('a peer that has left before the drain of its node holds nothing back', async () => {
  const { client, orders, restartOf } = await start();
  for (const number of [1, 2]) await orders(number);
  await client.deregister({ name: 'orders', id: 'orders-2' });
  const other = restartOf('h2');
  await other.drain();
  await other.takeBack();
  expect(await restartOf('h1').drain()).toBe('draining');
});
