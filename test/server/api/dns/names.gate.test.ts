import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { useVirtualTime } from '../../../virtual-time.ts';
import { queryOf, serveDns, startMember } from './dns-member.ts';

useVirtualTime();

let registry: Awaited<ReturnType<typeof startMember>>;
let dns: Awaited<ReturnType<typeof serveDns>>;

const [one, two, three] = ['10.0.0.1', '10.0.0.2', '10.0.0.3'];
const longId = 'x'.repeat(100);

beforeAll(async () => {
  registry = await startMember();
  dns = await serveDns(registry.member);
  await registry.register('billing', 'First', `${one}:80`, { version: '2.1.0', metadata: { tags: ['eu', 'core'] } });
  await registry.register('billing', 'second', '', {
    version: '2.10.3',
    interfaces: { gRPC: `${two}:9000`, REST: `http://${two}:81`, MCP: 'https://10.0.1.2/mcp' },
    metadata: { tags: ['us'] },
  });
  await registry.register('billing', longId, `${three}:82`, { version: '20.0.0', metadata: { tags: ['eu'] } });
});

afterAll(async () => {
  await dns.close();
  await registry.stop();
});

describe.each(['manifest', 'consul', 'dc1.manifest', 'dc1.consul'])('below %s', (zone) => {
  test.each([
    ['billing.service', [one, two, three]],
    ['eu.billing.service', [one, three]],
    ['v2.billing.service', [one, two]],
    ['v2-1.billing.service', [one]],
    ['v2-10-3.billing.service', [two]],
    ['eu.v2.billing.service', [one]],
    ['_rest._tcp.billing.service', [one, two, three]],
    ['_http._tcp.us.billing.service', [two]],
    ['_grpc._tcp.billing.service', [two]],
    ['_mcp._tcp.billing.service', ['10.0.1.2']],
    ['_billing._tcp.service', [one, two, three]],
    ['_billing._us.service', [two]],
    ['first.billing.instance', [one]],
    [`${longId.slice(0, 63)}.${longId.slice(63)}.billing.instance`, [three]],
    ['0a000007.addr', ['10.0.0.7']],
    ['10.0.0.7.node', ['10.0.0.7']],
    ['_billing._tcp', [one, two, three]],
    ['_billing._us', [two]],
  ])('%s has its addresses', async (name, addresses) => {
    expect(await dns.find(`${name}.${zone}`)).toEqual(addresses);
  });

  const negative = (rcode: string) => ({
    rcode,
    flag_aa: true,
    answers: [],
    authorities: [{ type: 'SOA', name: zone.replace('dc1.', ''), ttl: 0, data: { minimum: 0 } }],
  });

  test.each([
    'other.service',
    'bill.service',
    'asia.billing.service',
    'v3.billing.service',
    'us.core.billing.service',
    '_smtp._tcp.billing.service',
    'billing._tcp.service',
    'third.billing.instance',
    '0a0000.addr',
    'billing.service.dc2',
    'other.query',
    'other.node',
    '1.10.0.0.7.node',
    '_other._tcp',
  ])('%s does not exist', async (name) => {
    expect(await dns.ask(`${name}.${zone}`)).toMatchObject(negative('NXDOMAIN'));
  });

  test.each([
    ['billing.service.', 'AAAA'],
    ['billing.service.', 'TXT'],
    ['billing.service.', 'CNAME'],
    ['0a000007.addr.', 'AAAA'],
    [`${longId.slice(63)}.billing.instance.`, 'A'],
    ['0.7.node.', 'A'],
    ['_tcp.', 'A'],
    // A resolver that asks for one label after the other would stop at NXDOMAIN.
    ...['', 'service.', 'addr.', '_tcp.service.', '_tcp.billing.service.', 'billing.instance.'].map((name) => [
      name,
      'A',
    ]),
  ])('"%s" exists, and has no %s', async (name, type) => {
    expect(await dns.ask(`${name}${zone}`, type)).toMatchObject(negative('NOERROR'));
  });
});

test('a zone has its SOA record', async () => {
  expect((await dns.ask('manifest', 'SOA')).answers).toMatchObject([{ type: 'SOA', name: 'manifest' }]);
});

test('a zone has an NS record for each host of a member, with its address', async () => {
  const target = '0a000901.addr.dc1.consul';
  expect(await dns.find('consul', 'NS')).toEqual([target, 'node-3.test']);
  expect((await dns.ask('consul', 'NS')).additionals).toMatchObject([{ name: target, data: '10.0.9.1' }]);
});

