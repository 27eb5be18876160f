import { afterAll, beforeAll, expect, test } from 'vitest';
import { grouping, type XdsCandidate } from '../../../../src/server/api/xds/groups.ts';
import { inOneGo } from '../../../../src/shared/base/slices.ts';
import { startMember } from '../dns/dns-member.ts';
import { grpcInstance, serveXds } from './xds-client.ts';

let running: Awaited<ReturnType<typeof startMember>>;
let xds: Awaited<ReturnType<typeof serveXds>>;
const add = (...instance: Parameters<typeof grpcInstance>) =>
  running.member.registry.register(grpcInstance(...instance));
const maintain = (name: string, port: number, settings: object) =>
  running.member.registry.setMaintenance({ name, id: `at-${port}`, ...settings });

beforeAll(async () => {
  running = await startMember();
  xds = await serveXds(running.member);
});

afterAll(async () => {
  await xds.close();
  await running.stop();
});

test('labels select versions, tags, environments and the leader, in any order', async () => {
  await add('billing', 1, { version: '2.1.0', candidate: true, metadata: { environment: 'production', tags: ['eu'] } });
  await add('billing', 2, { version: '2.10.0', candidate: true, metadata: { environment: 'staging' } });
  await add('billing', 3, { metadata: { tags: ['production', 'eu'] } });
  await add('billing', 4, { candidate: true, metadata: { environment: 'staging' } });
  const expected = {
    billing: [[1, 3]],
    Billing: [[1, 3]],
    'v2.billing': [[1]],
    'v2-1.billing': [[1]],
    'eu.billing': [[1, 3]],
    'production.billing': [[1, 3]],
    'staging.v2.billing': [[2]],
    'v2.staging.billing': [[2]],
    // Each environment has a leader of its own.
    'leader.billing': [[1]],
    'staging.leader.billing': [[2]],
    nobody: [],
  };
  const stream = xds.open().ask('assignment', Object.keys(expected));
  expect(await stream.nextPorts()).toEqual(expected);
  stream.ask('assignment', ['staging.leader.billing']).ask('listener', ['billing']);
  await stream.next();
  await running.member.registry.deregister({ name: 'billing', id: 'at-2' });
  await expect.poll(() => stream.nextPorts()).toEqual({ 'staging.leader.billing': [[4]] });
});

test("a service from Consul's API has the name and the tags that it has there", async () => {
  const Check = { GRPC: '127.0.0.1:7', Interval: '1s', Status: 'passing' };
  await running.putToConsul('service/register', {
    Name: 'a_b',
    Tags: ['Blue.1'],
    Address: '127.0.0.1',
    Port: 7,
    Check,
  });
  const ports = await xds.open().ask('assignment', ['a_b', 'blue.1.a_b', 'a-b']).nextPorts();
  expect(ports).toEqual({ a_b: [[7]], 'blue.1.a_b': [[7]], 'a-b': [] });
});

test('a name from Consul with a dot is dialled by its native name', async () => {
  const Check = { GRPC: '127.0.0.1:8', Interval: '1s', Status: 'passing' };
  await running.putToConsul('service/register', { Name: 'pay.api', Address: '127.0.0.1', Port: 8, Check });
  expect(await xds.open().ask('assignment', ['pay-api']).nextPorts()).toEqual({ 'pay-api': [[8]] });
});

test.each(['dialled:9000', 'dialled.service.consul', 'dialled.service.manifest.:9000'])(
  '%s finds its service',
  async (name) => {
    await add('dialled', 1);
    expect(await xds.open().ask('assignment', [name]).nextPorts()).toEqual({ [name]: [[1]] });
  },
);

test('an invalid name gets an empty assignment and a log line, and the other names are served', async () => {
  await add('valid', 1);
  const invalid = ['valid:http', '', '.valid', 'xdstp://a/b', 'x'.repeat(600)];
  const stream = xds.open({ id: 'orders-1' }).ask('assignment', ['valid', ...invalid]);
  expect(await stream.nextPorts()).toEqual({ valid: [[1]], ...Object.fromEntries(invalid.map((name) => [name, []])) });
  expect(xds.logged).toContainEqual(expect.objectContaining({ agent: 'orders-1', resource: 'valid:http' }));
});

