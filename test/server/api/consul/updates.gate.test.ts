/** Consul's API and DNS follow the updates of an instance that was registered through Consul's API. */

import { expect, onTestFinished, test } from 'vitest';
import { parseService } from '../../../../src/shared/consul/definitions.ts';
import { toRegistration } from '../../../../src/shared/consul/mapping.ts';
import type { InstanceUpdate } from '../../../../src/shared/replicated/records.ts';
import { call } from '../../../harness/rest.ts';
import { serveDns, startMember } from '../dns/dns-member.ts';

type Patch = Omit<InstanceUpdate, 'name' | 'id'>;

async function start() {
  const running = await startMember();
  const dns = await serveDns(running.member);
  onTestFinished(() => dns.close().then(running.stop));
  const { registry } = running.member;
  const get = (path: string) => call(running.url, 'GET', `/v1/${path}`);
  const record = async (name = 'db') => (await get(`services/${name}/instances`)).body[0];
  return {
    ...running,
    dns,
    get,
    record,
    add: (more: object = {}) =>
      running.putToConsul('service/register', { Name: 'db', Address: '10.0.0.1', Port: 80, ...more }),
    addToCatalog: (body: object) => call(running.url, 'PUT', '/v1/catalog/register', { Node: 'ext', ...body }),
    update: async (patch: Patch, name = 'db') => registry.update({ name, id: (await record(name)).id, ...patch }),
    shown: async () => (await get('health/service/db')).body[0]?.Service,
  };
}

const at = (Address: string, Port: number) => ({ Address, Port });
const tagged = {
  TaggedAddresses: { lan_ipv4: at('10.0.0.1', 80), lan_ipv6: at('fd00::1', 80), wan: at('192.0.2.1', 8) },
};
const named = (Name: string, Port: number) => ({ Name, Port, Default: false });
const ports = { Ports: [named('admin', 81), named('metrics', 82)] };

test.each<[string, object, Patch, object]>([
  [
    'a new host removes the tagged addresses of the old host',
    tagged,
    { interfaces: { TCP: '10.0.0.2:90' } },
    { ...at('10.0.0.2', 90), TaggedAddresses: { lan_ipv4: at('10.0.0.2', 90), wan_ipv4: at('10.0.0.2', 90) } },
  ],
  [
    'a host of another IP version leaves no tag of the old version',
    tagged,
    { interfaces: { TCP: '[fd00::2]:80' } },
    { Address: 'fd00::2', TaggedAddresses: { lan_ipv6: at('fd00::2', 80), wan_ipv6: at('fd00::2', 80) } },
  ],
  [
    'a new port keeps the tagged addresses',
    tagged,
    { interfaces: { TCP: '10.0.0.1:90' } },
    { TaggedAddresses: expect.objectContaining({ lan_ipv6: at('fd00::1', 90), wan: at('192.0.2.1', 8) }) },
  ],
  [
    'named ports follow',
    ports,
    { interfaces: { admin: '10.0.0.1:91', metrics: null } },
    { Port: 80, Ports: [named('admin', 91)] },
  ],
  [
    'a named port that stays at the old host is omitted',
    ports,
    { interfaces: { TCP: '10.0.0.2:80', admin: '10.0.0.2:81' } },
    { Ports: [named('admin', 81)] },
  ],
  ['a further interface changes no address', {}, { interfaces: { REST: 'http://10.0.0.2' } }, at('10.0.0.1', 80)],
  [
    'another interface replaces a removed one',
    {},
    { interfaces: { TCP: null, gRPC: 'db.test:90' } },
    at('db.test', 90),
  ],
  [
    'main_interface chooses the address',
    {},
    { interfaces: { gRPC: '10.0.0.2:90' }, metadata: { main_interface: 'gRPC' } },
    at('10.0.0.2', 90),
  ],
  ['a service without a port moves', { Port: 0 }, { interfaces: { TCP: '10.0.0.2:0' } }, at('10.0.0.2', 0)],
  [
    'Meta.secure follows the scheme',
    { Meta: { secure: 'false' } },
    { interfaces: { REST: 'https://10.0.0.1' } },
    { Port: 443, Meta: { secure: 'true' } },
  ],
  [
    'the version reaches Meta and its tag',
    { Tags: ['version=1.0.0'] },
    { version: '2.0.0' },
    { Tags: ['version=2.0.0'], Meta: { version: '2.0.0' } },
  ],
  [
    "tags and entries that only Consul's API shows stay",
    { Tags: ['primary', 'traefik.enable=true'], Meta: { tags: 'x', a: '1', b: '2' } },
    { metadata: { tags: ['replica'], a: null, b: { c: 1 }, d: 4 } },
    { Tags: ['traefik.enable=true', 'replica'], Meta: { tags: 'x', d: '4' } },
  ],
  [
    'dependencies become a text',
    { Meta: { dependencies: 'a' } },
    { metadata: { dependencies: ['b', 'c'] } },
    { Meta: { dependencies: 'b,c' } },
  ],
  [
    'all metadata can be removed',
    { Tags: ['primary'], Meta: { dependencies: 'a', min_up: '1', environment: 'qa', team: 'red' } },
    { metadata: null },
    { Tags: [], Meta: {} },
  ],
])('%s', async (_, service, patch, expected) => {
  const { add, update, shown } = await start();
  await add(service);
  await update(patch);
  expect(await shown()).toEqual(expect.objectContaining(expected));
});