test('the datacenter is a setting', async () => {
  const other = await serveDns(registry.member, [], 'berlin');
  expect(await other.find('us.billing.service.berlin.consul', 'SRV')).toEqual(['25600 81 0a000002.addr.berlin.consul']);
  expect(await other.find('us.billing.service.dc1.consul')).toBe('NXDOMAIN');
  await other.close();
});

test('an SRV record has the port of its interface, and the address of its target comes with it', async () => {
  const [name, target] = ['_grpc._tcp.billing.service.manifest', '0a000002.addr.dc1.manifest'];
  expect(await dns.ask(name, 'SRV')).toMatchObject({
    id: 7,
    flag_aa: true,
    flag_ra: false,
    answers: [{ name, ttl: 0, data: { priority: 1, port: 9_000, target } }],
    additionals: [{ name: target, type: 'A', ttl: 0, data: two }],
  });
});

test('letter case does not matter, and the response keeps that of the question', async () => {
  const name = 'Us.BILLING.sErvice.DC1.Manifest';
  expect(await dns.ask(name)).toMatchObject({ questions: [{ name }], answers: [{ name, data: two }] });
});

test('a dot in a label does not separate labels', async () => {
  const query = queryOf('billing.service-manifest');
  query.write('.', query.indexOf('-'));
  expect((await dns.send([query])).readUInt8(3)).toBe(5);
});

test('each instance is first in some responses', async () => {
  const firsts = new Set<unknown>();
  for (let i = 0; i < 100; i++) firsts.add(JSON.stringify((await dns.ask('billing.service.manifest')).answers?.[0]));
  expect(firsts.size).toBe(3);
});

test('a service of Consul has its own name and tags, and its version is no tag', async () => {
  const service = { Name: 'My_Svc', Address: one, Port: 80, Tags: ['V2', 'a.b'], Meta: { version: '1.0.0' } };
  await registry.putToConsul('service/register', service);
  for (const tag of ['', 'v2.', 'a.b.']) expect(await dns.find(`${tag}my_svc.service.consul`)).toEqual([one]);
  expect(await dns.find('b.my_svc.service.consul')).toBe('NOERROR');
  for (const name of ['my-svc', 'v1.my_svc', 'a.my_svc'])
    expect(await dns.find(`${name}.service.consul`)).toBe('NXDOMAIN');
});

test('a warning keeps an instance in DNS, and a critical check does not', async () => {
  await registry.putToConsul('service/register', { Name: 'ttl', Address: one, Port: 80, Check: { TTL: '1h' } });
  expect(await dns.find('ttl.service.consul')).toBe('NXDOMAIN');
  await registry.putToConsul('check/warn/service:ttl');
  expect(await dns.find('ttl.service.consul')).toEqual([one]);
  await registry.putToConsul('check/fail/service:ttl');
  expect(await dns.find('ttl.service.consul')).toBe('NXDOMAIN');
});

test('a response follows the states of the instances, and has a draining instance only as the last resort', async () => {
  const find = () => dns.find('mixed.service.manifest');
  const drain = (id: string) => registry.member.registry.setMaintenance({ name: 'mixed', id, draining: true });
  const ttl = { heartbeat_interval: 100, unhealthy_after: 200, remove_after: 9_000 };
  await registry.register('mixed', 'unknown', `${one}:80`, { checks: [{ type: 'tcp' }] });
  expect(await find()).toBe('NXDOMAIN');
  await registry.register('mixed', 'silent', `${two}:80`, { permanent: false, ttl });
  await registry.register('mixed', 'up', `${three}:80`);
  expect(await find()).toEqual([two, three]);
  await registry.clock.advance(201_000);
  await expect.poll(find).toEqual([three]);
  await drain('up');
  expect(await find()).toEqual([three]);
  await registry.register('mixed', 'new', `${one}:81`);
  expect(await find()).toEqual([one]);
});

test('weights are multiplied for HAProxy, and keep their ratio where that would overflow', async () => {
  const weigh = (id: string, weight: number) => registry.member.registry.setMaintenance({ name: 'heavy', id, weight });
  const weights = async () =>
    [await dns.find('heavy.service.manifest', 'SRV')].flat().map((text) => parseInt(text, 10));
  await registry.register('heavy', 'a', `${one}:80`);
  await registry.register('heavy', 'b', `${two}:80`);
  await weigh('a', 1);
  expect(await weights()).toEqual([256, 25_600]);
  await weigh('a', 500);
  expect(await weights()).toEqual([13_107, 65_535]);
  await weigh('a', 65_535);
  await weigh('b', 1);
  expect(await weights()).toEqual([1, 65_535]);
});