test('each weight gets a group, whose weight is the sum', async () => {
  for (const port of [1, 2, 3]) await add('weighted', port);
  await maintain('weighted', 1, { weight: 300 });
  expect((await xds.open().ask('assignment', ['weighted']).next()).resources.weighted).toEqual([
    { priority: 0, weight: 300, addresses: ['10.0.0.1 1'] },
    { priority: 0, weight: 200, addresses: ['10.0.0.1 2', '10.0.0.1 3'] },
  ]);
});

test("the client's region comes first and draining instances last, without a gap in the priorities", async () => {
  for (const [port, region] of ['eu', 'us', 'eu'].entries()) await add('spread', port + 1, { metadata: { region } });
  await maintain('spread', 3, { draining: true });
  const prioritiesIn = async (region: string) => {
    const { resources } = await xds.open({ locality: { region } }).ask('assignment', ['spread']).next();
    return resources.spread?.map(({ priority, addresses }) => `${priority}: ${addresses[0]?.at(-1)}`);
  };
  expect(await prioritiesIn('eu')).toEqual(['0: 1', '1: 2', '2: 3']);
  expect(await prioritiesIn('us')).toEqual(['0: 2', '1: 1', '2: 3']);
  expect(await prioritiesIn('')).toEqual(['0: 1', '0: 2', '1: 3']);
});

test('equal addresses are merged in any spelling, and instances without an IP address are omitted', async () => {
  const addresses = ['[fd00::1]:1', '[FD00:0::1]:1', 'localhost:2', '127.0.0.1:2', 'name.internal:3'];
  for (const [at, gRPC] of addresses.entries()) await add('odd', at, { interfaces: { gRPC } });
  await add('odd', 9, { interfaces: { REST: 'http://10.0.0.1:9' } });
  await maintain('odd', 0, { draining: true });
  expect((await xds.open().ask('assignment', ['odd']).next()).resources.odd).toEqual([
    { priority: 0, weight: 200, addresses: ['fd00::1 1', '127.0.0.1 2'] },
  ]);
});

const candidate = (port: number, more: Partial<XdsCandidate>): XdsCandidate => ({
  ...{
    host: '10.0.0.1',
    port,
    choice: 1,
    region: '',
    weight: 100,
    registeredAtMs: 0,
    leaderLimitMs: Infinity,
    upRevision: 0,
  },
  ...{ datacenter: '', zone: '', preference: 0 },
  ...more,
});

test('the order is near and up, near and unknown, far and up, far and unknown, draining', () => {
  const ordered = [
    { choice: 1, region: 'eu' },
    { choice: 2, region: '' },
    { choice: 1, region: 'us' },
    { choice: 2, region: 'us' },
    { choice: 3, region: 'eu' },
    { choice: 3, region: 'us' },
  ].map((each, port) => candidate(port, each));
  const groups = inOneGo(grouping(ordered.toReversed(), 'eu'));
  expect(groups.map(({ priority, endpoints }) => [priority, endpoints[0]?.port])).toEqual(
    ordered.map(({ port }) => [port, port]),
  );
});

test('each region has localities of its own, which keep their names when a distance changes', () => {
  const subZones = (preference: number) => {
    const copies = [
      candidate(2, { datacenter: 'us', preference }),
      candidate(3, { datacenter: 'asia', preference: 2 }),
    ];
    return inOneGo(grouping([candidate(1, {}), ...copies], '')).map(({ subZone }) => subZone);
  };
  const [local, us, asia] = ['rank-1-weight-100', 'rank-1-weight-100-in-us', 'rank-1-weight-100-in-asia'];
  expect(subZones(1)).toEqual([local, us, asia]);
  expect(subZones(3)).toEqual([local, asia, us]);
});

test('an address has the weight of its latest registration', () => {
  const both = [candidate(1, { weight: 5, registeredAtMs: 2 }), candidate(1, { registeredAtMs: 1 })];
  for (const order of [both, both.toReversed()]) expect(inOneGo(grouping(order, ''))).toMatchObject([{ weight: 5 }]);
});

test('weights are scaled down if their sum needs more than 32 bits', () => {
  const heavy = [candidate(1, { weight: 2 ** 32 }), candidate(2, { weight: 2 ** 31 }), candidate(3, { weight: 1 })];
  expect(inOneGo(grouping(heavy, '')).map(({ weight }) => weight)).toEqual([2 ** 30, 2 ** 29, 1]);
});
