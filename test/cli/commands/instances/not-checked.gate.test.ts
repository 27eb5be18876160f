import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { ManifestClient as GrpcClient } from '../../../../src/client/grpc/index.ts';
import { ManifestClient } from '../../../../src/client/index.ts';
import type { HostedCheck } from '../../../../src/shared/model/nodes/hosted.ts';
import { startTestRegistry, type TestRegistry } from '../../../../src/testing/index.ts';
import { call } from '../../../harness/rest.ts';
import { connectAgent } from '../../../server/api/mcp/agent.ts';
import { useVirtualTime } from '../../../virtual-time.ts';
import { run } from '../../command-line.ts';

useVirtualTime();

let registry: TestRegistry;
beforeAll(async () => {
  registry = await startTestRegistry();
});
afterAll(() => registry.close());

const print = async (...args: readonly string[]) => (await run([...args, '--url', registry.url])).out;

const own: HostedCheck = { id: 'own', name: '', notes: '', kind: 'tcp', status: 'passing', output: '', of_node: false };
const disk: HostedCheck = { ...own, id: 'disk', kind: 'script', of_node: true };

async function send(method: 'POST' | 'PUT', path: string, body: object): Promise<void> {
  const response = await call(registry.url, method, path, body);
  expect(response.status, JSON.stringify(response.body)).toBeLessThan(300);
}

function register(name: string, fields: object = {}) {
  return send('POST', '/v1/services', { name, version: '1.0.0', interfaces: { TCP: '10.0.0.9:80' }, ...fields });
}

async function host(Name: string, checks: readonly HostedCheck[], Meta = {}): Promise<void> {
  const node = { name: `of-${Name}`, address: '10.0.0.1', meta: {}, version: '0.7.0' };
  await send('PUT', '/v1/agent/hosted', { node, service: null, checks: checks.filter(({ of_node }) => of_node) });
  await send('PUT', '/v1/agent/hosted', { node, service: { Name, Port: 80, Meta }, checks });
}

const atMember = (Name: string, fields = {}) =>
  send('PUT', '/v1/agent/service/register', { Name, Port: 80, ...fields });

/** The registry would notice the end of these processes. */
const checked: Record<string, (name: string) => Promise<void>> = {
  heartbeats: (name) => register(name),
  'permanent-with-ttl': (name) => register(name, { permanent: true, checks: [{ type: 'ttl' }] }),
  'consul-with-ttl': (name) => atMember(name, { Check: { TTL: '10m', Status: 'passing' } }),
  'hosted-with-check': (name) => host(name, [own]),
  'hosted-with-both': (name) => host(name, [own, disk]),
};

/** The registry would not notice the end of these processes. */
const unobserved: typeof checked = {
  'bare-consul': (name) => atMember(name),
  'bare-hosted': (name) => host(name, []),
  'bare-permanent': (name) => register(name, { permanent: true }),
  'node-check-only': (name) => host(name, [disk]),
};

async function readReports(name: string): Promise<Record<string, string>> {
  const { ask } = await connectAgent(`${registry.url}/mcp`);
  return {
    get: await print('get', name, '-o', 'wide'),
    why: await print('why', name),
    services: await print('services', '--name', name),
    graph: await print('graph', name),
    get_service: JSON.stringify(await ask('get_service', { service: name })),
    mcp_why: JSON.stringify(await ask('why', { service: name })),
  };
}

describe('while everything is checked', () => {
  it.each(Object.entries(checked))('no report on %s has a new word', async (name, start) => {
    await start(name);
    const reports = { ...(await readReports(name)), status: await print('status'), doctor: await print('doctor') };
    expect(reports).toMatchObject({ why: expect.stringContaining('1 instance is serving') });
    expect(JSON.stringify(reports)).not.toMatch(/not.checked|none declared|defaults/i);
  });
});

describe('beside instances that nothing checks', () => {
  it.each(Object.entries(unobserved))('each report on %s says so, and its status stays up', async (name, start) => {
    await start(name);
    const reports = await readReports(name);
    for (const [report, text] of Object.entries(reports)) expect(text, report).toMatch(/not[ _]checked/);
    for (const report of ['get', 'why', 'get_service']) expect(reports[report], report).toContain('none declared');
    expect(reports.why).not.toMatch(/is serving|no outage/);
    expect(await print('get', name, '--json')).toContain('"status": "up"');
    expect((await call(registry.url, 'GET', `/v1/health/service/${name}?passing`)).body).toHaveLength(1);
  });

  it('status, doctor and cluster_status name the services once, and raise no alarm', async () => {
    await register('of-preview', { permanent: true, metadata: { environment: 'pr-1-on-staging' } });
    const names = Object.keys(unobserved).join(', ');
    const status = await print('status');
    expect(status).toContain('no service needs attention');
    expect(status).toContain(
      `4 instances are not checked, so they stay up even if their processes have ended: ${names}.`,
    );
    const findings: { details: string }[] = JSON.parse(await print('doctor', '--json'));
    expect(findings.filter(({ details }) => details.includes('bare-'))).toEqual([
      {
        check: 'checks',
        result: 'warning',
        details: expect.stringMatching(`^${names}: .*service_defaults.*none declared`),
      },
    ]);
    const { ask } = await connectAgent(`${registry.url}/mcp`);
    expect(await ask('cluster_status')).toMatchObject({ problems: [], not_checked: expect.stringContaining(names) });
    expect((await ask('what_breaks', { service: 'bare-hosted' })).hint).toContain('Others may still call it');
  });

  it('gRPC has the same fields as REST', async () => {
    const clients = [new ManifestClient(registry.url), new GrpcClient(registry.grpcAddress)];
    for (const client of clients) {
      expect((await client.overview()).not_checked).toMatchObject({ instances: 4, services_total: 4 });
      expect((await client.why('bare-hosted')).verdict).toMatchObject({ state: 'up', not_checked: 1 });
      const [record] = await client.getInstances('node-check-only');
      expect(record?.checks?.find(({ id }) => id === 'disk')).toMatchObject({ of_node: true });
      client.close();
    }
  });

  it('a service with both kinds of instances states their numbers', async () => {
    await register('heartbeats', { id: 'static', permanent: true });
    expect(await print('why', 'heartbeats')).toMatch(
      /^heartbeats is up \(1 of 2 not checked\).* Instance static is not/s,
    );
  });

  it('why names a dependency whose failure nothing would notice', async () => {
    await register('shop', { id: 'a', metadata: { dependencies: ['bare-hosted'] } });
    await call(registry.url, 'DELETE', '/v1/services/shop/a?reason=exit+code+7');
    expect(JSON.parse(await print('why', 'shop', '--json')).summary).toContain('bare-hosted is up (not checked)');
  });
});

it("get does not show the agent's heartbeat as that of the program", async () => {
  await host('agent-only', [own]);
  const [titles = '', row = ''] = (await print('get', 'agent-only', '-o', 'wide')).split('\n');
  expect(row.slice(titles.indexOf('HEARTBEAT'))).toMatch(/^- /);
});

it('get shows which values come from service_defaults', async () => {
  const meta = { min_up: '1', owner: 'ann', manifest_defaults: 'min_up' };
  await host('with-defaults', [{ ...own, id: 'service_defaults:with-defaults' }], meta);
  expect(await print('get', 'with-defaults')).toMatch(/CHECKS +FROM DEFAULTS\n.* passing +check,min_up\n/);
});
