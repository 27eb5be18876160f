import { EventEmitter, once } from 'node:events';
import { createServer, request } from 'node:http';
import type { AddressInfo } from 'node:net';
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import type { InstanceRecord } from '../../../src/shared/replicated/records.ts';
import { startTestRegistry, type TestRegistry } from '../../../src/testing/index.ts';
import { run } from '../../cli/command-line.ts';
import { call } from '../../harness/rest.ts';
import { waitFor } from '../../harness/wait-for.ts';
import { consulProgram, type RealConsul, startConsul } from './real-consul.ts';

const master = 'a-token-of-consul';
const soon = { interval: 20 };

describe.skipIf(!consulProgram)('sync consul', () => {
  let consul: RealConsul;
  let registry: TestRegistry;

  const write = async (path: string, body?: unknown) => {
    const response = await call(consul.url, 'PUT', `/v1/${path}`, body, { headers: { 'x-consul-token': master } });
    expect(response.status).toBe(200);
    return response.body;
  };
  const put = (Node: string, Service: object, Checks: readonly object[] = []) =>
    write('catalog/register', { Node, Address: `10.0.0.${Node.at(-1)}`, Service, Checks });
  const read = async (path: string) => (await call(registry.url, 'GET', `/v1/${path}`)).body;
  const command = (...args: string[]) => run([...args, '--url', registry.url]);
  const listed = async (source: string) => {
    const records: InstanceRecord[] = JSON.parse((await command('list', '--source', source, '--output', 'json')).out);
    return records
      .map(({ name, interfaces, status, draining }) => [
        name,
        ...Object.values(interfaces),
        status,
        draining && 'draining',
      ])
      .map((words) => words.filter(Boolean).join(' '))
      .sort();
  };

  /** Starts a sync, and resolves when its source is in sync. */
  async function syncing(source: string, flags: readonly string[] = [], { url = consul.url, token = master } = {}) {
    const signals = new EventEmitter();
    let log = '';
    vi.stubEnv('CONSUL_HTTP_TOKEN', token);
    const args = ['sync', 'consul', url, '--source', source, '--url', registry.url, ...flags];
    const ended = run(args, { signals, onWrite: (out) => (log = out), onError: (err) => (log = err) });
    const stop = () => {
      signals.emit('SIGTERM');
      return ended;
    };
    onTestFinished(async () => void (await stop()));
    const logs = (text: string) => expect.poll(() => log, soon).toContain(text);
    await logs('the source is in sync');
    return { stop, logs };
  }

  beforeAll(async () => {
    [consul, registry] = await Promise.all([
      startConsul(
        `acl { enabled = true, default_policy = "deny", tokens { master = "${master}", agent = "${master}" } }`,
      ),
      startTestRegistry(),
    ]);
    await waitFor(() => put('n1', { Service: 'db', Port: 5432 }), { what: 'the token of Consul' });
  });
  afterAll(() => Promise.all([consul?.stop(), registry?.close()]));

  test('follows instances, health and maintenance, and a restart causes no event', async () => {
    const web = { Service: 'Web_UI', ID: 'web', Port: 80, Tags: ['a=`b`'], Weights: { Passing: 3, Warning: 1 } };
    await put('n1', web);
    await put('n2', web);
    await write('agent/service/register', { Name: 'proxy', Kind: 'mesh-gateway', Port: 80 });
    await put('n2', { Service: 'team//x', Port: 1 });
    const first = await syncing('all');
    await first.logs('cannot return a service with this name');
    await first.logs('service mesh');
    expect(await listed('all')).toEqual(['db 10.0.0.1:5432 up', 'web-ui 10.0.0.1:80 up', 'web-ui 10.0.0.2:80 up']);
    const shown: { Node: { Node: string } }[] = await read('health/service/Web_UI?passing');
    expect(shown.map(({ Node }) => Node.Node).sort()).toEqual(['n1', 'n2']);
    expect(shown[0]).toMatchObject({ Service: web });

    await put('n2', web, [{ CheckID: 'disk', Name: 'disk', Status: 'critical' }]);
    await put('n1', web, [{ CheckID: '_service_maintenance:web', Name: 'm', ServiceID: 'web', Status: 'critical' }]);
    const changed = ['db 10.0.0.1:5432 up', 'web-ui 10.0.0.1:80 up draining', 'web-ui 10.0.0.2:80 unhealthy'];
    await expect.poll(() => listed('all'), soon).toEqual(changed);
    await write('catalog/deregister', { Node: 'n2' });
    await expect.poll(() => listed('all'), soon).toEqual(changed.slice(0, 2));

    expect((await first.stop()).code).toBe(0);
    const before = await read('services?source=all');
    const second = await syncing('all');
    const revisions = (records: InstanceRecord[]) => records.map(({ revision }) => revision);
    expect(revisions(await read('services?source=all'))).toEqual(revisions(before));

    vi.stubEnv('CONSUL_HTTP_TOKEN', master);
    expect((await command('import', 'consul', consul.url)).err.match(/.*source all.*/g)).toEqual([
      expect.stringMatching(/^warning: The import skips the instances that the source all already has \(2\): .*"db"/),
    ]);
    expect(await read('services/db/instances')).toHaveLength(1);
    const entry = JSON.stringify({ name: 'db', id: before[0].id, interfaces: { TCP: 'localhost:1' } });
    for (const flags of [[], ['--dry-run']]) {
      const { code, err } = await run(['apply', '-', '--url', registry.url, ...flags], { input: entry });
      expect([code, err]).toEqual([1, expect.stringMatching(/source .?all.*1 of 1 entry/s)]);
    }
    expect((await command('get', 'db')).out).toMatch(/SOURCE\n.* all\n/);
    expect((await command('sources')).out).toMatch(/^all +consul +current +2 /m);
    expect((await command('sources', 'delete', 'all')).code).toBe(1);
    await second.stop();
    expect((await command('sources', 'delete', 'all')).out).toBe('deleted all with 2 instances\n');
    expect((await command('sources', 'delete', 'all')).code).toBe(3);
  });

  test('removes nothing when its token loses the right to read nodes', async () => {
    const services = 'service_prefix "" { policy = "read" }';
    const policy = await write('acl/policy', {
      Name: 'sync',
      Rules: `${services}\nnode_prefix "" { policy = "read" }`,
    });
    const { SecretID } = await write('acl/token', { Policies: [{ ID: policy.ID }] });
    const sync = await syncing('blind', ['--service', 'db'], { token: SecretID });
    await write(`acl/policy/${policy.ID}`, { Name: 'sync', Rules: services });
    await put('n1', { Service: 'other', Port: 1 });
    await sync.logs('the token probably lacks a right');
    expect(await listed('blind')).toEqual(['db 10.0.0.1:5432 up']);
  });

  test('removes nothing while a read fails, and catches up afterwards', async () => {
    let failing = '';
    const proxy = createServer(({ url = '', headers }, response) => {
      if (failing && url.startsWith(failing)) return void response.writeHead(500).end('No cluster leader');
      request(consul.url + url, { headers }, (reply) =>
        reply.pipe(response.writeHead(reply.statusCode ?? 500, reply.headers)),
      )
        .on('error', () => response.destroy())
        .end();
    }).listen(0, '127.0.0.1');
    onTestFinished(() => proxy.close().closeAllConnections());
    await once(proxy, 'listening');
    await put('n3', { Service: 'cache', Port: 6379 });
    const url = `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`;
    const sync = await syncing('some', ['--service', 'db', '--service', 'cache'], { url });
    failing = '/v1/health/service/db';
    await write('catalog/deregister', { Node: 'n3' });
    await sync.logs('No cluster leader');
    expect(await listed('some')).toHaveLength(2);
    failing = '';
    await expect.poll(() => listed('some'), soon).toEqual(['db 10.0.0.1:5432 up']);
  });

  test('refuses to follow Manifest, a wrong token and wrong times', async () => {
    const sync = (url: string, ...flags: string[]) => command('sync', 'consul', url, '--source', 'wrong', ...flags);
    expect(await sync(registry.url)).toMatchObject({
      code: 2,
      err: expect.stringContaining('is a member of Manifest'),
    });
    vi.stubEnv('CONSUL_HTTP_TOKEN', 'unknown');
    expect(await sync(consul.url)).toMatchObject({ code: 5, err: expect.stringContaining('set CONSUL_HTTP_TOKEN') });
    const { code, err } = await sync(consul.url, '--remove-after', '1m');
    expect([code, err]).toEqual([
      2,
      expect.stringContaining('--remove-after (60 s) must be greater than --unknown-after'),
    ]);
  });
});
