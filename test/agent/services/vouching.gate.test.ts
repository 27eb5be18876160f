import { cpSync, utimesSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { identityMs } from '../../../src/agent/services/callers.ts';
import { renderOverview } from '../../../src/cli/terminal/overview.ts';
import { hostedPath } from '../../../src/shared/model/nodes/hosted.ts';
import { nodeInstanceKey } from '../../../src/shared/replicated/consul/node-instance-key.ts';
import { adminToken, type Secured, startSecured } from '../../server/security/secured.ts';
import { inFile, TestHost } from './test-host.ts';

let member: Secured;

beforeAll(async () => {
  member = await startSecured();
});

afterAll(() => member.stop());

const web = { ID: 'web', Name: 'web', Port: 80, Check: { TTL: '1h', Status: 'passing' } };
const started = (config = {}) => new TestHost(member, { services: [inFile(web)], ...config }).start();
const nodeOf = (host: TestHost) => host.atMember(`catalog/node/${host.config.nodeName}`);
const fileOf = (host: TestHost) => join(host.directory.path, 'services.json');

/** Returns the services that the next round of heartbeats renews. */
async function renewed(host: TestHost): Promise<string[]> {
  host.sent.length = 0;
  await host.pass(3);
  const beats = host.sent.filter(({ path }) => path === '/v1/heartbeats');
  return beats.flatMap(({ body }) => Object(body).instances.map(({ name }: { name: string }) => name)).sort();
}

test('the services follow the address of the machine, and get no heartbeats at a lost address', async () => {
  const host = await started();
  host.address = null;
  await host.pass(1);
  expect(await renewed(host)).toEqual([]);
  host.address = '10.0.0.51';
  await host.pass(1);
  expect(await nodeOf(host)).toMatchObject({ Node: { Address: '10.0.0.51' } });
  expect(JSON.stringify(await nodeOf(host))).not.toContain('10.0.0.7');
  expect(await renewed(host)).toEqual(['manifest-agent', 'web']);
});

test.each([
  ['know', ['manifest-agent', 'web']],
  ['lack', ['manifest-agent']],
])('if the members %s the new address, a restarted agent renews %j', async (knowledge, names) => {
  const host = await started();
  if (knowledge === 'lack') host.member = null;
  host.address = '10.0.0.53';
  await host.pass(1);
  host.member = member;
  host.hangs = ({ path }) => path === hostedPath;
  await host.restart();
  expect(await renewed(host)).toEqual(names);
});

test('a service gets no heartbeats while the members may have an address that the machine had briefly', async () => {
  const host = await started();
  host.hangs = ({ path }) => path === hostedPath;
  for (const address of ['10.0.0.54', host.config.address]) {
    host.address = address;
    await host.pass(1);
  }
  expect(await renewed(host)).toEqual(['manifest-agent']);
});

test('an agent registers nothing before its machine has an address', async () => {
  const host = new TestHost(member, { address: '127.0.0.1', services: [inFile(web)] });
  host.address = null;
  await host.start();
  await host.pass(10);
  expect(await nodeOf(host)).toBeNull();
  host.address = '10.0.0.52';
  await host.pass(1);
  expect(await nodeOf(host)).toMatchObject({ Node: { Address: '10.0.0.52' }, Services: { web: {} } });
});

async function restartAfter(host: TestHost, seconds: number): Promise<void> {
  await host.services.stop();
  const stoppedAt = new Date(Date.now() - seconds * 1_000);
  utimesSync(fileOf(host), stoppedAt, stoppedAt);
  host.sent.length = 0;
  await host.start();
}

/** Starts a host whose service `pg` has these checks, which have passed. */
async function withPassedProbes(...Checks: object[]): Promise<TestHost> {
  const host = new TestHost(member, { services: [inFile(web), inFile({ Name: 'pg', Checks })] });
  host.probe = async () => ({ status: 'passing', output: 'connected' });
  await host.start();
  await host.pass(1);
  return host;
}

const probed = { CheckID: 'port', TCP: '127.0.0.1:5432', Interval: '5s', Status: 'passing' };

test.each([
  [5, 'passing', ['manifest-agent', 'pg', 'web', 'worker']],
  [25, 'critical', ['manifest-agent', 'web']],
])(
  'after a stop of %i s, old results are %s, and a TTL that has not expired passes',
  async (seconds, status, names) => {
    const others = [inFile({ Name: 'pg', Check: probed }), inFile({ Name: 'worker', Check: { TTL: '20s' } })];
    const host = new TestHost(member, { services: [inFile(web), ...others] });
    host.probe = async () => null;
    await host.start();
    await host.put('check/pass/service:worker');
    const expected = { port: status, 'service:worker': status, 'service:web': 'passing' };
    for (const restart of [() => restartAfter(host, seconds), () => host.restart()]) {
      await restart();
      expect(await renewed(host)).toEqual(names);
      await host.pass(12);
      expect(await host.statuses()).toMatchObject(expected);
    }
  },
);

test.each(['passing', 'critical'] as const)(
  'after a long stop, the members hear of a check only that its new result is %s',
  async (status) => {
    const host = await withPassedProbes(probed);
    host.probe = async () => ({ status, output: 'new' });
    await restartAfter(host, 25);
    await host.pass(0.5);
    const sent = host.sent.flatMap(({ path, body }) => (path === hostedPath ? Object(body).checks : []));
    expect(sent.filter(({ id }) => id === 'port')).toMatchObject([{ status, output: 'new' }]);
    expect(await host.statuses()).toMatchObject({ port: status });
    expect(await renewed(host)).toContain('pg');
  },
);

test('after a long stop, a failed check does not wait for the result of another check', async () => {
  const host = await withPassedProbes(probed, { ...probed, CheckID: 'slow' });
  host.probe = async ({ id }) => (id === 'slow' ? null : { status: 'critical', output: 'refused' });
  await restartAfter(host, 25);
  await host.pass(0.5);
  expect(await host.statuses()).toMatchObject({ port: 'critical' });
});

test.each(['check/fail/service:web', 'service/maintenance/web?enable=true', 'service/deregister/web'])(
  'after a cut, no heartbeat revives a service before the members know of %s',
  async (change) => {
    const host = await started({ services: [inFile(web), inFile({ Name: 'pg' })] });
    host.member = null;
    await host.put(change);
    await host.pass(20);
    host.member = member;
    host.hangs = ({ path }) => path === hostedPath || path.includes('deregister');
    expect(await renewed(host)).toEqual(['manifest-agent', 'pg']);
  },
);

async function afterRefusedEdit(edit: { Name: string; Port?: number }): Promise<TestHost> {
  const host = await started({
    tokens: { default: await member.create(edit.Name, { write: ['manifest-agent', 'web'] }) },
  });
  host.config = { ...host.config, services: [inFile({ ...web, ...edit })] };
  expect(await host.send('PUT', 'reload')).toMatchObject({ status: 500, body: expect.stringContaining(edit.Name) });
  return host;
}

test('after a refused edit, results and maintenance reach the accepted instance', async () => {
  const host = await afterRefusedEdit({ Name: 'website' });
  await host.put('check/fail/service:web');
  expect(await host.statuses()).toMatchObject({ 'service:web': 'critical' });
  await host.restart();
  await host.put('check/pass/service:web');
  expect(await host.statuses()).toMatchObject({ 'service:web': 'passing' });
  await host.put('maintenance?enable=true');
  expect(await host.atMember('health/checks/web')).toContainEqual(expect.objectContaining({ Type: 'maintenance' }));
  host.config = { ...host.config, services: [inFile(web)] };
  expect(await host.put('reload')).toBe(200);
});

test('after a refused edit of the port, the old port gets no heartbeats', async () => {
  expect(await renewed(await afterRefusedEdit({ Name: 'moved', Port: 81 }))).toEqual(['manifest-agent']);
});

test.each(['the same', 'its own'])(
  'a clone on the same kernel with %s name leaves its original alone',
  async (name) => {
    const original = await started();
    await original.restart();
    const before = await nodeOf(original);
    const nodeName = name === 'its own' ? 'clone' : original.config.nodeName;
    const clone = new TestHost(member, { ...original.config, nodeName, address: '10.0.0.8' });
    cpSync(fileOf(original), fileOf(clone));
    await clone.start();
    await clone.pass(5);
    expect(await nodeOf(original)).toEqual(before);
  },
);

test("the reports name a refused service until it is accepted, and the node's sessions and drain stay", async () => {
  const host = await started({ tokens: { default: await member.create('few', { write: ['manifest-agent', 'web'] }) } });
  const [{ registry }, node] = [member.member, host.config.nodeName];
  const session = await member.ask(adminToken, 'PUT', `/v1/session/create?hosted=${node}`, {});
  await registry.setMaintenance({ ...nodeInstanceKey(node), draining: true });
  const reports = async () => [
    renderOverview(await host.atMember('overview'), false),
    JSON.stringify(await registry.why({ service: 'webshop' }, {})),
  ];
  host.config = { ...host.config, services: [inFile(web), inFile({ Name: 'webshop' })] };
  await host.put('reload');
  await host.settle();
  for (const report of await reports())
    expect(report).toMatch(new RegExp(`${node}.*refuse to register webshop.*token`));
  host.config = { ...host.config, tokens: { default: adminToken } };
  expect(await host.put('reload')).toBe(200);
  await host.settle();
  for (const report of await reports()) expect(report).not.toContain('register webshop');
  expect(await host.atMember(`session/info/${session.body.ID}`)).toHaveLength(1);
  expect(await host.atMember('overview')).toMatchObject({
    drained_nodes: expect.arrayContaining([expect.objectContaining({ node })]),
  });
});

test('an agent with a revoked token is not ready', async () => {
  const host = await started({ tokens: { default: await member.create('revoked', { write: ['*'] }) } });
  expect(await host.services.unreadiness()).toBeNull();
  await member.remove('revoked');
  await host.pass(identityMs / 1_000 + 1);
  expect(await host.services.unreadiness()).toMatchObject({ status: 503, body: expect.stringContaining('token') });
});
