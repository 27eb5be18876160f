/** The ids of one process at a real agent and a real member. */

import { afterAll, beforeAll, expect, test } from 'vitest';
import { hostedPath } from '../../../src/shared/model/nodes/hosted.ts';
import { type Secured, startSecured } from '../../server/security/secured.ts';
import { inFile, TestHost } from './test-host.ts';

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
  const writes = host.sent.filter(({ path }) => path === hostedPath).map(({ body }) => Object(body));
  const marked = writes.filter((body) => 'check_targets' in body).map(({ service }) => service.ID);
  expect(new Set(marked)).toEqual(new Set(['current']));
});

test('an id that registers again beside a newer one is another process, also after a restart of the agent', async () => {
  const host = await hostWith('twins', {});
  for (const ID of ['one', 'two', 'one', 'two']) await host.put('service/register', { Name: 'twins', ID, Port: 80 });
  await host.restart();
  await host.settle();
  await host.put('service/maintenance/two?enable=true');
  expect(await passingIds(host, 'twins')).toEqual(['one']);
});

test('the newest id stays with the earlier ones when it registers again', async () => {
  const host = await hostWith('repeating', {});
  for (const ID of ['one', 'two', 'two']) await host.put('service/register', { Name: 'repeating', ID, Port: 80 });
  await host.put('service/maintenance/two?enable=true');
  expect(await passingIds(host, 'repeating')).toEqual([]);
});

const probing = (HTTP: string, more = {}) => ({ Check: { HTTP, Interval: '10s', Status: 'passing', ...more } });
const ofVhost = (name: string) => probing('http://localhost/', { Header: { host: [name] } });

test.each([
  ['vhosts', ofVhost('blue'), ofVhost('green'), ['older']],
  ['one-vhost', ofVhost('blue'), ofVhost('blue'), []],
  ['unchecked-newer', probing('http://localhost:8001/'), {}, ['older']],
  ['unchecked-older', {}, probing('http://localhost:8001/'), ['older']],
  ['check-of-own-port', probing('http://localhost/'), {}, []],
])('a maintenance covers the older id only if nothing tells it apart: %s', async (Name, older, newer, passing) => {
  const host = await hostWith(Name, {});
  await host.put('service/register', { Name, ID: 'older', Port: 80, ...older });
  await host.put('service/register', { Name, ID: 'newer', Port: 80, ...newer });
  await host.put('service/maintenance/newer?enable=true');
  expect(await passingIds(host, Name)).toEqual(passing);
});

test('a service from a file is no earlier id', async () => {
  const services = ['v1', 'v2'].map((ID) => inFile({ Name: 'filed', ID, Port: 80 }));
  const host = await new TestHost(member, { services }).start();
  await host.settle();
  await host.put('service/register', { Name: 'filed', ID: 'program', Port: 80 });
  await host.put('service/maintenance/program?enable=true');
  expect(await passingIds(host, 'filed')).toEqual(['v1', 'v2']);
  await host.put('service/maintenance/v2?enable=true');
  expect(await passingIds(host, 'filed')).toEqual(['v1']);
});
