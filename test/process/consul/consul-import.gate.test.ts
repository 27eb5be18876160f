import { once } from 'node:events';
import { createServer } from 'node:http';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { run } from '../../cli/command-line.ts';
import { Cluster, freePorts } from '../../harness/cluster.ts';
import { call } from '../../harness/rest.ts';
import { waitFor } from '../../harness/wait-for.ts';
import { consulProgram, type RealConsul, startConsul } from './real-consul.ts';

const token = 'a-token-of-consul';

interface ShownCheck {
  readonly CheckID: string;
  readonly Status: string;
  readonly Output: string;
}

describe.skipIf(!consulProgram)('import consul', () => {
  let consul: RealConsul;
  let cluster: Cluster;
  let [open, closed] = ['', ''];
  let status = 200;
  const target = createServer(({ url }, response) =>
    response.writeHead(url === '/health' ? status : 503).end('up: no'),
  );

  const ofConsul = (method: 'GET' | 'PUT', path: string, body?: unknown) =>
    call(consul.url, method, `/v1/${path}`, body, { headers: { 'x-consul-token': token } });
  const write = async (path: string, body?: unknown) => expect((await ofConsul('PUT', path, body)).status).toBe(200);
  const read = async (path: string) => (await call(cluster.url(0), 'GET', `/v1/${path}`)).body;
  const statuses = async () => {
    const checks: ShownCheck[] = await read('health/state/any?filter=ServiceID!=""');
    return Object.fromEntries(checks.map(({ CheckID, Status }) => [CheckID, Status]));
  };
  const index = async () => (await call(cluster.url(0), 'GET', '/v1/health/state/any')).headers['x-consul-index'];
  const importing = (flags: readonly string[] = [], from = consul.url, withToken = token) => {
    vi.stubEnv('CONSUL_HTTP_TOKEN', withToken);
    return run(['import', 'consul', from, '--url', cluster.url(0), '--timeout', '30s', ...flags]);
  };
  /** Consul never probes the checks of its catalog. */
  const external = (node: string, address: string, Service: object, Checks: readonly object[]) =>
    write('catalog/register', { Node: node, Address: address, Service, Checks });

  const writeSettings = async () => {
    for (const key of 'abcdef') await write(`kv/config/${key}`, { password: 'a-secret' });
  };
  const importOnce = async () => expect(await importing()).toMatchObject({ code: 0 });

  // Nearly every test changes Consul or the registry, so each test gets new ones.
  beforeEach(async () => {
    status = 200;
    const ports = await freePorts(2);
    await once(target.listen(ports[0], '127.0.0.1'), 'listening');
    [open = '', closed = ''] = ports.map((port) => `127.0.0.1:${port}`);
    consul = await startConsul(
      `acl { enabled = true, default_policy = "deny", tokens { master = "${token}", agent = "${token}" } }`,
    );
    cluster = await Cluster.start({ nodes: 1 });
    const probed = (CheckID: string, probe: object) => ({ CheckID, Interval: '1s', ...probe });
    const web = { Name: 'Web', ID: 'web:1/a', Port: 80, Tags: ['a=`b`'], Meta: { version: '1.2.3' } };
    const checks = [probed('http', { HTTP: `http://${open}/health` }), probed('tcp', { TCP: open })];
    const first = () => write('agent/service/register', { ...web, Checks: checks }).then(() => true as const);
    await waitFor(first, { what: 'Consul to know its token' });
    await write('agent/service/register', {
      Name: 'down',
      Checks: [
        probed('http-503', { HTTP: `http://${open}/other` }),
        probed('http-closed', { HTTP: `http://${closed}/` }),
        probed('tcp-closed', { TCP: closed }),
      ],
    });
    await write('agent/service/register', { Name: 'worker', Check: { TTL: '1h', Status: 'passing' } });
    await write('agent/service/register', { Name: 'resting' });
    await write('agent/service/maintenance/resting?enable=true&reason=disk');
    await write('agent/service/register', { Name: 'proxy', Kind: 'mesh-gateway', Port: 80 });
    const ofMember = { TCP: `127.0.0.1:${cluster.members[0]?.peer}`, Interval: '5s' };
    await external('db', '127.0.0.1', { Service: 'db', Port: 5432 }, [
      { CheckID: 'defined', ServiceID: 'db', Status: 'passing', Definition: { TCP: open, Interval: '3s' } },
      { CheckID: 'refused', ServiceID: 'db', Status: 'critical', Definition: ofMember },
    ]);
    await external('far', '10.0.0.7', { Service: 'worker' }, [{ CheckID: 'disk', Status: 'passing' }]);
    const silent = async () =>
      (await ofConsul('GET', 'health/state/any?filter=Output==""')).body.filter(({ CheckID }: ShownCheck) =>
        /^(http|tcp)/.test(CheckID),
      );
    await waitFor(async () => (await silent()).length === 0 || undefined, { what: 'all probes' });
  });

  afterEach(async () => {
    await Promise.all([consul?.stop(), cluster?.stop()]);
    target.closeAllConnections();
    await once(target.close(), 'close');
  });

  test('a dry run and wrong arguments change nothing', async () => {
    const before = await index();
    const dry = await importing(['--dry-run']);
    expect(dry).toMatchObject({
      code: 0,
      out: expect.stringMatching(/Web +web:1\/a +127.0.0.1 +2 +0 +would be copied/),
    });
    expect(await importing([], consul.url, 'wrong')).toMatchObject({
      code: 5,
      err: expect.stringContaining('hint: set CONSUL_HTTP_TOKEN'),
    });
    expect((await importing([], consul.url, '')).err).toContain('Consul shows no services');
    expect(await importing([], `http://${closed}`)).toMatchObject({ code: 4, err: expect.stringMatching(/cannot be/) });
    expect(await importing([], `http://${open}/health`)).toMatchObject({ code: 4, err: expect.stringMatching(/503/) });
    expect(await importing([], `${consul.url}/x`)).toMatchObject({
      code: 1,
      err: expect.stringMatching(/not as Consul/),
    });
    for (const secret of [
      await importing([], `http://a:secret@${open}`),
      await importing([], consul.url, 'se\ncret'),
    ]) {
      expect(secret).toMatchObject({ code: 2, err: expect.not.stringContaining('cret') });
    }
    expect(await importing(['--url', consul.url])).toMatchObject({
      code: 2,
      err: expect.stringMatching(/not to that/),
    });
    expect(await index()).toBe(before);
  });

  test('copies services, probes and statuses, and reports what it cannot copy', async () => {
    const { code, out, err } = await importing(['-o', 'json']);
    expect(code, err).toBe(0);
    expect(JSON.parse(out)).toMatchObject([
      { id: 'web:1/a', result: 'copied', probed: ['http', 'tcp'], status_only: [] },
      { id: 'db', probed: ['defined'], status_only: ['refused'] },
      { id: 'down', probed: ['http-503', 'http-closed', 'tcp-closed'] },
      { id: 'proxy', result: 'skipped' },
      { id: 'resting', result: 'copied' },
      { id: 'worker', node: '10.0.0.7', status_only: [] },
      { id: 'worker', node: '127.0.0.1', status_only: ['service:worker'] },
    ]);
    expect(err).toMatch(/Only the status of refused of db on 127.0.0.1 .* port of a member/);
    expect(err).toMatch(/Only the status of service:worker .* updates to Consul/);
    expect(err).toMatch(/critical after 1h.*\n.*headers/);
    expect(await statuses()).toEqual({
      ...Object.fromEntries(['http', 'tcp', 'defined', 'service:worker'].map((id) => [id, 'passing'])),
      ...Object.fromEntries(['http-503', 'http-closed', 'tcp-closed', 'refused'].map((id) => [id, 'critical'])),
      '_service_maintenance:resting': 'critical',
    });
    expect(await read('health/service/web')).toMatchObject([
      { Service: { ID: 'web:1/a', Service: 'Web', Address: '127.0.0.1', Port: 80, Tags: ['a=`b`'] } },
    ]);
    expect(await read('health/checks/resting')).toMatchObject([{ Notes: 'disk' }]);
    expect(Object.keys(await read('agent/services?agent=10.0.0.7'))).toEqual(['worker']);
    const { changes } = await read('history?service=resting');
    expect(changes).not.toEqual([]);
    expect(changes.filter(({ record }: Change) => record.status === 'up' && !record.draining)).toEqual([]);
  });

  test('counts and names what it leaves in Consul, without the values of keys', async () => {
    expect((await importing(['--dry-run'])).err).not.toMatch(/copy keys|sessions|prepared queries|node meta/);
    await writeSettings();
    await write('session/create', { Name: 'leader-lock' });
    const query = { Name: 'nearest', Service: { Service: 'db' } };
    await call(consul.url, 'POST', '/v1/query', query, { headers: { 'x-consul-token': token } });
    await write('catalog/register', { Node: 'bare', Address: '10.0.0.8', NodeMeta: { rack: '1' } });
    await write('config', { Kind: 'service-defaults', Name: 'db', Protocol: 'tcp' });
    const { code, err } = await importing(['--dry-run']);
    expect([code, ...err.split('\n').filter((line) => /Not copied|ACLs/.test(line))]).toEqual([
      0,
      expect.stringContaining('sessions (1): "leader-lock"'),
      expect.stringContaining('prepared queries (1): "nearest"'),
      expect.stringContaining('node meta (1): "rack"'),
      expect.stringContaining('configuration entries (1): "db"'),
      expect.stringContaining('checks of nodes (1): "disk"'),
      expect.stringContaining('ACL tokens (2)'),
      expect.stringContaining('Consul has ACLs'),
    ]);
    expect(err).toMatch(/Would copy keys \(6\): "config\/a", .*"config\/e", …/);
    expect((await call(cluster.url(0), 'GET', '/v1/kv/?keys')).body).toEqual([]);
    expect(err).not.toMatch(new RegExp(`a-secret|${token}`));
    expect((await importing(['--dry-run'], consul.url, '')).err).toContain('did not list its ACL tokens (status 403)');
  });

  test('copies keys with their bytes and flags, without their sessions, and only once', async () => {
    const headers = { 'x-consul-token': token };
    const put = async (path: string, body: Buffer) =>
      expect(await (await fetch(`${consul.url}/v1/kv/${path}`, { method: 'PUT', headers, body })).json()).toBe(true);
    await writeSettings();
    const { ID } = (await ofConsul('PUT', 'session/create', {})).body;
    await put(`lock?acquire=${ID}&flags=16210313421097356768`, Buffer.from([0, 255, 128]));
    for (const key of ['large/1', 'large/2']) await put(key, Buffer.alloc(512 * 1024, key));
    const names = ['a/../b', 'folder/', 'ü ?#%"Flags":1', ...Array.from({ length: 61 }, (_, each) => `many/${each}`)];
    await write(
      'txn',
      names.map((Key) => ({ KV: { Verb: 'set', Key } })),
    );
    const all = async (url: string, sent = {}) => (await fetch(`${url}/v1/kv/?recurse`, { headers: sent })).text();
    const contentOf = (text: string) =>
      JSON.parse(text).map(({ Key, Value }: Record<string, string>) => `${Key}=${Value}`);

    expect((await importing(['--no-keys'])).code).toBe(0);
    expect(await all(cluster.url(0))).toBe('');
    const { code, out, err } = await importing();
    expect([code, err]).toEqual([0, expect.stringContaining('Copied keys (73)')]);
    expect(out + err).not.toContain('a-secret');
    const copied = await all(cluster.url(0));
    expect(contentOf(copied)).toEqual(contentOf(await all(consul.url, headers)));
    expect([copied.includes('16210313421097356768'), copied.includes(ID)]).toEqual([true, false]);
    await importing();
    expect((await all(cluster.url(0))) === copied).toBe(true);
  });

  test('a token of Consul for some keys copies those keys, and warns that Consul hides others', async () => {
    for (const key of ['large/1', 'large/2', 'other']) await write(`kv/${key}`, key);
    const Rules = 'key_prefix "large/" { policy = "read" }';
    await write('acl/policy', { Name: 'large', Rules });
    const { SecretID } = (await ofConsul('PUT', 'acl/token', { Policies: [{ Name: 'large' }] })).body;
    const { code, err } = await importing([], consul.url, SecretID);
    expect([code, err]).toEqual([0, expect.stringMatching(/Copied keys \(2\).*hides what CONSUL_HTTP_TOKEN/s)]);
  });

  test('repeating it changes nothing', async () => {
    await writeSettings();
    await importOnce();
    const probed = 'health/state/any?filter=Type!=ttl and Type!=maintenance and Output==""';
    await expect.poll(() => read(probed.replaceAll(' ', '+'))).toEqual([]);
    const before = await index();
    expect((await importing()).code).toBe(0);
    expect(await index()).toBe(before);
  });

  test('repeating it follows Consul, and members probe by themselves', async () => {
    await importOnce();
    await write('agent/check/fail/service:worker');
    await write('agent/service/maintenance/resting?enable=false');
    await external('far', '10.0.0.7', { Service: 'worker' }, [{ CheckID: 'disk', Status: 'critical' }]);
    expect((await importing()).err).toContain('The check disk of its node fails');
    expect(await read('health/service/worker?passing')).toEqual([]);
    expect(await read('health/service/resting?passing')).toHaveLength(1);
    status = 500;
    await expect.poll(statuses).toMatchObject({ http: 'critical' });
  });

  test('a copied status ends, and a service that switches over finds its instance', async () => {
    await importOnce();
    await importing(['--valid-for', '1s']);
    await expect
      .poll(() => read('health/checks/worker'))
      .toMatchObject([{ Status: 'critical', Output: 'TTL expired' }]);
    await call(cluster.url(0), 'PUT', '/v1/agent/service/register', { Name: 'worker', Check: { TTL: '1h' } });
    await call(cluster.url(0), 'PUT', '/v1/agent/check/pass/service:worker');
    expect(await read('health/checks/worker')).toMatchObject([{ Status: 'passing', Notes: '' }]);
  });

  test('an instance that the registry refuses fails the command, and the others are copied', async () => {
    await write('agent/service/register', { Name: 'a'.repeat(300) });
    await write('agent/service/register', { Name: 'last' });
    const { code, err } = await importing();
    expect([code, err]).toEqual([1, expect.stringMatching(/at most 256 characters.*error: 1 of 9 instances/s)]);
    expect(await read('health/service/last')).toHaveLength(1);
  });
});

interface Change {
  readonly record: { readonly status: string; readonly draining?: boolean };
}
