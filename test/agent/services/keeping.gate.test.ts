import { afterAll, beforeAll, expect, test } from 'vitest';
import { hostedPath } from '../../../src/shared/model/nodes/hosted.ts';
import { nodeHeartbeatSeconds } from '../../../src/shared/model/nodes/node-times.ts';
import { adminToken, type Secured, startSecured } from '../../server/security/secured.ts';
import { inFile, TestHost } from './test-host.ts';

let member: Secured;

beforeAll(async () => {
  member = await startSecured();
});

afterAll(() => member.stop());

const web = { Name: 'web', Port: 80, Check: { TTL: '1h' } };
const started = (config = {}) => new TestHost(member, config).start();
const lastBeats = (host: TestHost) => host.sent.filter(({ path }) => path === '/v1/heartbeats').slice(-2);

test('a result that changes while a retry is on its way reaches the members', async () => {
  const host = await started();
  await host.put('service/register', web);
  host.member = null;
  await host.put('check/pass/service:web');
  host.member = member;
  host.hangs = ({ path }) => {
    if (path === hostedPath) void host.put('check/warn/service:web');
    return false;
  };
  await host.pass(2);
  expect(await host.statuses()).toMatchObject({ 'service:web': 'warning' });
});

test("the agent's token keeps a service whose token is deleted, and that token loses its rights", async () => {
  const host = await started();
  const token = await member.create('deleted', { write: ['web'] });
  await host.put('service/register', web, token);
  await host.put('check/pass/service:web', undefined, token);
  await member.remove('deleted');
  await host.pass(9);
  expect(lastBeats(host)[1]).toMatchObject({ token: undefined, body: { instances: [{}, { name: 'web' }] } });
  expect(await host.put('check/fail/service:web', undefined, token)).toBe(403);
  await host.restart();
  await host.put('maintenance?enable=true');
  expect(await host.atMember('health/checks/web')).toContainEqual(expect.objectContaining({ Type: 'maintenance' }));
  expect(await host.put('leave')).toBe(200);
  expect(await host.listed()).toEqual([]);
});

test("a refused service is sent again within a heartbeat after the agent's token has changed", async () => {
  const tokens = { default: await member.create('without-shop', { write: ['manifest-agent'] }) };
  const host = await started({ tokens, services: [inFile({ Name: 'shop' })] });
  const writes = () => host.sent.filter(({ path }) => path === hostedPath).length;
  await host.pass(60);
  // The pause between two attempts is now at least 15 s, and one has just begun.
  for (const before = writes(); writes() === before;) await host.pass(1);
  expect(await host.listed()).toEqual([]);
  tokens.default = await member.create('with-shop', { write: ['manifest-agent', 'shop'] });
  await host.pass(nodeHeartbeatSeconds);
  expect(await host.listed()).toEqual(['shop']);
});

test('a permitted request replaces a refused token', async () => {
  const host = await started({ tokens: { agent: await member.create('node', { write: ['manifest-agent'] }) } });
  await host.put('service/register', web, await member.create('old', { write: ['web'] }));
  const token = await member.create('new', { write: ['web'] });
  await member.remove('old');
  await host.pass(3);
  expect(await host.put('check/pass/service:web', undefined, token)).toBe(200);
  await host.pass(3);
  expect(await host.statuses()).toMatchObject({ 'service:web': 'passing' });
  expect(lastBeats(host).map((each) => each.token)).toContain(token);
});

test("the agent's token never registers a definition that no member has accepted", async () => {
  const host = await started();
  const token = await member.create('narrow', { write: ['web'] });
  await host.put('service/register', web, token);
  host.member = null;
  await host.put('service/register', { ID: 'web', Name: 'bank' }, token);
  await host.put('service/register', { Name: 'shop' }, token);
  host.member = member;
  await host.pass(10);
  expect(await host.listed()).toEqual(['web']);
  expect(await host.atMember('catalog/service/bank')).toEqual([]);
});

test('a second machine with the same name and address removes nothing, and its programs learn why', async () => {
  const first = await started({ services: [inFile({ Name: 'pg' })] });
  const second = await started({ nodeName: first.config.nodeName, services: [inFile({ Name: 'shop' })] });
  expect(await first.listed()).toEqual(['pg']);
  const body = expect.stringContaining('its own node name');
  expect(await second.send('PUT', 'service/register', web)).toMatchObject({ status: 500, body });
});

test('a registration is refused while the members do not serve host agents', async () => {
  const host = new TestHost(member);
  host.isUnsupported = true;
  await host.start();
  const body = expect.stringContaining('names members and no gateway');
  expect(await host.send('PUT', 'service/register', web)).toMatchObject({ status: 501, body });
  host.isUnsupported = false;
  expect(await host.put('service/register', web)).toBe(200);
  expect(await host.listed()).toEqual(['web']);
});

test('an agent that restarts with another address keeps its name, and with another name leaves no old node', async () => {
  const host = await started({ services: [inFile({ Name: 'pg' })] });
  const path = `catalog/node/${host.config.nodeName}`;
  host.config = { ...host.config, address: '10.0.0.8' };
  await host.restart();
  expect(await host.atMember(path)).toMatchObject({ Node: { Address: '10.0.0.8' } });
  host.config = { ...host.config, nodeName: 'renamed' };
  host.member = null;
  await host.restart();
  host.member = member;
  await host.restart();
  await host.pass(5);
  expect(await host.listed()).toEqual(['pg']);
  expect(await host.atMember(path)).toBeNull();
});

test("the health at the agent shows an operator's drain, even after the members have gone", async () => {
  const host = await started({ services: [inFile({ Name: 'drained' })] });
  const health = async () => (await host.send('GET', 'health/service/name/drained?format=text')).body;
  const id = (await member.member.registry.getInstances('drained', {})).value[0]?.id;
  for (const draining of [true, false, true]) {
    await member.member.registry.setMaintenance({ name: 'drained', id, draining });
    expect(await health()).toBe(draining ? 'maintenance' : 'passing');
    expect(JSON.stringify((await host.send('GET', 'checks')).body).includes('_service_maintenance:')).toBe(draining);
  }
  host.member = null;
  expect(await health()).toBe('maintenance');
});

test('a service with an HTTPS check gets an https interface', async () => {
  const host = await started();
  for (const scheme of ['http', 'https']) {
    const Check = { HTTP: `${scheme}://127.0.0.1:${member.restPort}/readyz`, Interval: '1h' };
    await host.put('service/register', { Name: 'secure', Port: 443, Check }, adminToken);
    const { value } = await member.member.registry.getInstances('secure', {});
    expect(value).toMatchObject([{ interfaces: { REST: `${scheme}://10.0.0.7:443` } }]);
  }
});