test.each([
  ['warning', { Passing: 10, Warning: 1 }, { Passing: 10, Warning: 1 }, [65_535, 6_554]],
  ['warning', { Passing: 1, Warning: 1 }, { Passing: 1, Warning: 0 }, [25_600, 0]],
  ['passing', { Passing: 10_000, Warning: 1 }, { Passing: 1_000, Warning: 1 }, [65_535, 6_554]],
  ['passing', { Passing: 65_535, Warning: 1 }, { Passing: 1, Warning: 1 }, [65_535, 1]],
])(
  "SRV records have the ratio of Consul's weights if the second instance is %s: %j, %j",
  async (status, a, b, expected) => {
    for (const [at, Weights] of [a, b].entries()) {
      const service = { Name: 'weighed', ID: `w${at}`, Address: one, Port: 80 + at, Weights, Check: { TTL: '1h' } };
      await registry.putToConsul('service/register', service);
      await registry.putToConsul(`check/update/service:w${at}`, { Status: at === 0 ? 'passing' : status });
    }
    const records = expected.map((weight, at) => `${weight} ${80 + at} 0a000001.addr.dc1.consul`);
    expect(await dns.find('weighed.service.consul', 'SRV')).toEqual(records.sort());
  },
);

test('IPv6 addresses are AAAA records, and their targets resolve', async () => {
  await registry.register('six', 'a', '[2001:DB8::1]:80');
  expect(await dns.find('six.service.manifest')).toBe('NOERROR');
  const target = '20010db8000000000000000000000001.addr.dc1.manifest';
  expect(await dns.ask('six.service.manifest', 'SRV')).toMatchObject({
    answers: [{ data: { target } }],
    additionals: [{ name: target, type: 'AAAA', data: '2001:db8::1' }],
  });
  expect(await dns.find(target, 'AAAA')).toEqual(['2001:db8::1']);
  await registry.register('six', 'mapped', `[::ffff:${one}]:80`);
  expect(await dns.find('six.service.manifest', 'AAAA')).toEqual(['2001:db8::1']);
  expect(await dns.find('six.service.manifest')).toEqual([one]);
  expect(await dns.find('six.service.manifest', 'ANY')).toEqual([one, '2001:db8::1']);
});

test('a host name is the target of its SRV record, and an alias while no instance has an address', async () => {
  const name = 'named.service.manifest';
  await registry.register('named', 'a', 'Db.Example.test:80');
  expect((await dns.ask(name)).answers).toMatchObject([{ type: 'CNAME', data: 'db.example.test' }]);
  await registry.register('named', 'b', 'localhost:81');
  expect(await dns.find(name)).toEqual(['127.0.0.1']);
  expect(await dns.find(name, 'SRV')).toEqual(['25600 80 db.example.test', '25600 81 7f000001.addr.dc1.manifest']);
});

test('instances on one host have one address, and each its SRV record', async () => {
  for (const port of [80, 81]) await registry.register('shared', `on-${port}`, `${one}:${port}`);
  expect(await dns.find('shared.service.manifest')).toEqual([one]);
  const { answers, additionals } = await dns.ask('shared.service.manifest', 'SRV');
  expect([answers?.length, additionals?.length]).toEqual([2, 1]);
});

test('an instance without a host, or with one that DNS cannot hold, is left out', async () => {
  await registry.register('odd', 'command', '', { interfaces: { CLI: 'odd --help' } });
  await registry.register('odd', 'long', `${'x'.repeat(64)}.test:80`);
  expect(await dns.find('odd.service.manifest', 'SRV')).toBe('NXDOMAIN');
});

test('the label leader finds the leader of a service with candidates, and is a tag for other services', async () => {
  const tagged = { metadata: { tags: ['leader', 'eu'] } };
  await registry.register('jobs', 'tagged', `${three}:80`, tagged);
  expect(await dns.find('leader.jobs.service.manifest')).toEqual([three]);
  await registry.register('jobs', 'first', `${one}:80`, { candidate: true });
  await registry.register('jobs', 'second', `${two}:80`, { candidate: true, ...tagged });
  expect(await dns.find('leader.jobs.service.manifest')).toEqual([one]);
  await registry.member.registry.setMaintenance({ name: 'jobs', id: 'first', draining: true });
  for (const name of ['leader.jobs', 'leader.eu.jobs', '_rest._tcp.leader.jobs', '_jobs._leader']) {
    expect(await dns.find(`${name}.service.manifest`), name).toEqual([two]);
  }
  await registry.member.registry.setMaintenance({ name: 'jobs', id: 'second', draining: true });
  expect(await dns.find('leader.jobs.service.manifest')).toBe('NXDOMAIN');
});
