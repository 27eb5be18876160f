/** What a program, an agent of MCP and an operator can do with a limited token. */

import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { describe, expect, onTestFinished, test } from 'vitest';
import { ManifestClient as GrpcClient } from '../../../../../src/client/grpc/index.ts';
import { fetchByName, ManifestClient } from '../../../../../src/client/index.ts';
import { connectAgent } from '../../mcp/agent.ts';
import { bearer } from '../member-apis.ts';
import { ask, startAgent, succeed } from '../nodes/hosts.ts';
import { placed, useLimitedReader } from './fixture.ts';

const cluster = useLimitedReader();

test.each(['rest', 'grpc', 'gateway'] as const)(
  'a program registers, calls, reports and locks through %s',
  async (way) => {
    const { apis, web: authToken } = cluster;
    const server = createServer((_, response) => response.end('pong')).listen(0, '127.0.0.1');
    await once(server, 'listening');
    onTestFinished(() => void server.close());
    const callee = { name: `shared-${way}`, id: 'a' };
    const interfaces = { REST: `http://127.0.0.1:${(server.address() as AddressInfo).port}` };
    const { lease_id } = await apis.registry.register({ ...placed(callee.name, callee.id, 'staging'), interfaces });
    onTestFinished(async () => void (await apis.registry.deregister(callee)));

    const settings = { authToken, discover: false };
    const url = way === 'rest' ? apis.url : apis.gateway;
    const client = way === 'grpc' ? new GrpcClient(apis.grpcAddress, settings) : new ManifestClient(url, settings);
    onTestFinished(() => client.close());
    const caller = { name: 'web', id: way, environment: 'staging' } as const;
    await client.register(placed('web', way, 'staging'));
    onTestFinished(async () => void (await apis.registry.deregister({ name: 'web', id: way })));

    const call = fetchByName(client);
    await expect(call('http://secret-payroll/')).rejects.toThrow('--read-services');
    expect(await (await call(`http://${callee.name}/`)).text()).toBe('pong');
    await client.calls.reportCalls({
      caller,
      instances: [{ ...callee, lease_id, calls: 9, failures: 8, failure: '503' }],
    });
    const lock = await client.acquireLock('web', { environment: 'staging' });
    await lock.release();
  },
);

test("a host agent works with a node's limited token, which sees no other node", async () => {
  const { apis } = cluster;
  await startAgent(apis.url, 'secret-host', 'all-services');
  const token = await apis.secured.create('own-host', { node: 'own-host', write: ['pg'], read_services: ['shared-*'] });
  const agent = await startAgent(apis.url, 'own-host', token);
  await succeed(agent, undefined, ['PUT', '/agent/service/register', { Name: 'pg', Port: 5432 }]);
  expect((await ask(agent, undefined, ['GET', '/health/service/pg'])).text).toContain('5432');
  for (const path of ['/catalog/nodes', '/agent/members', '/services?service=manifest-agent']) {
    const { text } = await ask(agent, undefined, ['GET', path]);
    expect(text, path).toContain('own-host');
    expect(text, path).not.toContain('secret');
  }
  expect(await cluster.command(token, 'drain', '--node', 'own-host')).toMatchObject({
    out: expect.stringContaining('is draining, with 1 instance'),
    err: expect.stringContaining('cannot check whether the node runs other programs'),
  });
  expect((await cluster.command('all-services', 'drain', '--node', 'secret-host')).err).toBe('');
});

describe('MCP', () => {
  const connect = (token: string) => connectAgent(`${cluster.apis.url}/mcp`, undefined, bearer(token));

  test('lists the tools that need no report, and only for a limited token', async () => {
    const toolsOf = async (token: string) =>
      (await (await connect(token)).client.listTools()).tools.map(({ name }) => name);
    expect(await toolsOf(cluster.web)).toEqual([
      'find_capability',
      'list_services',
      'get_service',
      'list_changes',
      'wait_for',
    ]);
    expect(await toolsOf('operator')).toHaveLength(8);
  });

  test('lists a service that runs only in a preview, as the catalog does', async () => {
    await cluster.apis.registry.register(placed('beta', 'a', 'pr-1-on-staging', { description: 'New' }));
    const { ask: use } = await connect(await cluster.apis.secured.create('previews', { read_services: ['beta'] }));
    expect((await use('list_services')).services).toContainEqual({
      service: 'beta',
      status: 'up',
      not_checked: true,
      description: 'New',
    });
  });

  test.each(['url', 'gateway'] as const)('serves these tools and the resources at the %s', async (base) => {
    const { client, ask: use } = await connectAgent(`${cluster.apis[base]}/mcp`, undefined, bearer(cluster.web));
    const results = [
      await use('find_capability', { task: 'billing' }),
      await use('list_services'),
      await use('get_service', { service: 'billing' }),
      await use('list_changes', { service: 'billing' }),
      await use('wait_for', { service: 'billing' }),
      await client.listResources(),
    ];
    for (const text of results.map((result) => JSON.stringify(result))) {
      expect(text).toContain('billing');
      expect(text).not.toMatch(/secret|isError/);
    }
    expect(await use('list_services', { owner: 'nobody' })).toMatchObject({ services: [] });
    expect(await use('get_service', { service: 'shared-none' })).toMatchObject({ error: 'service_not_found' });
    expect(await use('wait_for', { service: 'shared-none', timeout_seconds: 0 })).toMatchObject({ ready: false });
    for (const tool of ['why', 'what_breaks', 'get_service'])
      expect(await use(tool, { service: 'secret-payroll' })).toMatchObject({ error: 'forbidden' });
    expect(await use('cluster_status')).toMatchObject({ error: 'forbidden' });
  });
});

describe('the command', () => {
  const command = (...words: string[]) => cluster.command(cluster.web, ...words);

  test('get fails as the manual shows', async () => {
    const { err } = await command('get', 'payroll');
    expect(readFileSync(new URL('../../../../../docs/access.md', import.meta.url), 'utf8')).toContain(err);
  });

  test('status shows the members, and says once why it shows no more', async () => {
    const { code, out, err } = await command('status');
    expect([code, out]).toEqual([0, expect.stringContaining('1 of 1 member')]);
    expect((out + err).match(/may not read reports/g)).toHaveLength(1);
  });

  test('doctor does not call a cluster healthy whose findings it cannot see', async () => {
    expect(await command('doctor')).toMatchObject({ out: '', err: expect.stringContaining('may not read reports') });
  });

  test('history needs the events of the registry itself only if it is asked for them', async () => {
    expect(await command('history')).toMatchObject({ code: 0, out: expect.stringContaining('billing-1') });
    expect((await command('history', '--cluster-events')).err).toContain('may not read the events');
  });

  test('drain succeeds, and warns of the last instance', async () => {
    await cluster.apis.registry.register(placed('web', 'last', 'staging'));
    const outcome = await command('drain', 'web/last');
    expect(outcome).toMatchObject({ code: 0, err: expect.stringContaining('no other instance of web is up') });
  });
});
