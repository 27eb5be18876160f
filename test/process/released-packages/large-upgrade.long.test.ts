/** A cluster of the latest release with 100,000 instances is upgraded. The clients and the agents stay at that release. */

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { expect, onTestFinished, test } from 'vitest';
import type * as Rest from '../../../src/client/index.ts';
import { latestLevel } from '../../../src/shared/replicated/feature-levels.ts';
import { AssertionFailure, Cluster, freePorts, patientRequests } from '../../harness/cluster.ts';
import { callAsAdmin } from '../../harness/released-level-9.ts';
import { latestRelease, latestReleasedLevel } from '../../harness/released-programs.ts';
import { registration } from '../../harness/rest.ts';
import { waitFor } from '../../harness/wait-for.ts';
import { startProgram } from '../programs/program.ts';
import { repeat } from './load.ts';
import { buildPackage, importFrom, programOf } from './packages.ts';

const fleet = { withHeartbeats: 24_000, ofSource: 75_000, hosts: 2, perHost: 500 };
const ttl = { heartbeat_interval: 20, unhealthy_after: 60, remove_after: 120 };

/** On a busy machine, a step with this many instances can take minutes. */
const until = (what: string, look: () => Promise<boolean>) =>
  waitFor(async () => (await look()) || undefined, { timeoutMs: 300_000, everyMs: 1_000, what });

const numbers = (length: number): number[] => Array.from({ length }, (_, n) => n);

const instanceOf = (kind: string, n: number) =>
  registration(`app-${kind}-${n % 1_000}`, `${kind}-${n}`, {
    version: `1.${n % 7}.0`,
    interfaces: { REST: `http://127.${1 + (n >> 16)}.${(n >> 8) & 255}.${n & 255}:${8_000 + (n % 5)}` },
    metadata: { tags: [`shard-${n % 16}`], ...(n % 10 === 0 && { description: `Größe ${n}`, custom: { n } }) },
  });

/** Registers instances, and renews them in batches until the returned loop is stopped. */
async function keepInstances(client: Rest.ManifestClient): Promise<ReturnType<typeof repeat>> {
  const leases: Rest.HeartbeatTarget[] = [];
  const heartbeats = repeat('heartbeats', ttl.heartbeat_interval * 1_000, async () => {
    const batches = numbers(Math.ceil(leases.length / 2_000)).map((n) => leases.slice(n * 2_000, (n + 1) * 2_000));
    const results = await Promise.all(batches.map((batch) => client.calls.heartbeats(batch)));
    expect(results.flatMap(({ failed }) => failed)).toEqual([]);
  });
  const waiting = numbers(fleet.withHeartbeats).values();
  await Promise.all(
    numbers(256).map(async () => {
      for (const n of waiting) {
        const instance = { ...instanceOf('kept', n), ttl };
        leases.push({ name: instance.name, id: instance.id, lease_id: (await client.register(instance)).lease_id });
      }
    }),
  );
  return heartbeats;
}

/** Returns a function that renews the lease of the source at a member. */
async function fillSource(url: string): Promise<(url: string) => Promise<unknown>> {
  const holder = { kind: 'kubernetes', origin: 'test', holder: 'sync-1', holder_id: 'sync-1'.padEnd(24, '0') };
  const times = { takeover_after: 30, unknown_after: 60, remove_after: 600 };
  const { lease_id } = await callAsAdmin(url, 'PUT', 'sources/pods', { ...holder, ...times });
  const change = (member: string, fields: object) =>
    callAsAdmin(member, 'POST', 'sources/pods/changes', { lease_id, in_sync: true, ...fields });
  for (let first = 0; first < fleet.ofSource; first += 500) {
    const put = numbers(500).map((n) => instanceOf('pods', first + n));
    expect(await change(url, { put })).toMatchObject({ refused: [] });
  }
  return (member) => change(member, {});
}

async function startAgent(cluster: Cluster, program: string, host: number): Promise<void> {
  const [http, dns] = await freePorts(2);
  const name = `host-${host}`;
  const check = { ttl: '1h', status: 'passing' };
  const services = numbers(fleet.perHost).map((n) => ({ name: `app-hosted-${n}`, port: 1_000 + n, check }));
  const settings = { node_name: name, advertise_addr: `127.0.0.${host + 2}`, ports: { http, dns }, services };
  writeFileSync(join(cluster.directory, `${name}.json`), JSON.stringify(settings));
  startProgram(process.execPath, [program, 'agent', '--config-file', `${name}.json`, '--data-dir', name], {
    cwd: cluster.directory,
    env: { MANIFEST_URL: cluster.urls.join() },
  });
}

/** Returns a list that grows by one line for each change of an instance. */
function watchAll(client: Rest.ManifestClient, from: number): string[] {
  const seen: string[] = [];
  void (async () => {
    for await (const event of client.watch({ from })) {
      if (event.type === 'progress' || ('record' in event && event.record.name === 'manifest')) continue;
      seen.push('record' in event ? `${event.record.id} ${event.record.status}` : event.type);
    }
  })().catch((error) => seen.push(String(error)));
  return seen;
}

