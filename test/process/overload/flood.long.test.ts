import { readFileSync } from 'node:fs';
import { Agent, request } from 'undici';
import { afterEach, expect, test } from 'vitest';
import { type Cluster, startCluster } from '../../harness/cluster.ts';
import { call, registration } from '../../harness/rest.ts';
import { waitFor } from '../../harness/wait-for.ts';
import { HeartbeatingService } from '../heartbeats.ts';

let cluster: Cluster | undefined;

afterEach(() => cluster?.stop());

const floodTtl = { heartbeat_interval: 1_000, unhealthy_after: 2_000, remove_after: 80_000 };

/** 10 KB that take as much memory as any record can: each tag has an index entry of its own, and each object its header. */
function largest(client: number, i: number) {
  const tags = Array.from({ length: 256 }, (_, tag) => `${client}-${(i * 256 + tag).toString(36)}`);
  const objects = Array.from({ length: 2_000 }, () => ({}));
  return registration(`flood-${client}`, `i-${i}`, { metadata: { tags, objects }, ttl: floodTtl });
}

/** Registers new instances from an address of its own until `count` registrations in a row were rejected. */
async function flood(url: string, client: number, count: number): Promise<{ registered: number; codes: Set<number> }> {
  // Only Linux has all addresses of the loopback network.
  const localAddress = process.platform === 'linux' ? `127.0.0.${client}` : '127.0.0.1';
  const dispatcher = new Agent({ connections: 1, localAddress });
  const codes = new Set<number>();
  let registered = 0;
  for (let i = 0, rejected = 0; rejected < count; i++) {
    const body = JSON.stringify(largest(client, i));
    const headers = { 'content-type': 'application/json' };
    const answer = await request(`${url}/v1/services`, { method: 'POST', dispatcher, headers, body });
    await answer.body.dump();
    codes.add(answer.statusCode);
    if (answer.statusCode === 201) registered++;
    rejected = answer.statusCode === 429 ? rejected + 1 : 0;
    if (answer.statusCode === 429) expect(Number(answer.headers['retry-after'])).toBeGreaterThan(0);
  }
  await dispatcher.close();
  return { registered, codes };
}

async function snapshotIndexOf(url: string): Promise<number> {
  const { body } = await call(url, 'GET', '/v1/metrics');
  return Number(/^manifest_raft_snapshot_index (\d+)/m.exec(body)?.[1]);
}

test('members with a small heap survive a flood of registrations, and no lease is lost', async () => {
  const lease = { MANIFEST_HEARTBEAT_INTERVAL: '1', MANIFEST_UNHEALTHY_AFTER: '5', MANIFEST_REMOVE_AFTER: '10' };
  const snapshots = { MANIFEST_SNAPSHOT_EVERY_ENTRIES: '20', MANIFEST_KEEP_ENTRIES: '1' };
  const running = await startCluster({
    hasDefaultTimers: true,
    env: { NODE_OPTIONS: '--max-old-space-size=128', ...lease, ...snapshots },
  });
  cluster = running;
  const fleet = Array.from({ length: 10 }, (_, i) => new HeartbeatingService(running.urls, 'fleet', `i-${i}`, 1_000));
  await Promise.all(fleet.map((service) => service.start()));

  const clients = Array.from({ length: 12 }, (_, i) => i + 2);
  const floods = await Promise.all(clients.map((client) => flood(running.url(client % 3), client, 20)));
  expect(floods.reduce((sum, { registered }) => sum + registered, 0)).toBeGreaterThan(20);

  // While the registry is full, everything but new registrations succeeds.
  const renewed = fleet.map((service) => service.renewed);
  await waitFor(() => fleet.every((service, i) => service.renewed > (renewed[i] ?? 0)) || undefined, {
    timeoutMs: 30_000,
    what: 'another heartbeat of each instance',
  });
  const register = (i: number, id: string) =>
    call(running.url(i), 'POST', '/v1/services', registration('fleet', id)).then(({ status }) => status);
  expect(await register(0, 'i-0')).toBe(200);
  const flooded = clients[floods.findIndex(({ registered }) => registered > 1)];
  for (const i of [0, 1]) {
    expect((await call(running.url(i), 'DELETE', `/v1/services/flood-${flooded}/i-${i}`)).status).toBe(204);
  }
  for (const i of [0, 1, 2]) {
    await waitFor(async () => (await register(i, `new-${i}`)) === 201 || undefined, {
      timeoutMs: 30_000,
      what: `room for a new instance through member ${i}`,
    });
  }

  // A member that was away receives a snapshot of the full state with the same small heap, while clients go on.
  await running.kill(2);
  const missed = (await running.status(0)).state.applied_index;
  const isCompacted = async () => {
    await register(0, 'i-0');
    const indexes = await Promise.all([0, 1].map((i) => snapshotIndexOf(running.url(i))));
    return Math.min(...indexes) > missed || undefined;
  };
  await waitFor(isCompacted, { timeoutMs: 60_000, what: 'snapshots that include what the member missed' });
  let isReady = false;
  const floodAgain = async () => {
    while (!isReady) await flood(running.url(0), 20, 20);
  };
  running.startMember(2);
  const ready = running.ready(120_000).finally(() => {
    isReady = true;
  });
  await Promise.all([ready, floodAgain()]);
  const log = readFileSync(running.members[2]?.logFile ?? '', 'utf8');
  expect(log).toContain('restored a snapshot received from the leader');

  await Promise.all(fleet.map((service) => service.stop()));
  expect(fleet.flatMap(({ losses }) => losses)).toEqual([]);
  expect(running.members.map((_, i) => running.isRunning(i))).toEqual([true, true, true]);
  await running.sameState();
});

test('a listed instance can register again while a flood of writes makes others wait', async () => {
  const env = { NODE_OPTIONS: '--max-old-space-size=128', MANIFEST_VALIDATE_DEPENDENCIES: 'true' };
  cluster = await startCluster({ hasDefaultTimers: true, nodes: 1, env });
  const url = cluster.url(0);
  const register = (id: string, metadata = {}) =>
    call(url, 'POST', '/v1/services', registration('fleet', id, { metadata, ttl: floodTtl }));
  expect((await register('listed')).status).toBe(201);

  // The longest result that a write can have, so that few are needed.
  const dependencies = Array.from({ length: 10 }, (_, i) => `missing-${i}`.padEnd(63, 'x'));
  const floodWrites = async () => {
    while ((await register('flood', { dependencies })).status !== 503);
  };
  await Promise.all(Array.from({ length: 64 }, floodWrites));

  expect((await register('new')).body.message).toContain('too many writes');
  expect((await register('listed')).status).toBe(200);
  expect((await call(url, 'PUT', '/v1/services/fleet/listed/heartbeat')).status).toBe(204);
  expect((await call(url, 'DELETE', '/v1/services/fleet/listed')).status).toBe(204);
});
