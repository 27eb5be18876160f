import { Resolver } from 'node:dns/promises';
import { expect, onTestFinished, test } from 'vitest';
import { freePorts } from '../../../harness/cluster.ts';
import { call } from '../../../harness/rest.ts';
import { startSecured } from '../../security/secured.ts';
import { serveDns } from '../dns/dns-member.ts';
import { startWithRegions } from '../dns/region-member.ts';

type Entries = readonly { readonly Service: { readonly Address: string } }[];

const addressesIn = (entries: Entries) => entries.map(({ Service }) => Service.Address).sort();

/** The running member has no address, so two further members are only registered. */
async function startWithMembers() {
  const registry = await startWithRegions();
  const dns = await serveDns(registry.member);
  onTestFinished(() => dns.close());
  await registry.register('manifest', 'manifest-node-2', '10.0.0.2:8500');
  await registry.register('manifest', 'manifest-node-3', '[fd00::3]:8510');
  const get = (path: string) => call(registry.url, 'GET', `/v1/${path}`);
  return { ...registry, dns, get, read: async (path: string) => (await get(path)).body };
}

const members = ['10.0.0.2', 'fd00::3'];

test("a real member is found in DNS without a token, and in Consul's API only with one", async () => {
  const [port] = await freePorts(1);
  const member = await startSecured({ 'dns-port': `${port}`, 'dns-allow': '127.0.0.1' });
  onTestFinished(() => member.stop());
  const token = await member.create('web', { write: ['web'] });
  const path = '/v1/health/service/consul?passing';
  await expect
    .poll(async () => (await member.ask(token, 'GET', path)).body)
    .toMatchObject([{ Service: { Service: 'consul', Address: '127.0.0.1', Port: member.restPort } }]);
  expect((await member.ask(null, 'GET', path)).status).toBe(403);
  const resolver = new Resolver();
  resolver.setServers([`127.0.0.1:${port}`]);
  expect(await resolver.resolveSrv('consul.service.consul')).toMatchObject([{ port: member.restPort }]);
  // Otherwise any token could send the members' clients, and their tokens, to its own server.
  expect((await member.ask(token, 'PUT', '/v1/agent/service/register', { Name: 'consul' })).status).toBe(403);
});

test('DNS returns the members for each form of the name', async () => {
  const { dns } = await startWithMembers();
  for (const name of [
    'consul.service.consul',
    'Consul.service.dc1.manifest',
    '_consul._tcp.consul',
    'consul.query.consul',
  ]) {
    expect([await dns.find(name), await dns.find(name, 'AAAA')].flat()).toEqual(members);
  }
  expect(await dns.find('consul.service.consul', 'SRV')).toEqual([
    '25600 8500 0a000002.addr.dc1.consul',
    '25600 8510 fd000000000000000000000000000003.addr.dc1.consul',
  ]);
  expect(await dns.find('manifest.service.manifest')).toEqual(['10.0.0.2']);
  expect(await dns.find('consul.service.us.consul')).toBe('NXDOMAIN');
});

test("Consul's API returns the members to a request for the name, and has them in no list", async () => {
  const { read } = await startWithMembers();
  expect(addressesIn(await read('health/service/Consul?passing'))).toEqual(members);
  expect(addressesIn((await read('query/consul/execute')).Nodes)).toEqual(members);
  expect(await read('catalog/service/consul?filter=ServicePort==8510')).toMatchObject([
    { ServiceName: 'consul', ServiceID: 'manifest-node-3', Address: 'fd00::3' },
  ]);
  expect(await read('health/checks/consul')).toMatchObject(members.map(() => ({ ServiceName: 'consul' })));
  expect(await read('catalog/services')).toEqual({});
  for (const path of ['catalog/nodes', 'health/state/any', 'health/service/manifest', 'health/service/consul?dc=us']) {
    expect(await read(path)).toEqual([]);
  }
});

test('a blocking query returns when the members change, and when a service takes the name or frees it', async () => {
  const { get, register, member } = await startWithMembers();
  const after = async (change: () => Promise<unknown>) => {
    const index = Number((await get('health/service/consul')).headers['x-consul-index']);
    const blocked = get(`health/service/consul?index=${index}`);
    const waiting = async () => JSON.stringify((await get('services/consul/watchers')).body);
    await expect.poll(waiting).toContain('127.0.0.1');
    await change();
    const { body, headers } = await blocked;
    expect(Number(headers['x-consul-index'])).toBeGreaterThan(index);
    return addressesIn(body);
  };
  expect(await after(() => member.registry.deregister({ name: 'manifest', id: 'manifest-node-3' }))).toEqual([
    '10.0.0.2',
  ]);
  expect(await after(() => register('consul', 'a', '10.0.5.1:8300'))).toEqual(['10.0.5.1']);
  expect(await after(() => member.registry.deregister({ name: 'consul', id: 'a' }))).toEqual(['10.0.0.2']);
});

test("a user's service keeps the name, even while it fails or is only in another region", async () => {
  const { read, dns, putToConsul, copy } = await startWithMembers();
  await copy('us', 'consul', 'a', '10.1.5.1:8300');
  expect(await dns.find('consul.query.consul')).toEqual(['10.1.5.1']);
  expect(await dns.find('consul.service.consul')).toEqual(['10.0.0.2']);
  await putToConsul('service/register', { Name: 'consul', Address: '10.0.5.1', Port: 8300, Check: { TTL: '10m' } });
  expect(await dns.find('consul.service.consul')).toBe('NXDOMAIN');
  expect(addressesIn(await read('health/service/consul'))).toEqual(['10.0.5.1']);
  expect(await read('catalog/services')).toEqual({ consul: [] });
});
