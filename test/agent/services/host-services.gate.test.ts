import { once } from 'node:events';
import { mkdirSync, rmSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { identityMs } from '../../../src/agent/services/callers.ts';
import { maxServices } from '../../../src/agent/services/inventory.ts';
import { callerWaitMs } from '../../../src/agent/services/member-calls.ts';
import { hostedPath } from '../../../src/shared/model/nodes/hosted.ts';
import { maxHostedChecks } from '../../../src/shared/replicated/nodes/hosted-checks.ts';
import { waitFor } from '../../harness/wait-for.ts';
import { storedAt } from '../../server/api/dns/dns-member.ts';
import { adminToken, type Secured, startSecured } from '../../server/security/secured.ts';
import { inFile, TestHost } from './test-host.ts';

let member: Secured;
let [ofWeb, alsoOfWeb, ofShop] = ['', '', ''];

beforeAll(async () => {
  member = await startSecured({ datacenter: 'east' });
  ofWeb = await member.create('web', { write: ['web'] });
  alsoOfWeb = await member.create('web-2', { write: ['web'] });
  ofShop = await member.create('shop', { write: ['shop'] });
});

afterAll(() => member.stop());

const web = { Name: 'web', Port: 80, Check: { TTL: '1h' } };
const started = (config = {}) => new TestHost(member, config).start();
const writesOf = (host: TestHost) => host.sent.filter(({ path }) => path === hostedPath);

describe('the members', () => {
  test('get the password in the Meta of a service that was read and sent back, also after a restart', async () => {
    const host = await started();
    const urlWith = (password: string, server = 'broker') => `amqp://app:${password}@${server}/`;
    const register = (Meta: object) => host.put('service/register', { Name: 'queue', Port: 80, Meta });
    await register({ url: urlWith('hush') });
    await host.restart();
    const { Meta } = await host.get('service/queue');
    expect(Meta).toEqual({ url: urlWith('(hidden)') });
    expect(await register({ ...Meta, zone: 'b' })).toBe(200);
    expect(await register({ url: urlWith('(hidden)', 'other') })).toBe(400);
    await host.settle();
    expect(await storedAt(member.member, 'queue')).toMatchObject([{ metadata: { url: urlWith('hush'), zone: 'b' } }]);
  });

  test('get the node first, then the services of files and requests, and only changes of status', async () => {
    const host = await started({ services: [inFile({ Name: 'pg' })], checks: [inFile({ Name: 'disk', TTL: '1h' })] });
    expect(writesOf(host)[0]?.body).toMatchObject({ service: null });
    expect(await host.put('service/register', web)).toBe(200);
    expect(await host.listed()).toEqual(['pg', 'web']);
    expect(await host.statuses()).toEqual({ serfHealth: 'passing', disk: 'critical', 'service:web': 'critical' });
    await host.put('check/pass/disk');
    await host.put('check/update/service:web', { Status: 'warning', Output: 'slow' });
    expect(await host.statuses()).toMatchObject({ disk: 'passing', 'service:web': 'warning' });
    await host.settle();
    const writes = writesOf(host).length;
    await host.put('check/warn/service:web?note=slower');
    await host.pass(6);
    expect(writesOf(host)).toHaveLength(writes);
    expect((await host.get('checks'))['service:web'].Output).toBe('slower');
    await host.put('service/deregister/web');
    expect(await host.listed()).toEqual(['pg']);
  });

  test.each([
    ['a timestamp', (at: number) => `2027-01-01T08:00:${at}Z HTTP 404`, 1, 1],
    ['a request id', (at: number) => `request ${at.toString(36)}: HTTP 404`, 3, 62],
  ])('get the new reason of a failing check, but not every output with %s', async (_, outputAt, writes, seconds) => {
    const host = new TestHost(member, { services: [inFile({ ...web, Check: { TCP: ':80', Interval: '1s' } })] });
    let output = 'Connection refused';
    host.probe = async () => ({ status: 'critical', output });
    await host.start();
    await host.pass(2);
    const shown = async () => (await host.atMember(`health/node/${host.config.nodeName}`)).at(-1).Output;
    const before = writesOf(host).length;
    for (let at = 10; at < 20; at++) {
      output = outputAt(at);
      await host.pass(1);
      expect(await shown()).toContain('HTTP 404');
    }
    expect(writesOf(host)).toHaveLength(before + writes);
    output = output.replace('404', '500');
    await host.pass(seconds);
    expect(await shown()).toBe(output);
  });

  test('get the status code of a failed HTTP check, but neither its URL nor its response', async () => {
    const server = createServer((_, response) => response.writeHead(503).end('no login:\npg://a:secret@db'));
    await once(server.listen(0, '127.0.0.1'), 'listening');
    onTestFinished(() => void server.close());
    const HTTP = `http://127.0.0.1:${(server.address() as AddressInfo).port}/up`;
    const host = await started({ checks: [inFile({ Name: 'up', HTTP, Interval: '1h' })] });
    await host.pass(5);
    const shown = async () => (await host.atMember(`health/node/${host.config.nodeName}`)).at(-1).Output || undefined;
    expect(await waitFor(shown, { what: 'the result of the check' })).toBe('HTTP 503');
    expect((await host.get('checks')).up.Output).toContain('no login');
  });

  test('see no write when the agent restarts, and get the heartbeats before anything else', async () => {
    const host = await started({ services: [inFile({ Name: 'pg', Checks: [{ CheckID: 'alive', TTL: '1h' }] })] });
    await host.put('service/register', web, ofWeb);
    for (const id of ['alive', 'service:web']) await host.put(`check/pass/${id}`);
    await host.put('service/maintenance/pg?enable=true&reason=upgrade');
    await host.settle();
    const before = await host.atMember(`health/node/${host.config.nodeName}`);
    host.sent.length = 0;
    await host.restart();
    expect(host.sent.slice(0, 2).map(({ path }) => path)).toEqual(['/v1/heartbeats', '/v1/heartbeats']);
    expect(writesOf(host)).toHaveLength(3);
    expect(await host.atMember(`health/node/${host.config.nodeName}`)).toEqual(before);
  });

  test('get no old result after a reboot, and no registration without a check', async () => {
    const host = await started({ services: [inFile({ Name: 'pg' })] });
    await host.put('service/register', web);
    await host.put('service/register', { Name: 'container' });
    await host.put('check/pass/service:web');
    await host.put('maintenance?enable=true');
    host.isRebooted = true;
    await host.restart();
    expect(await host.listed()).toEqual(['pg', 'web']);
    expect(await host.statuses()).toMatchObject({ 'service:web': 'critical' });
    expect(await host.get('checks')).toHaveProperty('_node_maintenance');
  });

  test('get a service again that an operator has removed, and an empty cluster gets everything', async () => {
    const host = await started({ services: [inFile({ Name: 'pg' })] });
    await host.put('service/register', web);
    await member.ask(adminToken, 'PUT', `/v1/agent/service/deregister/pg?hosted=${host.config.nodeName}`);
    expect(await host.listed()).toEqual(['web']);
    await host.pass(3);
    expect(await host.listed()).toEqual(['pg', 'web']);
    const empty = await startSecured();
    onTestFinished(() => empty.stop());
    host.member = empty;
    host.sent.length = 0;
    await host.pass(3);
    expect(writesOf(host)[0]?.body).toMatchObject({ service: null });
    expect(await host.listed()).toEqual(['pg', 'web']);
  });

  test('lose what the agent no longer has, but keep what no agent has registered', async () => {
    const host = await started();
    await host.put('service/register', web);
    await member.ask(adminToken, 'PUT', `/v1/agent/service/register?hosted=${host.config.nodeName}`, { Name: 'other' });
    await host.services.stop();
    rmSync(join(host.directory.path, 'services.json'));
    await host.start();
    expect(await host.listed()).toEqual(['other']);
  });

  test('get the changes from an outage when they return', async () => {
    const host = await started();
    await host.put('service/register', { Name: 'shop' }, ofShop);
    host.member = null;
    expect(await host.put('service/register', web, ofWeb)).toBe(200);
    expect(await host.put('service/register', { ...web, Port: -1 }, ofWeb)).toBe(400);
    expect(await host.put('service/deregister/shop', undefined, ofShop)).toBe(200);
    await host.restart();
    await host.pass(60);
    expect(writesOf(host).length).toBeLessThan(30);
    host.member = member;
    await host.pass(5);
    expect(await host.listed()).toEqual(['web']);
  });

  test('get heartbeats and other services while one service hangs', async () => {
    const host = await started();
    await host.put('service/register', web, ofWeb);
    host.hangs = ({ token }) => token === ofShop;
    const hanging = host.put('service/register', { Name: 'shop' }, ofShop);
    await host.put('check/pass/service:web', undefined, ofWeb);
    expect(await host.statuses()).toMatchObject({ 'service:web': 'passing' });
    await host.pass(callerWaitMs / 1_000);
    expect(await hanging).toBe(200);
    const beats = host.sent.filter(({ path, token }) => path === '/v1/heartbeats' && token === ofWeb);
    expect(beats.map(({ isUrgent }) => isUrgent)).toEqual([true, true]);
  });

  test('get nothing from a second machine with the same name until the first has left', async () => {
    const first = await started({ services: [inFile({ Name: 'pg' })] });
    const second = await started({
      nodeName: first.config.nodeName,
      address: '10.0.0.8',
      services: [inFile({ Name: 'web' })],
    });
    expect(await second.put('service/register', web)).toBe(500);
    await second.pass(10);
    expect(await first.listed()).toEqual(['pg']);
    expect(second.warnings).toEqual([expect.stringContaining('another machine has its name')]);
    expect(await first.put('leave')).toBe(200);
    expect(await first.atMember(`catalog/node/${first.config.nodeName}`)).toBeNull();
    await second.pass(5);
    expect(await second.listed()).toEqual(['web']);
  });

  test('get the services although the token of the agent may not write the node', async () => {
    const host = await started({ tokens: { agent: ofShop }, services: [inFile({ Name: 'web' }, ofWeb)] });
    expect(await host.listed()).toEqual(['web']);
    expect(host.warnings).toEqual([expect.stringContaining('a member refuses')]);
  });
});

describe('tokens', () => {
  const changes: readonly [string, unknown?][] = [
    ['service/register', { Name: 'shop', ID: 'web' }],
    ['check/register', { Name: 'a', ServiceID: 'web', TTL: '1m' }],
    ['check/register', { Name: 'a', TTL: '1m' }],
    ['check/fail/service:web'],
    ['check/deregister/service:web'],
    ['service/maintenance/web?enable=true'],
    ['service/deregister/web'],
    ['maintenance?enable=true'],
    ['reload'],
    ['leave'],
  ];

  test("a member's refusal goes to the caller, and nothing is stored", async () => {
    const host = await started();
    const refusal = await host.send('PUT', 'service/register', web, ofShop);
    expect(refusal).toMatchObject({ status: 403, body: expect.stringMatching(/^Permission denied: The token "shop"/) });
    await host.restart();
    expect(await host.get('services')).toEqual({});
  });

  test('change only what they may write, even while no member responds', async () => {
    const host = await started({ tokens: { agent: adminToken } });
    await host.put('service/register', web, ofWeb);
    expect(await host.put('check/pass/service:web', undefined, alsoOfWeb)).toBe(200);
    const before = await host.get('checks', ofWeb);
    const statusesFor = async (token?: string) => [
      ...new Set(await Promise.all(changes.map(([path, body]) => host.put(path, body, token)))),
    ];
    for (const token of [ofShop, 'wrong', undefined]) expect(await statusesFor(token)).toEqual([403]);
    host.member = null;
    await host.pass(identityMs / 1_000 + 1);
    for (const token of [ofShop, 'wrong', undefined]) expect(await statusesFor(token)).toEqual([403]);
    expect(await statusesFor('never seen')).toEqual([500]);
    expect(await host.get('checks', ofWeb)).toEqual(before);
    for (const token of [ofWeb, alsoOfWeb])
      expect(await host.put('check/warn/service:web', undefined, token)).toBe(200);
  });

  test('read only what the members would show them', async () => {
    const host = await started();
    await host.put('service/register', web, ofWeb);
    await host.put('service/register', { Name: 'shop' }, ofShop);
    const reader = await member.create('reader');
    expect(Object.keys(await host.get('services', reader))).toEqual(['web', 'shop']);
    await member.remove('reader');
    await host.pass(identityMs / 1_000);
    for (const path of ['self', 'services', 'checks', 'service/web', 'health/service/name/web']) {
      expect((await host.send('GET', path, undefined, reader)).status, path).toBe(403);
    }
    host.member = null;
    await host.restart();
    expect(Object.keys(await host.get('services', ofShop))).toEqual(['shop']);
    expect(await host.get('services', reader)).toEqual({});
    expect(await host.get('checks', reader)).toEqual({});
    expect(await host.get('self', reader)).toMatchObject({ Config: { Datacenter: 'east' } });
    expect((await host.get('self', reader)).Meta).toEqual({});
  });
});

describe("the agent's API", () => {
  test("has Consul's shapes", async () => {
    const host = await started();
    const { nodeName } = host.config;
    await host.put('service/register', { ...web, ID: 'a/b', Tags: ['v1'] });
    await host.put('service/register', { Name: 'shop' });
    const shown = {
      ID: 'a/b',
      Service: 'web',
      Tags: ['v1'],
      Meta: {},
      Port: 80,
      Address: '',
      EnableTagOverride: false,
    };
    expect(await host.get('services?filter=v1 in Tags')).toEqual({
      'a/b': { ...shown, Weights: { Passing: 1, Warning: 1 } },
    });
    expect(await host.get('self')).toMatchObject({
      Config: {
        Datacenter: 'east',
        NodeName: nodeName,
        NodeID: (await host.atMember(`catalog/node/${nodeName}`)).Node.ID,
      },
      Member: { Name: nodeName, Addr: '10.0.0.7' },
      Meta: { rack: 'a' },
    });
    const health = async () => {
      const { status, body } = await host.send('GET', 'health/service/id/a/b?format=text');
      return `${status} ${body}`;
    };
    expect(await health()).toBe('503 critical');
    await host.put('check/pass/service:a/b');
    expect(await health()).toBe('200 passing');
    await host.put('maintenance?enable=true&reason=reboot');
    expect(await health()).toBe('503 maintenance');
    expect((await host.get('checks'))._node_maintenance).toMatchObject({
      Notes: 'reboot',
      ServiceID: '',
      Node: nodeName,
    });
    expect(await host.atMember(`health/service/web?passing&filter=Node.Node=="${nodeName}"`)).toEqual([]);
    await host.put('maintenance?enable=false');
    expect(await host.atMember(`health/service/web?passing&filter=Node.Node=="${nodeName}"`)).toHaveLength(1);
    const waiting = host.get(`service/a/b?hash=${(await host.get('service/a/b')).ContentHash}`);
    await host.put('service/register', { ...web, ID: 'a/b', Port: 81 });
    await host.pass(1);
    expect((await waiting).Port).toBe(81);
  });

  test('refuses bad requests with their cause, and never runs a script from a request', async () => {
    const host = await new TestHost(null, { allowsScripts: true }).start();
    await host.put('service/register', { Name: 'web', Check: { CheckID: 'taken', TTL: '1h' } });
    const script = { Args: ['true'], Interval: '1s' };
    const many = Array.from({ length: maxHostedChecks + 1 }, () => ({ TTL: '1h' }));
    const refused: readonly [string, unknown, number, RegExp][] = [
      ['service/register', { Name: 'a', Check: script }, 400, /scripts are disabled/],
      ['service/register', { Name: 'a', checks: [{ script_args: ['true'] }] }, 400, /scripts are disabled/],
      ['check/register', { Name: 'a', ...script }, 400, /scripts are disabled/],
      ['service/register', '{"Name":', 400, /not valid JSON/],
      ['service/register', { Name: 'manifest_agent' }, 400, /Choose another name/],
      ['service/register', { Name: 'a', Tags: ['x'.repeat(70_000)] }, 400, /the limit is 65536/],
      ['service/register', { Name: 'a', Checks: many }, 400, /can have 31 checks/],
      ['service/register', { Name: 'a', Check: { HTTP: 'nowhere', Interval: '1s' } }, 400, /must be a URL/],
      ['check/register', { Name: 'taken', TTL: '1h' }, 400, /"web" has a check with the ID/],
      ['check/register', { Name: 'serfHealth', TTL: '1h' }, 400, /Choose another CheckID/],
      ['check/register', { Name: 'a', ServiceID: 'none', TTL: '1h' }, 404, /Unknown service/],
      ['check/pass/none', undefined, 404, /Unknown check/],
      ['service/deregister/', undefined, 400, /Missing service ID/],
      ['service/deregister/%ff', undefined, 400, /percent escape/],
      ['maintenance', undefined, 400, /Missing value for enable/],
      ['services', undefined, 405, /Use GET/],
    ];
    for (const [path, body, status, cause] of refused) {
      expect(await host.send('PUT', path, body), path).toMatchObject({ status, body: expect.stringMatching(cause) });
    }
    expect(Object.keys(await host.get('checks'))).toEqual(['taken']);
  });

  test('refuses a service past the limit', async () => {
    const services = Array.from({ length: maxServices }, (_, at) => inFile({ Name: `s${at}` }));
    const host = await new TestHost(null, { services }).start();
    expect((await host.send('PUT', 'service/register', web)).body).toMatch(/1000 services, which is its limit/);
    expect(await host.put('service/register', { Name: 's1', Port: 1 })).toBe(200);
  });

  test('reloads the files, keeps results and registrations, and changes nothing after an error', async () => {
    const pg = (Port: number) => inFile({ Name: 'pg', Port, Checks: [{ CheckID: 'alive', TTL: '1h' }] });
    const host = await started({ services: [pg(1), inFile({ Name: 'old' })] });
    await host.put('service/register', web);
    await host.put('check/pass/alive');
    host.config = { ...host.config, services: [pg(2)] };
    expect(await host.put('reload')).toBe(200);
    expect(await host.listed()).toEqual(['pg', 'web']);
    expect(await host.statuses()).toMatchObject({ alive: 'passing' });
    host.config = { ...host.config, services: [inFile({ Name: 'a', Checks: [{ Args: ['true'], Interval: '1s' }] })] };
    expect((await host.send('PUT', 'reload')).body).toMatch(/^web.json:3: Scripts are disabled/);
    expect((await host.get('services')).pg.Port).toBe(2);
  });

  test('deregisters a service whose check stays critical', async () => {
    const host = await new TestHost(null).start();
    await host.put('service/register', { Name: 'web', Check: { TTL: '10s', DeregisterCriticalServiceAfter: '1m' } });
    await host.pass(50);
    await host.put('check/pass/service:web');
    await host.pass(69);
    expect((await host.get('checks'))['service:web']).toMatchObject({ Status: 'critical', Output: 'TTL expired' });
    await host.pass(1);
    expect(await host.get('services')).toEqual({});
  });

  test('tells the members that a rule has removed a service whose check stayed critical', async () => {
    const host = await started();
    await host.put('service/register', {
      Name: 'overdue',
      Check: { TTL: '10s', DeregisterCriticalServiceAfter: '1m' },
    });
    await host.pass(61);
    const removals = () =>
      host.sent.filter(({ method }) => method === 'DELETE').map(({ path }) => decodeURIComponent(path));
    await expect.poll(removals).toContainEqual(expect.stringContaining('?reason=its check stayed critical'));
  });

  test('returns an error if a change cannot be stored', async () => {
    const host = await new TestHost(null).start();
    mkdirSync(join(host.directory.path, 'services.json.new'));
    const { status, body } = await host.send('PUT', 'service/register', web);
    expect([status, body]).toEqual([500, expect.stringContaining('would not outlast a restart')]);
  });
});
