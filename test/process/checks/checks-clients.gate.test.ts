import { createServer } from 'node:http';
import { pino } from 'pino';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { ManifestClient as GrpcClient } from '../../../src/client/grpc/index.ts';
import { type CheckBody, type InstanceRecord, ManifestClient } from '../../../src/client/index.ts';
import { serveGateway } from '../../../src/server/serve-gateway.ts';
import { Cluster, freePorts } from '../../harness/cluster.ts';

const host = '127.0.0.1';

/** The header `key` of the last probe, by path. */
const keys = new Map<string | undefined, unknown>();
let status = 200;
const target = createServer(({ url, headers }, response) => {
  keys.set(url, headers.key);
  response.writeHead(url === '/kept' ? status : 200).end();
});
let url: string;
let clients: Record<'REST' | 'gRPC' | 'gateway', Pick<ManifestClient, keyof ManifestClient>>;
const stops: (() => unknown)[] = [];

beforeAll(async () => {
  const [port = 0, targetPort] = await freePorts(2);
  await new Promise<void>((listening) => target.listen(targetPort, host, listening));
  url = `http://${host}:${targetPort}`;
  const cluster = await Cluster.start({ nodes: 1, env: { MANIFEST_TRUSTED_PROXIES: host } });
  stops.push(() => cluster.stop());
  const options = { endpoints: cluster.grpcAddresses, host, port, allowedHosts: [] };
  const gateway = await serveGateway(options, pino({ level: 'silent' }));
  stops.unshift(() => gateway.stop());
  clients = {
    REST: new ManifestClient(cluster.url(0), { discover: false }),
    gRPC: new GrpcClient(cluster.grpcAddresses, { discover: false }),
    gateway: new ManifestClient(`http://${host}:${port}`, { discover: false }),
  };
});

afterAll(async () => {
  for (const client of Object.values(clients)) client.close();
  for (const stop of stops) await stop();
  target.close();
});

const thresholds = { failures_before_critical: 3, failures_before_warning: 2, success_before_passing: 2 };

it('gives equal records through REST, gRPC and the gateway', async () => {
  for (const [id, client] of Object.entries(clients)) {
    const checks: CheckBody[] = [
      {
        type: 'http',
        target: '/health',
        method: 'POST',
        body: 'a-secret',
        interval: 1.5,
        remove_after: 600,
        ...thresholds,
      },
      { type: 'tcp', id: 'port', timeout: 2 },
      { type: 'ttl' },
    ];
    const ttl = { unhealthy_after: 600, remove_after: 700 };
    await client.register({
      name: 'web',
      id,
      version: '1.0.0',
      interfaces: { REST: url },
      ttl,
      checks,
      permanent: true,
    });
  }
  await expect.poll(() => clients.REST.getInstances('web', { status: 'up' })).toHaveLength(3);
  const [records = [], ...others] = await Promise.all(Object.values(clients).map((each) => each.getInstances('web')));
  expect(others).toEqual([records, records]);
  const shared = ({ permanent, checks = [] }: InstanceRecord) => [
    permanent,
    ...checks.map(({ since: _, ...check }) => check),
  ];
  const passing = { status: 'passing', output: 'HTTP 200' };
  const expected = [
    true,
    {
      id: 'http',
      type: 'http',
      target: `${url}/health`,
      method: 'POST',
      interval: 1.5,
      timeout: 1.5,
      remove_after: 600,
      ...thresholds,
      ...passing,
    },
    { id: 'port', type: 'tcp', target: new URL(url).host, interval: 10, timeout: 2, ...passing, output: 'Connected' },
    { id: 'ttl', type: 'ttl', target: '', interval: 10, timeout: 600, ...passing, output: '' },
  ];
  expect(records.map(shared)).toEqual([expected, expected, expected]);
});

describe.each(['REST', 'gRPC'] as const)('over %s', (protocol) => {
  it('a kept instance stays registered while its check fails, and has the same check when it is registered again', async () => {
    const client = clients[protocol];
    const read = async () => (await client.getInstances('kept'))[0];
    status = 503;
    const checks = [{ type: 'http', target: '/kept', interval: 1, headers: { key: protocol } }] as const;
    const registration = { name: 'kept', version: '1.0.0', interfaces: { REST: url }, checks, permanent: true };
    const kept = await client.keepRegistered(registration, { intervalMs: 50 });
    onTestFinished(async () => void (await kept.stop()));
    expect(kept.registration.status).toBe('unknown');
    await expect.poll(read).toMatchObject({ status: 'unhealthy' });
    const { heartbeats } = kept;
    await expect.poll(() => kept.heartbeats).toBeGreaterThan(heartbeats + 1);
    expect([kept.state, kept.reregistrations, (await read())?.status]).toEqual(['kept', 0, 'unhealthy']);

    await kept.update({ interfaces: { REST: null, CLI: 'kept' } });
    await clients.gateway.deregister(kept);
    status = 200;
    keys.clear();
    await expect.poll(read).toMatchObject({ status: 'up', permanent: true, checks: [{ target: `${url}/kept` }] });
    expect([kept.reregistrations, keys.get('/kept')]).toEqual([1, protocol]);
    expect((await kept.stop()).outcome).toBe('deregistered');
  });

  it.each([
    [['tcp'], 'checks.0'],
    [[null], 'checks.0'],
    [[{ type: 'http', headers: ['a'] }], 'checks.0.headers'],
    [[{ type: 'http', interval: '10s' }], 'checks.0.interval'],
    [[{ type: 'http', path: '/' }], 'checks.0.path'],
    [[{}], 'checks.0.type'],
  ])('the checks %j are rejected', async (checks, field) => {
    const registration = { name: 'wrong', version: '1.0.0', interfaces: { REST: url }, checks: checks as CheckBody[] };
    await expect(clients[protocol].register(registration)).rejects.toMatchObject({ code: 'validation_error', field });
  });
});