test('DNS and a blocking query follow a failover, until the owner registers again', async () => {
  const { add, update, get, dns } = await start();
  await add({ Tags: ['primary'], ...tagged });
  const blocked = get(`catalog/service/db?index=${(await get('catalog/service/db')).headers['x-consul-index']}`);
  await update({ interfaces: { TCP: '10.0.0.2:80' }, metadata: { tags: ['replica'] } });
  expect((await blocked).body).toMatchObject([{ Address: '10.0.0.2', ServiceTags: ['replica'] }]);
  const find = () => Promise.all(['primary', 'replica'].map((tag) => dns.find(`${tag}.db.service.consul`)));
  expect(await find()).toEqual(['NXDOMAIN', ['10.0.0.2']]);
  expect(await dns.find('db.service.consul', 'AAAA')).toBe('NOERROR');
  expect(await dns.find('2.0.0.10.in-addr.arpa', 'PTR')).toEqual(['db.service.dc1.consul']);
  await add({ Tags: ['primary'], ...tagged });
  expect(await find()).toEqual([['10.0.0.1'], 'NXDOMAIN']);
});

test('callers do not find an instance that has lost its address, but its owner does', async () => {
  const { add, update, get, dns, shown } = await start();
  await add();
  await update({ interfaces: { TCP: null, CLI: 'psql' } });
  expect([await shown(), await dns.find('db.service.consul')]).toEqual([undefined, 'NXDOMAIN']);
  expect((await get('agent/services')).body).toHaveProperty('db');
});

test('a new check keeps the updates, and chooses the protocol at the new address', async () => {
  const { add, update, putToConsul, record, shown } = await start();
  await add({ Tags: ['primary'] });
  const metadata = { tags: ['replica'], limits: { cpu: 2 } };
  await update({ version: '2.0.0', interfaces: { TCP: '10.0.0.2:80', CLI: 'psql' }, metadata });
  await putToConsul('check/register', { Name: 'c', ServiceID: 'db', HTTP: 'http://10.0.0.2/', Interval: '9s' });
  const interfaces = { REST: 'http://10.0.0.2:80', CLI: 'psql' };
  expect(await record()).toEqual(expect.objectContaining({ version: '2.0.0', interfaces, metadata }));
  expect(await shown()).toMatchObject({ Address: '10.0.0.2', Tags: ['replica'], Meta: { version: '2.0.0' } });
});