/** Writes large values until every member has a snapshot of a later state than the current one. */
async function causeSnapshots(cluster: Cluster): Promise<void> {
  const { applied_index } = (await cluster.status(0)).state;
  await until('new snapshots', async () => {
    for (const _ of numbers(5)) await callAsAdmin(cluster.url(0), 'PUT', 'kv/filler', 'x'.repeat(400_000));
    return (await cluster.status(0)).members.every(({ figures }) => Number(figures?.snapshot_index) > applied_index);
  });
}

test('100,000 instances, all writes, a lock and a watch outlast an upgrade', { timeout: 1_800_000 }, async () => {
  const old = await buildPackage(latestRelease);
  const env = { ...patientRequests, MANIFEST_SNAPSHOT_EVERY_BYTES: String(8 * 2 ** 20) };
  const cluster = await Cluster.start({ hasDefaultTimers: true, manual: true, env });
  onTestFinished(() => cluster.stop());
  const members = [...cluster.members.keys()];
  for (const i of members) cluster.startMember(i, {}, programOf(old));
  await cluster.ready();
  const level = async () => (await cluster.status(0)).feature_level;
  await expect.poll(level).toBe(latestReleasedLevel);

  const { ManifestClient } = await importFrom<typeof Rest>(old, 'client/index.js');
  const connect = () => {
    const connected = new ManifestClient(cluster.urls, { timeoutMs: 60_000, retries: 10 });
    onTestFinished(() => connected.close());
    return connected;
  };
  const [client, keeper] = [connect(), connect()];
  const renewSource = await fillSource(cluster.url(0));
  const renewals = repeat('renewals of the source', 2_000, (count) =>
    // One member may be restarting. The watch shows whether enough renewals have arrived.
    renewSource(cluster.url(count % members.length)).catch(() => {}),
  );
  for (const host of numbers(fleet.hosts)) await startAgent(cluster, programOf(old), host);
  const heartbeats = await keepInstances(keeper);
  const apps = async () => (await client.list({ name: 'app-' })).map(({ last_heartbeat: _, ...lasting }) => lasting);
  const before = await waitFor(
    async () => {
      const up = (await apps()).filter(({ status }) => status === 'up');
      return up.length === 100_000 ? up : undefined;
    },
    { timeoutMs: 300_000, everyMs: 2_000, what: '100,000 instances that are up' },
  );

  const lock = await client.acquireLock('job', { ttl: 60 });
  const write = (id: string) => client.register(registration('written', id, { permanent: true }));
  const seen = watchAll(client, (await write('first')).revision);
  const writes = repeat('writes', 100, (count) => write(`write-${count}`));

  const lead = (i: number) =>
    until('the transfer', async () => {
      await callAsAdmin(cluster.url(i), 'PUT', `cluster/leader/node-${i + 1}`);
      return true;
    });
  const restart = async (i: number) => {
    // Old and new members both lead a mixed cluster, and each restart ends a leadership.
    await lead(i);
    expect(await cluster.kill(i, 'SIGTERM')).toBe(0);
    cluster.startMember(i);
    await until('the restarted member', async () => {
      if (!cluster.isRunning(i)) throw new AssertionFailure(`The member has ended:\n${cluster.lastWords(i)}`);
      return (await cluster.get(i, '/readyz')).ok;
    });
    await until('all members', async () => (await cluster.status(i)).failures_tolerated === 1);
    await lead(i);
    await writes.rounds();
  };
  for (const i of members) {
    expect(await level()).toBe(latestReleasedLevel);
    await restart(i);
  }
  await until('the latest level', async () => (await level()) === latestLevel);
  await causeSnapshots(cluster);
  // The other members keep the state that they have built from old snapshots, so the hashes compare both formats.
  await restart(0);

  // When an instance without heartbeats is unhealthy, the others would be too if their heartbeats did not count.
  const written = numbers(await writes.stop()).map((count) => `write-${count}`);
  await client.register(registration('silent', 'silent', { ttl: { ...ttl, remove_after: 600 } }));
  const after = await apps();
  await expect.poll(() => seen.includes('silent unhealthy'), { timeout: 240_000 }).toBe(true);
  expect.soft(seen).toEqual([...written.map((id) => `${id} up`), 'silent up', 'silent unhealthy']);
  const stored = (await client.list({ services: ['written'] })).map(({ id }) => id);
  expect(stored.sort()).toEqual(['first', ...written].sort());
  expect(after.length).toBe(before.length);
  const changed = after.findIndex((record, n) => !isDeepStrictEqual(record, before[n]));
  expect.soft(after[changed]).toEqual(before[changed]);
  expect(lock.isHeld).toBe(true);
  expect(await lock.release()).toBe(true);

  // The hashes can only be compared at a moment without writes.
  await renewals.stop();
  await heartbeats.stop();
  await cluster.sameState(120_000);
});
