import { setTimeout as delay } from 'node:timers/promises';
import { describe, expect, onTestFinished, test } from 'vitest';
import { ManifestClient as GrpcClient } from '../../../src/client/grpc/index.ts';
import { ManifestClient } from '../../../src/client/index.ts';
import { startTestRegistry } from '../../../src/testing/index.ts';
import { programAt } from '../../client/locks/lock-world.ts';
import { stopRealTime } from '../../virtual-time.ts';
import { restConformance } from './rest/rest-conformance.ts';

restConformance('of a test registry', startTestRegistry, [
  'a read with how fresh it is',
  'a question asked before with 304 until something changes',
  'health with 200, or with 503 and the reason',
  'whether it is alive and ready, in words or JSON, with and without /v1',
  'the cluster, with the hash where it is wanted',
  'the clients that watch a service',
  'the load of the members over time',
  'with the request id that it was given, or with one of its own',
  'a missing dependency with 422 and which',
  'an error of the inside with 500 and nothing of the inside',
]);

test.each(['REST', 'gRPC'])('an empty idempotency key over %s does not make two writes the same', async (protocol) => {
  await using registry = await startTestRegistry();
  using client = protocol === 'REST' ? new ManifestClient(registry.url) : new GrpcClient(registry.grpcAddress);
  const registration = { name: 'billing', id: 'billing-1', interfaces: { CLI: 'billing' } };
  for (const version of ['1.0.0', '2.0.0', '1.0.0']) {
    await client.calls.register({ ...registration, version }, { idempotencyKey: '' });
  }
  expect(await client.getService('billing')).toMatchObject({ version: '1.0.0' });
});

test('a test registry expires leases when its clock is moved forward', async () => {
  onTestFinished(stopRealTime());
  await using registry = await startTestRegistry();
  using client = new ManifestClient(registry.url);
  await client.register({ name: 'billing', version: '1.0.0', interfaces: { CLI: 'billing' } });
  const status = async () => (await client.getInstances('billing')).map(({ status }) => status);
  await registry.advance(29_000);
  expect(await status()).toEqual(['up']);
  await registry.advance(1_000);
  expect(await status()).toEqual(['unhealthy']);
  await registry.advance(30_000);
  expect(await status()).toEqual([]);
});

describe.each(['REST', 'gRPC'])('for a client of %s', (protocol) => {
  const billing = { name: 'billing', id: 'billing-1', version: '1.0.0', interfaces: { CLI: 'billing' } };

  async function start() {
    onTestFinished(stopRealTime());
    const registry = await startTestRegistry();
    const client = protocol === 'REST' ? new ManifestClient(registry.url) : new GrpcClient(registry.grpcAddress);
    onTestFinished(() => {
      client.close();
      return registry.close();
    });
    await client.register(billing);
    return { registry, client };
  }

  test('a restart of a test registry makes an instance unknown until its next heartbeat', async () => {
    const { registry, client } = await start();
    await registry.restart();
    expect(await client.list()).toMatchObject([{ status: 'unknown', presumed: 'up' }]);
    await client.heartbeat({ name: 'billing', id: 'billing-1' });
    expect(await client.list()).toMatchObject([{ status: 'up' }]);
  });

  test('a test registry rejects requests during an outage, and returns even if the test throws', async () => {
    const { registry, client } = await start();
    await expect(registry.outage(() => client.list())).rejects.toMatchObject({ code: 'service_unavailable' });
    expect(await client.list()).toMatchObject([{ status: 'up' }]);
  });
});

test('a test registry takes the instances of a region before and after a restart', async () => {
  await using registry = await startTestRegistry();
  using client = new ManifestClient(registry.url);
  const copy = (id: string) => ({ name: 'billing', id, version: '1.0.0', interfaces: { CLI: 'billing' } });
  await registry.setRegion('us', [copy('a')]);
  await registry.restart();
  await registry.setRegion('us', [copy('b')]);
  expect(await client.getInstances('billing', { datacenter: 'us' })).toMatchObject([{ id: 'us-b', status: 'up' }]);
});

test('the clock of a test registry follows real time again after an outage', async () => {
  await using registry = await startTestRegistry();
  using client = new ManifestClient(registry.url);
  await registry.outage(() => delay(300));
  const ttl = { heartbeat_interval: 1, unhealthy_after: 2, remove_after: 3 };
  await client.register({ name: 'billing', version: '1.0.0', interfaces: { CLI: 'billing' }, ttl });
  await expect.poll(() => client.list()).toEqual([]);
});

test('a test registry can be closed during an outage', async () => {
  const registry = await startTestRegistry();
  await registry.outage(() => registry.close());
  await expect(fetch(registry.url)).rejects.toThrow();
});

test('a test registry accepts writes after its process was paused, as at a breakpoint', async () => {
  await using registry = await startTestRegistry();
  using client = new ManifestClient(registry.url, { retries: 0 });
  await registry.advance(60_000);
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 2_100);
  const registered = await client.register({ name: 'billing', version: '1.0.0', interfaces: { CLI: 'billing' } });
  expect(registered).toMatchObject({ status: 'up' });
});

test('a client registers an instance again after it expired in a test registry', async () => {
  await using registry = await startTestRegistry();
  const { client, proxies } = await programAt(registry, 'gRPC');
  const ttl = { heartbeat_interval: 1, unhealthy_after: 10, remove_after: 20 };
  const registration = { name: 'billing', version: '1.0.0', interfaces: { CLI: 'billing' }, ttl };
  let onReregistered = () => {};
  const reregistered = new Promise<void>((resolve) => {
    onReregistered = resolve;
  });
  await using kept = await client.keepRegistered(registration, { onReregistered });
  // On a slow machine, heartbeats would arrive while the clock moves, and keep the instance alive.
  for (const proxy of proxies) proxy.pause();
  await registry.advance(60_000);
  for (const proxy of proxies) proxy.resume();
  await reregistered;
  const leases = async () => (await client.getInstances('billing')).map(({ lease_id }) => lease_id === kept.leaseId);
  await expect.poll(leases).toEqual([true]);
});

test('a member names the clients that watch a service, over REST and gRPC', async () => {
  await using registry = await startTestRegistry();
  using rest = new ManifestClient(registry.url);
  using grpc = new GrpcClient(registry.grpcAddress);
  const watch = rest.watch({ services: ['billing'] });
  await watch.next();
  const watchers = await rest.calls.watchers('billing');
  expect(watchers).toEqual([{ member: expect.any(String), client: '127.0.0.1', since: expect.stringMatching(/Z$/) }]);
  expect(await grpc.calls.watchers('billing')).toEqual(watchers);
  expect(await grpc.calls.watchers('other')).toEqual([]);
  await watch.return();
});

test('the test registry returns the identity of a caller, as a member does', async () => {
  await using registry = await startTestRegistry();
  expect((await fetch(`${registry.url}/v1/whoami`)).status).toBe(200);
});
