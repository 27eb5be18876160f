/** The ids of one process at a real agent and a real member. */

import { afterAll, beforeAll, expect, test } from 'vitest';
import { hostedPath } from '../../../src/shared/model/nodes/hosted.ts';
import { type Secured, startSecured } from '../../server/security/secured.ts';
import { TestHost } from './test-host.ts';

let member: Secured;

beforeAll(async () => {
  member = await startSecured();
});

afterAll(() => member.stop());

/** Registers ids at one address, each with a check of the given port. */
async function hostWith(Name: string, probedPorts: Record<string, number>): Promise<TestHost> {
  const host = new TestHost(member);
  host.probe = async () => ({ status: 'passing', output: '' });
  await host.start();
  for (const [ID, port] of Object.entries(probedPorts)) {
    const Check = { TCP: `localhost:${port}`, Interval: '10s', Status: 'passing' };
    await host.put('service/register', { Name, ID, Port: 80, Meta: { min_up: '1' }, Check });
  }
  return host;
}

async function passingIds(host: TestHost, name: string): Promise<string[]> {
  await host.settle();
  const entries: { Service: { ID: string } }[] = await host.atMember(`health/service/${name}?passing`);
  return entries.map(({ Service }) => Service.ID).sort();
}

test('processes behind a proxy on the host count and drain apart', async () => {
  const host = await hostWith('proxied', { first: 8001, second: 8002, restarted: 8002 });
  expect(await host.put('service/maintenance/restarted?enable=true')).toBe(200);
  expect(await passingIds(host, 'proxied')).toEqual(['first']);
  expect(await host.put('service/maintenance/first?enable=true')).toBe(500);
});

test('a maintenance covers the earlier id, although the agent keeps sending that id without one', async () => {
  const host = await hostWith('orders', { earlier: 80, current: 80 });
  expect(await host.put('service/maintenance/current?enable=true')).toBe(500);
  await hostWith('orders', { other: 80 });
  expect(await host.put('service/maintenance/current?enable=true')).toBe(200);
  await host.restart();
  expect(await passingIds(host, 'orders')).toEqual(['other']);
  await host.put('service/maintenance/current?enable=false');
  expect(await passingIds(host, 'orders')).toEqual(['current', 'earlier', 'other']);
  const writes = host.sent.filter(({ path }) => path === hostedPath);
  expect(writes.filter(({ body }) => 'check_targets' in Object(body))).toEqual([]);
});