test('a service follows its external node only until it gets an address of its own', async () => {
  const { addToCatalog, update, shown } = await start();
  await addToCatalog({ Address: '10.0.0.1', Service: { Service: 'db', Port: 80 } });
  await update({ interfaces: { TCP: '10.0.0.1:90' } });
  await addToCatalog({ Address: '10.0.0.2' });
  expect(await shown()).toMatchObject(at('10.0.0.2', 90));
  await update({ interfaces: { TCP: '10.0.0.9:90' } });
  await addToCatalog({ Address: '10.0.0.3' });
  expect(await shown()).toMatchObject(at('10.0.0.9', 90));
});

test('refuses an update of an external node', async () => {
  const { addToCatalog, update } = await start();
  await addToCatalog({ Address: '10.0.0.1' });
  await expect(update({ interfaces: { TCP: '10.0.0.2:0' } }, 'manifest-agent')).rejects.toThrow(
    'PUT /v1/catalog/register',
  );
});

test('the sync of another region gets the updated service', async () => {
  const { add, update, member } = await start();
  await add({ Tags: ['primary'] });
  await update({ interfaces: { TCP: '10.0.0.2:80' }, metadata: { tags: [] } });
  const events = member.registry.watch({ services: ['db'], initial: true, consul: true })[Symbol.asyncIterator]();
  expect((await events.next()).value.record.consul).toMatchObject({ address: '10.0.0.2', tags: [] });
  await events.return?.();
});

test('a stored instance with both values shows the updated ones, and the Meta that was never copied', async () => {
  const { member, shown } = await start();
  const Meta = { team: 'red', dependencies: 'cache', environment: 'qa' };
  const { body, compat } = toRegistration(
    parseService({ Name: 'db', Port: 80, Tags: ['primary'], Meta }, '', '10.0.0.1'),
  );
  await member.registry.compat.register({ ...body, interfaces: { TCP: '10.0.0.2:80' }, metadata: {} }, compat, {});
  const expected = { Address: '10.0.0.2', Tags: [], Meta: { dependencies: 'cache', environment: 'qa' } };
  expect(await shown()).toEqual(expect.objectContaining(expected));
});

test.each([
  { registered: [1, 1], canary: 10, passing: [1, 10] },
  { registered: [1, 1], canary: 33, passing: [33, 100] },
  { registered: [1, 1], canary: 150, passing: [3, 2] },
  { registered: [5, 5], canary: 100, passing: [5, 25] },
  // HAProxy refuses a configuration with a weight above 256.
  { registered: [10, 10], canary: 10, passing: [2, 200] },
  { registered: [3, 3], canary: 33, passing: [28, 255] },
  { registered: [100, 100], canary: 10, passing: [1, 256] },
  { registered: [1, 1_000], canary: 10, passing: [1, 1_000] },
  { registered: [1, 65_535], canary: 1, passing: [1, 65_535] },
])('a canary with the weight $canary beside $registered shows $passing', async ({ registered, canary, passing }) => {
  const { add, member, record, get } = await start();
  for (const [position, Passing] of registered.entries())
    await add({ ID: `db${position}`, Tags: [`t${position}`], Port: 80 + position, Weights: { Passing, Warning: 1 } });
  await add({ Name: 'other' });
  await member.registry.setMaintenance({ name: 'db', id: (await record()).id, weight: canary });
  const read = async (path: string) => (await get(`catalog/service/${path}`)).body[0].ServiceWeights.Passing;
  expect([await read('db?tag=t0'), await read('db?tag=t1')]).toEqual(passing);
  expect((await get('catalog/node/10.0.0.1')).body.Services).toMatchObject({
    db1: { Weights: { Passing: passing[1] } },
    other: { Weights: { Passing: 1 } },
  });
  expect((await get('agent/service/db1')).body.Weights).toEqual({ Passing: registered[1], Warning: 1 });
});
