import { afterAll, beforeAll, expect, test } from 'vitest';
import { Access } from '../../../../src/server/api/access/access.ts';
import { adminToken, ask, type Secured, startSecured } from '../../security/secured.ts';

let member: Secured;

beforeAll(async () => {
  member = await startSecured();
});

afterAll(() => member.stop());

function clientWith(headers: object) {
  const send = (method: string, path: string, body?: unknown) =>
    ask(`${member.url}/v1/agent/${path}`, adminToken, method, body, headers);
  return {
    get: async (path: string) => (await send('GET', path)).body,
    put: async (path: string, body?: unknown) => (await send('PUT', path, body)).status,
  };
}

const clientAt = (address: string) => clientWith({ 'x-forwarded-for': address });
const unnamed = clientWith({});

async function listed(name: string): Promise<string[]> {
  const { body } = await member.ask(adminToken, 'GET', `/v1/health/service/${name}?passing`);
  return body.map(({ Service }: { Service: Record<string, unknown> }) => `${Service.Address} ${Service.Port}`).sort();
}

test('each client of a proxy has its own ids, and is the default address', async () => {
  const replicas = [
    clientAt('10.0.0.1'),
    clientAt('10.0.0.2, 10.9.9.9'),
    clientAt('unknown, ::ffff:10.0.0.3'),
    clientAt('10.0.0.4:51234'),
    clientAt('FD00:0::5'),
    clientWith({ forwarded: 'proto=https;for="[fd00::6]:4711", for=10.9.9.9' }),
    clientWith({ 'x-real-ip': '10.0.0.7' }),
  ];
  for (const replica of replicas) expect(await replica.put('service/register', { Name: 'web', Port: 80 })).toBe(200);
  await clientAt('10.0.0.4:40000').put('service/register', { Name: 'web', Port: 81 });
  await clientAt('10.0.0.1').put('service/deregister/web');
  expect(await listed('web')).toEqual([
    '10.0.0.2 80',
    '10.0.0.3 80',
    '10.0.0.4 81',
    '10.0.0.7 80',
    'fd00::5 80',
    'fd00::6 80',
  ]);
});

test('the checks of a client keep the rights of an unknown machine', () => {
  const access = new Access({ authToken: null });
  const header = (name: string) => (name === 'x-forwarded-for' ? '10.0.1.1' : undefined);
  const caller = { socket: { remoteAddress: '10.9.9.9' }, header, headerNames: () => ['x-forwarded-for'] };
  const source = access.sourceOf(caller, access.anonymous);
  expect(source).toMatchObject({ address: '10.9.9.9', isProxy: true });
});

test.each([
  ['its own address', 'own', '10.0.2.1'],
  ['an address in another network', 'bridged', '172.17.0.2'],
  ['a host name', 'named', 'db.example'],
  ['no address', 'plain', undefined],
])('a client keeps an instance with %s that is stored under the proxy', async (_, Name, Address) => {
  const client = clientAt('10.0.2.1');
  await unnamed.put('service/register', { Name, Address, Port: 80, Check: { TTL: '10m' } });
  expect(await client.put(`check/pass/service:${Name}`)).toBe(200);
  expect(await client.get('services')).toHaveProperty(Name);
  expect(await client.get(`service/${Name}`)).toMatchObject({ Port: 80 });
  expect(await client.put(`check/deregister/service:${Name}`)).toBe(200);
  expect(await client.put('check/register', { Name: `service:${Name}`, ServiceID: Name, TTL: '10m' })).toBe(200);
  expect(await client.put(`service/maintenance/${Name}?enable=true`)).toBe(200);
  expect(await client.put('service/register', { Name, Address, Port: 81, Check: { TTL: '10m' } })).toBe(200);
  expect(await listed(Name)).toEqual([]);
  await client.put(`service/maintenance/${Name}?enable=false`);
  await client.put(`check/pass/service:${Name}`);
  expect(await listed(Name)).toEqual([expect.stringMatching(/ 81$/)]);
  expect(await client.put(`service/deregister/${Name}`)).toBe(200);
  expect(await listed(Name)).toEqual([]);
});

test('another replica neither replaces nor removes an instance that is stored under the proxy', async () => {
  const other = clientAt('10.0.3.2');
  await unnamed.put('service/register', { Name: 'shop', Address: '10.0.3.1', Port: 80 });
  await other.put('service/register', { Name: 'shop', Address: '10.0.3.2', Port: 80 });
  expect(await listed('shop')).toEqual(['10.0.3.1 80', '10.0.3.2 80']);
  for (const _ of ['once', 'again']) await other.put('service/deregister/shop');
  expect(await listed('shop')).toEqual(['10.0.3.1 80']);
});
