import { afterEach, expect, test } from 'vitest';
import type { RegistryError } from '../../../src/shared/replicated/errors.ts';
import { HandClock } from '../hand-clock.ts';
import { ids, MemoryCluster } from '../memory-cluster.ts';

const maxStateBytes = 2_000_000;
const names = Array.from({ length: 150 }, (_, i) => `i-${i}`);

let cluster: MemoryCluster;
afterEach(() => cluster.stop());

const record = (id: string, bytes: number) => ({
  name: 'web',
  id,
  version: '1.0.0',
  interfaces: { CLI: 'web' },
  metadata: { note: 'x'.repeat(bytes) },
});

/** @returns how many calls were rejected because of a quota */
async function rejected(calls: readonly Promise<unknown>[]): Promise<number> {
  const results = await Promise.allSettled(calls);
  const errors = results.flatMap((result) => (result.status === 'rejected' ? [result.reason as RegistryError] : []));
  for (const error of errors) expect(error).toMatchObject({ code: 'rate_limit_exceeded', retryAfterSeconds: 10 });
  return errors.length;
}

async function start(): Promise<void> {
  cluster = new MemoryCluster({ maxStateBytes, requestTimeoutMs: 30_000 });
  await cluster.start();
  await cluster.leader();
}

const registryAt = (i: number) => cluster.member(ids[i % ids.length] as string).registry;

test('clients at all members together cannot exceed a quota, and listed instances stay', async () => {
  await start();
  const callers = names.map((_, i) => ({ client: `10.0.0.${i}` }));
  expect(await rejected(names.map((id, i) => registryAt(i).register(record(id, 10), callers[i])))).toBe(0);
  let refused = 0;
  for (const bytes of [4_000, 6_000, 8_000]) {
    refused += await rejected(names.map((id, i) => registryAt(i).register(record(id, bytes), callers[i])));
    const metadata = { note: 'y'.repeat(bytes + 500) };
    refused += await rejected(
      names.map((id, i) => registryAt(i + 1).update({ name: 'web', id, metadata }, callers[i])),
    );
    const { used } = cluster.member(await cluster.leader()).quotas;
    expect(used.bytes).toBeLessThanOrEqual(maxStateBytes);
  }
  expect(refused).toBeGreaterThan(0);

  const { value } = await registryAt(0).list({});
  expect(value.total).toBe(names.length);
  const same = value.instances.map(({ name, id, version, interfaces, metadata }, i) =>
    registryAt(i).register({ name, id, version, interfaces, metadata }, callers[i]),
  );
  expect(await rejected(same)).toBe(0);
  expect((await registryAt(1).heartbeats(names.map((id) => ({ name: 'web', id })))).failed).toEqual([]);
  expect(await rejected(names.map((id, i) => registryAt(i).deregister({ name: 'web', id })))).toBe(0);
});

test('a client whose records grow leaves room for others', async () => {
  await start();
  const client = '10.0.0.1';
  await rejected(names.map((id) => registryAt(0).register(record(id, 10), { client })));
  for (const bytes of [4_000, 8_000]) {
    await rejected(names.map((id) => registryAt(0).register(record(id, bytes), { client })));
    await rejected(
      names.map((id) => registryAt(0).update({ name: 'web', id, metadata: { note: 'y'.repeat(9_000) } }, { client })),
    );
  }
  expect(cluster.member('a').quotas.used.bytes).toBeLessThan(0.8 * maxStateBytes);
  expect(await rejected([registryAt(0).register(record('other', 8_000), { client: '10.0.0.2' })])).toBe(0);
});

test('a client that sends a short and a long record of an instance at once leaves room for others', async () => {
  await start();
  const client = '10.0.0.1';
  for (const id of names) {
    await rejected([10, 9_000].map((bytes) => registryAt(0).register(record(id, bytes), { client })));
  }
  expect(cluster.member('a').quotas.used.bytes).toBeLessThan(0.8 * maxStateBytes);
  expect(await rejected([registryAt(0).register(record('other', 9_000), { client: '10.0.0.2' })])).toBe(0);
});

test('the status names the quota for a minute after a registration was rejected', async () => {
  const clock = new HandClock();
  cluster = new MemoryCluster({ maxStateBytes: 1 }, clock);
  await clock.during(cluster.start(), 'the start');
  await clock.until(() => cluster.leading !== undefined, 'a leader');
  const member = cluster.member(cluster.leading ?? '');
  await clock.during(member.registry.list({}), 'a read');
  expect(await clock.during(rejected([member.registry.register(record('a', 10))]), 'the rejection')).toBe(1);
  expect((await member.cluster.status()).advice).toContain('429 in the last minute, because of max-state-bytes');
  await clock.during(cluster.stop(), 'the stop');
  clock.pause(60_000);
  expect(member.quotas.rejection).toBeNull();
});

/** A cluster with room for ten instances, on a clock that the test moves. */
async function smallCluster() {
  const clock = new HandClock();
  cluster = new MemoryCluster({ maxInstances: 10 }, clock);
  await clock.during(cluster.start(), 'the start');
  await clock.until(() => cluster.leading !== undefined, 'a leader');
  await clock.pass(100);
  const leader = cluster.leading ?? '';
  const fill = (id: string) =>
    Promise.allSettled(names.slice(0, 10).map((name) => cluster.member(id).registry.register(record(id + name, 10))));
  const disconnect = (id: string) => {
    for (const other of ids) {
      cluster.network.cut(id, other);
      cluster.network.cut(other, id);
    }
  };
  return { clock, leader, follower: ids.find((id) => id !== leader) ?? '', fill, disconnect };
}

test('a new leader counts the registrations of its predecessor that it has not applied yet', async () => {
  const { clock, leader, follower, fill, disconnect } = await smallCluster();
  cluster.network.deliveryRule = (_from, _to, { type }) => (type === 'append-response' ? [] : [2]);
  void fill(leader);
  await clock.pass(20);
  disconnect(leader);
  cluster.network.deliveryRule = () => [2];
  await clock.during(fill(follower), 'the registrations');
  const { instances } = cluster.member(follower).quotas.used;
  await clock.during(cluster.stop(), 'the stop');
  expect(instances).toBe(10);
});

test('a member that is cut off sends clients to the others, although its old state is full', async () => {
  const { clock, leader, follower, fill, disconnect } = await smallCluster();
  await clock.during(fill(follower), 'the registrations');
  disconnect(follower);
  const id = `${follower}i-0`;
  await clock.during(cluster.member(leader).registry.deregister({ name: 'web', id }), 'a deregistration');
  await clock.pass(5_000);
  const results = await clock.during(fill(leader), 'further registrations');
  const registering = cluster.member(follower).registry.register(record(`${leader}i-0`, 10));
  const [again] = await clock.during(Promise.allSettled([registering]), 'a re-registration');
  await clock.during(cluster.stop(), 'the stop');
  expect(results[0]?.status).toBe('fulfilled');
  expect(again).toMatchObject({ reason: { code: 'service_unavailable' } });
});
