import { expect, onTestFinished, test } from 'vitest';
import { serveDns } from './dns-member.ts';
import { startWithRegions } from './region-member.ts';

async function start(datacenter?: string) {
  const running = await startWithRegions();
  const dns = await serveDns(running.member, [], datacenter);
  onTestFinished(() => dns.close());
  await running.register('billing', 'a', '10.0.0.1:80');
  await running.copy('us', 'billing', 'a', '10.1.0.1:80', { version: '2.0.0', metadata: { tags: ['leader'] } });
  await running.copy('asia', 'billing', 'a', '[fd00::1]:80');
  return { ...running, find: dns.find };
}

test('a name selects its regions', async () => {
  const { find } = await start();
  const expected = {
    'billing.service.manifest': ['10.0.0.1'],
    'billing.service.dc1.consul': ['10.0.0.1'],
    'billing.service.local.manifest': ['10.0.0.1'],
    'billing.service.US.consul': ['10.1.0.1'],
    'billing.service.all.manifest': ['10.0.0.1', '10.1.0.1'],
    'billing.query.dc1.consul': ['10.0.0.1'],
    'billing.query.us.consul': ['10.1.0.1'],
    '_billing._tcp.us.consul': ['10.1.0.1'],
    'us-a.billing.instance.us.manifest': ['10.1.0.1'],
    'us-a.billing.instance.manifest': 'NXDOMAIN',
    '0a010001.addr.us.manifest': ['10.1.0.1'],
    'service.us.manifest': 'NOERROR',
    'us.manifest': 'NOERROR',
    'query.manifest': 'NOERROR',
    'billing.service.mars.manifest': 'NXDOMAIN',
    'service.mars.manifest': 'NXDOMAIN',
    '0a010001.addr.mars.manifest': 'NXDOMAIN',
    'billing.service.*.manifest': 'NXDOMAIN',
  };
  for (const [name, found] of Object.entries(expected)) expect(await find(name), name).toEqual(found);
  expect(await find('billing.service.asia.manifest', 'AAAA')).toEqual(['fd00::1']);
  expect(await find('billing.service.us.manifest', 'SRV')).toEqual(['25600 80 0a010001.addr.dc1.manifest']);
});

test('a cluster whose datacenter is a keyword keeps its names', async () => {
  const { find } = await start('all');
  expect(await find('billing.service.all.consul')).toEqual(['10.0.0.1']);
});

test('a query name fails over by status and distance, and returns', async () => {
  const { find, member, register, copy, setDistance } = await start();
  const nearest = () => find('billing.query.manifest', 'ANY');
  expect(await nearest()).toEqual(['10.0.0.1']);
  await member.registry.deregister({ name: 'billing', id: 'a' });
  expect(await nearest()).toEqual(['10.1.0.1']);
  expect(await find('billing.service.manifest')).toBe('NXDOMAIN');
  await setDistance('us', 30);
  expect(await nearest()).toEqual(['fd00::1']);
  await copy('asia', 'billing', 'a', '[fd00::1]:80', { status: 'unknown' });
  expect(await nearest()).toEqual(['10.1.0.1']);
  await register('billing', 'a', '10.0.0.1:80');
  expect(await nearest()).toEqual(['10.0.0.1']);
});

test('labels and interfaces cause a failover, but the IP version and the label leader do not', async () => {
  const { find } = await start();
  expect(await find('v2.billing.query.manifest')).toEqual(['10.1.0.1']);
  expect(await find('_grpc._tcp.billing.query.manifest')).toEqual(['10.1.0.1']);
  expect(await find('billing.query.manifest', 'AAAA')).toBe('NOERROR');
  expect(await find('leader.billing.query.manifest')).toBe('NXDOMAIN');
  expect(await find('leader.billing.service.us.manifest')).toEqual(['10.1.0.1']);
});

test("the alias of a copy leads to a service of the copy's region", async () => {
  const { find, copy } = await start();
  await copy('us', 'pay', 'a', 'billing.service.consul:80');
  expect(await find('pay.query.consul')).toEqual(['10.1.0.1', 'billing.service.us.consul']);
});
