import { pino } from 'pino';
import { expect, onTestFinished, test } from 'vitest';
import { serveGateway } from '../../../../src/server/serve-gateway.ts';
import type { ListedNode } from '../../../../src/shared/model/nodes/listed-nodes.ts';
import { startTestRegistry } from '../../../../src/testing/index.ts';
import { freePorts } from '../../../harness/cluster.ts';
import { call } from '../../../harness/rest.ts';

async function start() {
  const registry = await startTestRegistry();
  const [port = 0] = await freePorts(1);
  const options = { endpoints: [registry.grpcAddress], host: '127.0.0.1', port, allowedHosts: [] };
  const gateway = await serveGateway(options, pino({ level: 'silent' }));
  onTestFinished(async () => {
    await gateway.stop();
    await registry.close();
  });
  const write = async (method: Parameters<typeof call>[1], path: string, body?: object) => {
    const response = await call(registry.url, method, path, body);
    expect(response.status, JSON.stringify(response.body)).toBeLessThan(300);
    return Object(response.body);
  };
  const host = (name: string, service: object | null = null) => {
    const node = { name, address: `10.0.0.${name.replace(/\D/g, '')}`, meta: {}, version: '1.0.0' };
    return write('PUT', '/v1/agent/hosted', { node, service, checks: [], maintenance: null });
  };
  /** Returns each node with its count, after it has compared the member's list with the gateway's. */
  const counts = async () => {
    const { body } = await call(registry.url, 'GET', '/v1/nodes');
    expect((await call(`http://127.0.0.1:${port}`, 'GET', '/v1/nodes')).body).toEqual(body);
    return (body as readonly ListedNode[]).map(({ name, services }) => `${name}: ${services}`);
  };
  return { write, host, counts };
}

test('a member and a gateway list the same nodes after each change', async () => {
  const { write, host, counts } = await start();
  expect(await counts()).toEqual([]);
  await host('web-10');
  const node = await host('web-2');
  expect(await counts()).toEqual(['web-2: 0', 'web-10: 0']);

  const shop = await host('web-10', { Name: 'shop', ID: 'shop-1', Port: 80 });
  await host('web-10', { Name: 'mail', Port: 25 });
  await host('web-10', { Name: 'shop', ID: 'shop-2', Port: 81 });
  expect(await counts()).toEqual(['web-2: 0', 'web-10: 3']);

  // Consul's API shows this instance at no node, because it has no address.
  const metadata = { manifest_node: 'web-2' };
  await write('POST', '/v1/services', { name: 'job', version: '1.0.0', interfaces: { CLI: 'job' }, metadata });
  await write('DELETE', `/v1/services/shop/${shop.id}`);
  expect(await counts()).toEqual(['web-2: 1', 'web-10: 2']);

  await write('DELETE', `/v1/services/${node.name}/${node.id}`);
  expect(await counts()).toEqual(['web-10: 2']);
});

test('counts all instances of a crowded node', async () => {
  const { host, counts } = await start();
  await host('web-1');
  const add = (number: number) => host('web-1', { Name: 'worker', ID: `worker-${number}`, Port: 9_000 + number });
  await Promise.all(Array.from({ length: 70 }, (_, number) => add(number)));
  expect(await counts()).toEqual(['web-1: 70']);
  await add(70);
  expect(await counts()).toEqual(['web-1: 71']);
});
