import { afterAll, beforeAll, expect, test } from 'vitest';
import { nameChecks } from '../../../../src/cli/cluster/name-checks.ts';
import { fetchByName } from '../../../../src/client/by-name/fetch-by-name.ts';
import { ManifestClient } from '../../../../src/client/index.ts';
import { ConsulApi } from '../../../../src/sync/consul/consul-api.ts';
import { startTestRegistry, type TestRegistry } from '../../../../src/testing/index.ts';
import { sendRaw } from './key-requests.ts';

let registry: TestRegistry;
let client: ManifestClient;

beforeAll(async () => {
  registry = await startTestRegistry();
  client = new ManifestClient(registry.url);
});

afterAll(async () => {
  await client.close();
  await registry.close();
});

const put = (path: string, body = {}) => sendRaw(registry.url, 'PUT', `agent/service/${path}`, JSON.stringify(body));
const add = (Name: string, ID = Name, Meta = {}) => put('register', { Name, ID, Address: '127.0.0.1', Port: 9, Meta });
const send = async (path: string, body?: object) => {
  const post = { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) };
  return (await fetch(`${registry.url}/v1/${path}`, body && post)).json();
};
const register = (name: string) =>
  send('services', { name, version: '1.0.0', interfaces: { REST: 'http://127.0.0.1:9' } });
const notesOn = async (name: string) =>
  (await client.overview()).service_notes?.filter(({ service }) => service === name) ?? [];

test('services with one native name are reported, and keep their own minimums', async () => {
  await add('pay_api', 'pay_api', { min_up: '1' });
  const text = expect.stringContaining('"pay-api", "pay_api" have the same native name');
  expect(await register('pay-api')).toMatchObject({ warnings: [{ field: 'name', message: text }] });
  expect(await notesOn('pay-api')).toEqual([{ service: 'pay-api', text }]);
  expect(await nameChecks(new ConsulApi([registry.url], {}, ''))).toMatchObject([{ details: text }]);
  expect((await put('maintenance/pay_api?enable=true')).status).not.toBe(200);
  await put('maintenance/pay_api?enable=true&force=true');
  expect((await client.overview()).problems).toMatchObject([{ service: 'pay-api', kind: 'below_minimum' }]);
  await put('deregister/pay_api');
  expect(await notesOn('pay-api')).toEqual([]);
});

test('letter case is no clash, and a large service follows its spellings, also those with escapes', async () => {
  for (let n = 0; n < 10; n++) await add(n % 2 ? 'Order_Service' : 'order_service', `order-${n}`);
  expect(await notesOn('order-service')).toEqual([]);
  await add('order"service', 'odd');
  expect(await notesOn('order-service')).toMatchObject([{ text: expect.stringContaining('reach none of them') }]);
  await expect(fetchByName(client)('http://order-service/')).rejects.toThrow(
    '"order_service" have the same native name',
  );
  await put('deregister/odd');
  expect(await notesOn('order-service')).toEqual([]);
});

test('a refusal suggests the native name', async () => {
  const message = expect.stringContaining('Did you mean "order--service"?');
  for (const path of [
    'services/Order__Service/instances',
    'services?service=Order__Service',
    'history?service=Order__Service',
  ])
    expect(await send(path), path).toMatchObject({ message });
  await expect(fetchByName(client)('http://Order__Service/')).rejects.toMatchObject({ message });
  expect(await register('a\u2010b')).toMatchObject({ message: expect.stringContaining('"a-b"? The name has a dash') });
});

test.each([
  ['n'.repeat(64), 'DNS cannot find'],
  ['2048', 'fetchByName cannot call'],
  ['0x1f', 'fetchByName cannot call'],
  ['2fa', undefined],
])('the name %s is accepted, with the warning %s', async (name, text) => {
  const { warnings } = (await register(name)) as { warnings?: unknown };
  expect(warnings).toEqual(text && [{ field: 'name', message: expect.stringContaining(text) }]);
});
