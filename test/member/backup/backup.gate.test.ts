import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import { RestoredMember } from '../../../src/cli/serve/restored-member.ts';
import { DurableStorage } from '../../../src/consensus/storage/durable-storage.ts';
import { DiskFiles } from '../../../src/consensus/storage/files.ts';
import {
  BackupError,
  backUpDirectory,
  beginsLikeBackup,
  readBackup,
  restoreBackup,
} from '../../../src/member/backup/backup-files.ts';
import type { Member } from '../../../src/member/member.ts';
import { problemTextOf } from '../../../src/shared/model/advice/findings.ts';
import type { WatchEvent } from '../../../src/shared/model/results.ts';
import { run } from '../../cli/command-line.ts';
import { identity, membership } from '../../consensus/storage/samples.ts';
import { waitFor } from '../../harness/wait-for.ts';
import { grpcInstance, serveXds } from '../../server/api/xds/xds-client.ts';
import { HandClock } from '../hand-clock.ts';
import { ids, MemoryCluster, MemoryDisk } from '../memory-cluster.ts';

const record = (id: string, change: object = {}) => ({
  name: 'svc',
  id,
  version: '1.0.0',
  interfaces: { CLI: 'svc' },
  ...change,
});
const listOf = async (member: Member) => (await member.registry.list({})).value.instances;

let cluster: MemoryCluster;
let directory = '';
let file = '';
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'manifest-backup-'));
  file = join(directory, 'backup.snapshot');
  cluster = new MemoryCluster();
});
afterEach(async () => {
  await cluster.stop();
  rmSync(directory, { recursive: true });
});

async function save(parts: AsyncIterable<Uint8Array>): Promise<void> {
  const bytes = [];
  for await (const part of parts) bytes.push(part);
  writeFileSync(file, Buffer.concat(bytes));
}

/** A new cluster, in which one member has the backup. */
async function restoredCluster(restored: string, clock?: HandClock): Promise<MemoryCluster> {
  const data = join(directory, 'data');
  await restoreBackup(file, data, Date.now());
  const names = readdirSync(join(data, 'snapshots')).map((name) => `snapshots/${name}`);
  const next = new MemoryCluster({}, clock);
  next.disks.get(restored)?.replaceBy(new Map(names.map((name) => [name, readFileSync(join(data, name))])));
  return next;
}

test('a restored cluster keeps the events of the old cluster, and records the restore and no restart', async () => {
  await cluster.start();
  await cluster.member('a').registry.register(record('one'));
  await save(await cluster.member('a').backUp());
  await cluster.stop();
  cluster = await restoredCluster('b');
  await cluster.start();
  const { value } = await cluster.member('a').registry.history({ cluster_events: true });
  expect(value.cluster_events?.map(({ type }) => type)).toEqual(['leader_changed', 'restored', 'leader_changed']);
  expect(value.changes.map(({ reason }) => reason)).toEqual(['the registry was restored from a backup']);
});

test("a restored cluster keeps production's claim on a service that was down", async () => {
  await cluster.start();
  const { registry } = cluster.member('a');
  for (const environment of ['staging', 'production'])
    await registry.register(record(environment, { metadata: { environment } }));
  await registry.deregister({ name: 'svc', id: 'production' });
  await save(await cluster.member('a').backUp());
  await cluster.stop();
  cluster = await restoredCluster('b');
  await cluster.start();
  for (const id of ids)
    expect(await listOf(cluster.member(id))).toMatchObject([{ id: 'staging', claims: ['production', 'staging'] }]);
});

test('a restored token keeps the limit of what it reads', async () => {
  const [limit, hash] = [{ read_services: ['billing'], environments: ['staging'] }, 'a'.repeat(64)];
  await cluster.start();
  await cluster.member('a').registry.tokens.create({ name: 'web', write: [], admin: false, ...limit }, hash, 'test');
  await save(await cluster.member('a').backUp());
  await cluster.stop();
  cluster = await restoredCluster('b');
  await cluster.start();
  expect(await cluster.member('a').registry.tokens.list()).toMatchObject([limit]);
});

test('an xDS client keeps its endpoints until an instance has shown itself to the restored cluster', async () => {
  await cluster.start();
  for (const name of ['outdated', 'returns']) await cluster.member('a').registry.register(grpcInstance(name, 1));
  await save(await cluster.member('a').backUp());
  await cluster.stop();
  const clock = new HandClock();
  const restored = await restoredCluster('b', clock);
  await clock.during(restored.start(), 'the start');
  onTestFinished(() => clock.during(restored.stop(), 'the stop'));
  await clock.during(restored.member('b').registry.register(grpcInstance('returns', 2)), 'the registration');
  await clock.during(restored.member('b').registry.list({}), 'the first read');
  const xds = await serveXds(restored.member('b'));
  onTestFinished(() => xds.close());
  const stream = xds.open().ask('assignment', ['outdated', 'returns'], { version_info: '1000' }).ask('cluster', ['a']);
  expect((await stream.next()).type).toBe('cluster');
  await clock.pass(12_000, 50);
  expect(await stream.nextPorts()).toEqual({ returns: [[1, 2]] });
});

test.each([
  [15, 30],
  [45, 45],
])('after a restore, a lock that was held with a ttl of %i s is granted after %i s', async (ttl, seconds) => {
  const claimOf = (owner: string) => ({ name: 'report', claim_id: owner.padEnd(16, '_'), owner, ttl: 600 });
  await cluster.start();
  await cluster.member('a').locks.claim({ ...claimOf('saved'), ttl });
  await save(await cluster.member('a').backUp());
  const lost = await cluster.member('a').locks.claim({ ...claimOf('lost'), name: 'other' });
  await cluster.stop();
  const clock = new HandClock();
  const restored = await restoredCluster('b', clock);
  const startMs = clock.monotonicMs();
  await clock.during(restored.start(), 'the start');
  onTestFinished(() => clock.during(restored.stop(), 'the stop'));
  const { locks } = restored.member('c');
  const next = claimOf('next');
  expect(await clock.during(locks.claim(next), 'the claim')).toMatchObject({ state: 'waiting' });
  const { name, claim_id } = next;
  const granted = await clock.during(
    locks.awaitClaim({ name, claim_id, wait_seconds: 50 }),
    'the grant',
    (seconds + 10) * 1_000,
  );
  expect(granted.fencing_token).toBeGreaterThan(lost.fencing_token ?? Number.NaN);
  expect(clock.monotonicMs() - startMs).toBeGreaterThanOrEqual(seconds * 1_000);
});

test('a restored cluster keeps the audit and the limits of tokens', async () => {
  await cluster.start();
  const rights = { write: ['*'], admin: false, environments: ['staging'], backup: true };
  const note = { operation: 'create-token', identity: 'ops', address: '10.0.0.1', result: 'done' } as const;
  await cluster.member('a').registry.tokens.create({ name: 'ci', ...rights }, 'a'.repeat(64), 'ops');
  await cluster.member('a').audit.record(note, false);
  await save(await cluster.member('a').backUp());
  await cluster.stop();
  cluster = await restoredCluster('b');
  await cluster.start();
  const { registry, audit } = cluster.member('c');
  expect(await registry.tokens.list()).toMatchObject([rights]);
  await audit.record(note, false);
  expect((await audit.read({})).entries).toMatchObject([{ number: 2 }, { ...note, number: 1, member: 'a' }]);
});

test('a new cluster begins with the state at one revision, whichever member has the backup', async () => {
  await cluster.start();
  const { registry } = cluster.member('a');
  for (const id of ['one', 'two', 'three']) await registry.register(record(id));
  await registry.deregister({ name: 'svc', id: 'two' });
  const parts = await cluster.member('c').backUp();
  const before = await registry.list({});
  const newer = await registry.register(record('one', { version: '2.0.0' }));
  await save(parts);
  await cluster.stop();

  const backup = await readBackup(file);
  expect(backup.header).toMatchObject({ revision: before.revision, instances: 2 });
  expect(backup.origin).toMatchObject({ clusterId: 'test', clusterIdentity: expect.any(String) });
  cluster = await restoredCluster('b');
  await cluster.start();
  const unknown = before.value.instances.map((each) => ({ ...each, status: 'unknown', revision: expect.any(Number) }));
  for (const id of ids) expect(await listOf(cluster.member(id))).toEqual(unknown);

  const restored = cluster.member('a').registry;
  const heartbeat = (id: string, lease_id?: number) => restored.heartbeat({ name: 'svc', id, lease_id });
  await heartbeat('three', before.value.instances.find(({ id }) => id === 'three')?.lease_id);
  // After `lease_mismatch`, a client may stop for good.
  await expect(heartbeat('one', newer.lease_id)).rejects.toMatchObject({ code: 'service_not_found' });
  await expect(heartbeat('two')).rejects.toMatchObject({ code: 'service_gone' });
  const again = await restored.register(record('one'));
  expect(again.lease_id).toBeGreaterThan(newer.lease_id);
  await expect(heartbeat('one', newer.lease_id)).rejects.toMatchObject({ code: 'lease_mismatch' });
  const events: WatchEvent[] = [];
  for await (const event of restored.watch({ from: newer.revision })) {
    events.push(event);
    if (event.type === 'synced') break;
  }
  expect(events.map(({ type }) => type)).toEqual(['compacted', 'current', 'current', 'synced']);
});

test('the command names the directory, which is not the one of the member if --data-dir is forgotten', async () => {
  await cluster.start();
  await save(await cluster.member('a').backUp());
  const data = join(directory, 'data');
  const { code, err } = await run(['snapshot', 'restore', file, '--data-dir', data]);
  expect([code, err]).toEqual([0, expect.stringContaining(`The backup is in ${data}. Now start the member`)]);
  expect(err).toContain(
    'All locks, sessions and leaderships have ended. The cluster grants no lock for its first 30 s',
  );
});

test('a recovery from a data directory mentions no backup', async () => {
  await cluster.start();
  await save(await cluster.member('a').backUp());
  const [old, data] = [join(directory, 'old'), join(directory, 'data')];
  await run(['snapshot', 'restore', file, '--data-dir', data]);
  const steps = await new RestoredMember(data, {}, old).store(await readBackup(file));
  expect(steps).toContain(`The recovered data is in the new data directory ${data}. Now start the member`);
});

test('a restore ignores a configuration that links into the emptied data directory, and no other missing one', async () => {
  await cluster.start();
  await save(await cluster.member('a').backUp());
  const [link, data] = [join(directory, 'manifest.json'), join(directory, 'data')];
  symlinkSync(join(data, 'options.json'), link);
  const recover = (into: string, ...more: string[]) => run(['recover', '--from', file, '--data-dir', into, ...more]);
  expect((await recover(join(directory, 'other'), '--config', link)).err).toContain('the file cannot be read');
  expect(await recover(data, '--config', link)).toMatchObject({ code: 0 });
  rmSync(data, { recursive: true });
  vi.stubEnv('MANIFEST_CONFIG', link);
  onTestFinished(() => void vi.unstubAllEnvs());
  expect(await recover(data)).toMatchObject({ code: 0 });
});

test('the command prints how to start the member and to add the others', async () => {
  await cluster.start();
  await save(await cluster.member('a').backUp());
  const { err } = await run(['recover', '--from', file, '--data-dir', join(directory, 'data')]);
  expect(err).toMatch(/serve --config \S+options\.json\n.*member invite --config \S+options\.json\n/s);
});

test('a backup replaces one of the same cluster, and keeps one of another cluster', async () => {
  const server = createServer(async (_request, response) => {
    for await (const part of await cluster.member('a').backUp()) response.write(part);
    response.end();
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const saveByCommand = () => run(['snapshot', 'save', file, '--url', url]);
  await cluster.start();
  await saveByCommand();
  await cluster.member('a').registry.register(record('one'));
  expect(await saveByCommand()).toMatchObject({ code: 0, err: '' });
  expect(readdirSync(directory)).toEqual(['backup.snapshot']);
  const earlier = await readBackup(file);
  await cluster.stop();

  cluster = new MemoryCluster();
  await cluster.start();
  const kept = `${file}.${earlier.origin?.clusterIdentity?.slice(0, 8)}`;
  expect(await saveByCommand()).toMatchObject({ code: 0, err: expect.stringContaining(kept) });
  expect((await readBackup(kept)).header.instances).toBe(1);
  expect((await readBackup(file)).header.instances).toBe(0);
});

test('the command does not pretend to restore into the cluster at --url', async () => {
  const data = join(directory, 'data');
  const { code, err } = await run(['snapshot', 'restore', file, '--data-dir', data, '--url', 'http://10.0.0.1:8500']);
  expect([code, err]).toEqual([2, expect.stringContaining('cannot be restored into a running cluster')]);
});

test('members that have not received the backup do not begin without it', async () => {
  await cluster.start();
  await cluster.member('a').registry.register(record('one'));
  await save(await cluster.member('a').backUp());
  await cluster.stop();

  cluster = await restoredCluster('a');
  let elections = 0;
  cluster.network.deliveryRule = (_from, _to, { type }) => {
    if (type === 'pre-vote-request') elections++;
    return type === 'snapshot-chunk' ? [] : [0];
  };
  await cluster.start();
  const leads = () => cluster.member('a').status().role === 'leader';
  await waitFor(() => leads() || undefined, { what: 'a to lead' });
  await cluster.stop('a');
  elections = 0;
  await waitFor(() => elections > 20 || cluster.leading, { what: 'elections' });
  expect(cluster.leading).toBeUndefined();

  cluster.network.deliveryRule = () => [0];
  await cluster.start('a');
  await cluster.leader();
  for (const id of ids) expect(await listOf(cluster.member(id))).toMatchObject([{ id: 'one' }]);
});

test('the old cluster continues for good when a majority of its members returns after a restore', async () => {
  await cluster.start();
  await cluster.member('a').registry.register(record('one'));
  await save(await cluster.member('a').backUp());
  await cluster.stop();
  const { disks } = cluster;
  const adviceOf = async (id: string, advice: RegExp) => {
    const text = async () => problemTextOf(await cluster.member(id).cluster.status()) ?? '';
    await waitFor(async () => advice.test(await text()) || undefined, { what: `${id}: ${advice}` });
  };

  // A majority seems to be lost, so one member begins a new cluster with the backup.
  cluster = await restoredCluster('a');
  for (const id of ['b', 'c']) cluster.disks.set(id, disks.get(id) ?? new MemoryDisk());
  await cluster.startWith(['a'], 'a');
  const { lease_id } = await cluster.member('a').registry.register(record('two'));
  const watch = async () => {
    // A member that was never up to date rejects stale reads.
    await listOf(cluster.member('a'));
    for await (const _event of cluster.member('a').registry.watch({}, { consistency: 'stale' }));
  };
  // Attached now, because the watch ends while this test waits for something else.
  const watchEnds = expect(watch()).rejects.toMatchObject({ details: { reason: 'cut_off' } });
  await cluster.start('b');
  for (const id of ['a', 'b']) {
    await adviceOf(id, /^a began a new cluster .* stop b, move its data directory away, .* a stops serving clients\.$/);
  }
  // The old members are a majority only if they can reach each other.
  cluster.network.cut('b', 'c');
  cluster.network.cut('c', 'b');
  await cluster.start('c');
  await adviceOf('a', /^a began a new cluster .* b and c run .* a stops serving clients\.$/);
  await cluster.member('a').registry.heartbeat({ name: 'svc', id: 'two', lease_id });

  cluster.network.heal();
  for (const id of ['a', 'b', 'c']) {
    await adviceOf(id, /^The old cluster continues, .* b and c\. a .* no longer serves clients\./);
  }
  await watchEnds;
  // Otherwise, "status" would begin with its name as the leader, and succeed.
  expect((await cluster.member('a').cluster.status()).leader).toBeNull();
  const { registry } = cluster.member('b');
  await expect(registry.heartbeat({ name: 'svc', id: 'two', lease_id })).rejects.toMatchObject({
    code: 'service_not_found',
  });
  await registry.register(record('two'));

  // After a power failure, the old data must not be served because its member is the first to start.
  const isStored = () => cluster.disks.get('a')?.copy().get('member.json')?.includes('displacedBy') || undefined;
  await waitFor(isStored, { what: 'a to store that the old cluster continues' });
  await cluster.stop();
  await cluster.startWith(['a'], 'a');
  await expect(cluster.member('a').registry.list({}, { timeoutMs: 100 })).rejects.toThrow(/Start b and c\./);

  // As the advice says.
  await cluster.stop();
  cluster.disks.set('a', disks.get('a') ?? new MemoryDisk());
  await cluster.start();
  for (const id of ids) expect((await listOf(cluster.member(id))).map((each) => each.id)).toEqual(['one', 'two']);
});

test('services that registered in an earlier cluster after the backup register again', async () => {
  // The earlier cluster continues while the one with the backup is stopped.
  const earlier = new MemoryCluster();
  try {
    await earlier.startWith(['a'], 'a');
    await earlier.leader();
    await cluster.startWith(['a'], 'a');
    const inBackup = await cluster.member('a').registry.register(record('one'));
    await save(await cluster.member('a').backUp());
    await cluster.stop();
    const { lease_id } = await earlier.member('a').registry.register(record('one'));
    expect(lease_id).toBeLessThan(inBackup.lease_id);

    cluster = await restoredCluster('a');
    await cluster.startWith(['a'], 'a');
    const { registry } = cluster.member('a');
    // After `lease_mismatch`, a client may stop for good.
    const target = { name: 'svc', id: 'one' };
    await expect(registry.heartbeat({ ...target, lease_id })).rejects.toMatchObject({ code: 'service_not_found' });
    // The process that has the lease of the backup runs.
    await registry.heartbeat({ ...target, lease_id: inBackup.lease_id });
    await expect(registry.heartbeat({ ...target, lease_id })).rejects.toMatchObject({ code: 'lease_mismatch' });
    await expect(registry.register(record('one', { lease_id }))).rejects.toMatchObject({ code: 'lease_mismatch' });
  } finally {
    await earlier.stop();
  }
});

test('after a restore, an older process cannot take an instance back, and a newer one can deregister it', async () => {
  await cluster.startWith(['a'], 'a');
  const { registry } = cluster.member('a');
  const older = await registry.register(record('one'));
  await registry.register(record('one'));
  await registry.register(record('two'));
  await save(await cluster.member('a').backUp());
  const newer = await registry.register(record('two'));
  await cluster.stop();

  cluster = await restoredCluster('a');
  await cluster.startWith(['a'], 'a');
  const restored = cluster.member('a').registry;
  const again = restored.register(record('one', { lease_id: older.lease_id }));
  await expect(again).rejects.toMatchObject({ code: 'lease_mismatch' });
  await restored.deregister({ name: 'svc', id: 'two', lease_id: newer.lease_id });
});

test('a backup can be restored after the old cluster began with a clock that was ahead', async () => {
  cluster.clockAheadMs.set('a', 30 * 86_400_000);
  await cluster.startWith(['a'], 'a');
  await cluster.member('a').registry.register(record('one'));
  await save(await cluster.member('a').backUp());
  const afterBackup = await cluster.member('a').registry.register(record('one'));
  await cluster.stop();

  cluster = await restoredCluster('a');
  await cluster.startWith(['a'], 'a');
  const { lease_id } = await cluster.member('a').registry.register(record('one'));
  expect(lease_id).toBeGreaterThan(afterBackup.lease_id);
  await cluster.stop();

  cluster = await restoredCluster('a');
  await cluster.startWith(['a'], 'a');
  const afterSecondRestore = await cluster.member('a').registry.register(record('one'));
  expect(afterSecondRestore.lease_id).toBeGreaterThan(lease_id);
});

describe('a backup file', () => {
  beforeEach(async () => {
    await cluster.startWith(['a'], 'a');
    await cluster.member('a').registry.register(record('one'));
    await save(await cluster.member('a').backUp());
  });

  test.each<[string, (bytes: Buffer) => Buffer]>([
    ['cut short', (bytes) => bytes.subarray(0, -1)],
    ['empty', () => Buffer.alloc(0)],
    ['longer', (bytes) => Buffer.concat([bytes, Buffer.from('x')])],
    ['changed', (bytes) => Buffer.from(bytes.toString('latin1').replace('svc', 'svd'), 'latin1')],
    ['something else', () => Buffer.from('#!/bin/sh\necho this is not a backup\n')],
  ])('is rejected when it is %s, and the directory stays empty', async (_what, change) => {
    writeFileSync(file, change(readFileSync(file)));
    const data = join(directory, 'data');
    await expect(restoreBackup(file, data, Date.now())).rejects.toThrow(/not a complete backup.*use another backup/);
    expect(readdirSync(directory)).toEqual(['backup.snapshot']);
  });

  test('is not taken from a member that has taken part in no cluster', async () => {
    const data = join(directory, 'data');
    const storage = new DurableStorage(new DiskFiles(data));
    await storage.open();
    await storage.initialise(identity, membership);
    await storage.close();
    await expect(backUpDirectory(data)).rejects.toThrow(`There is no data of a cluster in ${data}`);
  });

  test('is read from a data directory without changing it', async () => {
    const data = join(directory, 'data');
    await restoreBackup(file, data, Date.now());
    const storage = new DurableStorage(new DiskFiles(data));
    await storage.open();
    await storage.initialise(identity, membership);
    await storage.close();
    // The lock of a file excludes only other processes.
    const script = `new (require('level').Level)(process.argv[1]).open().then(() => process.stdin.pipe(process.stdout))`;
    const member = spawn(process.execPath, ['-e', script, join(data, 'history')]);
    onTestFinished(() => void member.kill());
    member.stdin.write('locked');
    await once(member.stdout, 'data');
    for (const name of ['LOG', 'LOG.old']) rmSync(join(data, 'history', name));
    const names = () => readdirSync(data, { recursive: true, encoding: 'utf8' });
    const before = names();
    await expect(backUpDirectory(data)).rejects.toThrow(`Another process uses the data directory ${data}.`);
    expect((await run(['snapshot', 'inspect', data])).err).toContain('Stop it first.');
    member.kill();
    await once(member, 'exit');
    await backUpDirectory(data);
    expect(names()).toEqual(before);
    rmSync(join(data, 'history'), { recursive: true });
    await backUpDirectory(data);
    expect(names()).not.toContain('history');
  });

  test('is refused for a directory with data, which stays as it is', async () => {
    const data = join(directory, 'data');
    const storage = new DurableStorage(new DiskFiles(data));
    await storage.open();
    await storage.initialise(identity, membership);
    await storage.close();
    // New files would belong to root, and the member could not start with them.
    const names = () => readdirSync(data, { recursive: true, encoding: 'utf8' });
    const before = names();
    await expect(restoreBackup(file, data, Date.now())).rejects.toThrow(/has the data of .* Move it away/);
    writeFileSync(join(data, 'member.json'), 'damaged');
    await expect(restoreBackup(file, data, Date.now())).rejects.toThrow(
      /is damaged .*member\.json[^.]*\. Move it away/,
    );
    expect(names()).toEqual(before);
  });

  test('is named if its directory has no member yet', async () => {
    const data = join(directory, 'data');
    await restoreBackup(file, data, Date.now());
    const { err } = await run(['snapshot', 'inspect', data]);
    const [, named = ''] = /name this file instead: (\S+)/.exec(err) ?? [];
    expect((await run(['snapshot', 'inspect', named])).code).toBe(0);
  });

  test('is recognised by its beginning, so that a later one can replace it', async () => {
    writeFileSync(file, readFileSync(file).subarray(0, 40));
    expect(await beginsLikeBackup(file)).toBe(true);
    writeFileSync(file, '{"format":1}');
    expect(await beginsLikeBackup(file)).toBe(false);
  });

  test('is not taken from a damaged directory, and the error names other sources', async () => {
    writeFileSync(join(directory, 'member.json'), 'damaged');
    await expect(backUpDirectory(directory)).rejects.toThrow(/member\.json[^.]*\. Keep the directory\. Use a backup/);
  });

  test('is not taken from another directory, which stays as it is', async () => {
    await expect(backUpDirectory(directory)).rejects.toThrow('it has no file member.json');
    expect(readdirSync(directory)).toEqual(['backup.snapshot']);
  });

  test('does not replace the data of a member, and can be taken from it', async () => {
    const data = join(directory, 'data');
    await restoreBackup(file, data, Date.now());
    await restoreBackup(file, data, Date.now());
    await expect(backUpDirectory(data)).rejects.toThrow(BackupError);
  });
});

test('a restore keeps the keys, and no index goes back, although writes after the backup are lost', async () => {
  await cluster.start();
  const { keys } = cluster.member(await cluster.leader());
  const value = Buffer.alloc(512 * 1024, 0xfe);
  const flags = '16210313421097356768';
  await keys.transact([{ verb: 'set', key: 'a', value, flags }]);
  await save(await cluster.member(await cluster.leader()).backUp());
  await keys.transact([{ verb: 'set', key: 'a', value: Buffer.from('lost'), flags }]);
  const lost = await keys.read({ key: 'a', isPrefix: false });
  await cluster.stop();

  cluster = await restoredCluster('a');
  await cluster.start();
  await cluster.leader();
  for (const id of ids) {
    const longPoll = { after: lost.index, waitMs: 600_000 };
    const { entries, index } = await cluster.member(id).keys.read({ key: 'a', isPrefix: false }, { longPoll });
    expect(index).toBeGreaterThan(lost.index);
    expect(entries).toMatchObject([{ flags, modifyIndex: index, createIndex: lost.entries[0]?.createIndex }]);
    expect(value.equals(entries[0]?.value ?? Buffer.alloc(0))).toBe(true);
  }
});

test('each member counts the end of a drain as a removal, but neither its beginning nor a registration', async () => {
  await cluster.start();
  const [writer, other] = [cluster.member('a').registry, cluster.member('b')];
  const key = { name: 'svc', id: 'one' };
  await writer.register(record('one'));
  await writer.setMaintenance({ ...key, draining: true });
  await listOf(other);
  expect(other.removals).toBe(0);
  await writer.deregister(key);
  await listOf(other);
  expect(other.removals).toBe(1);
});

test('setup lets the certificates of a restored cluster have the DNS names of all old members', async () => {
  await cluster.start();
  await save(await cluster.member('a').backUp());
  const members = ['https://one.example:8500', 'https://two.example:8500', 'https://127.0.0.1:8500'].map(
    (rest, at) => ({ id: `m${at}`, peer: '127.0.0.1:8503', rest }),
  );
  const origin = { clusterId: 'test', clusterIdentity: 'a', members, options: { 'allowed-hosts': 'all.example' } };
  const member = new RestoredMember(join(directory, 'data'), {}, null, { config: 'unused', write: () => {} });
  const { options } = await member.choose({ ...(await readBackup(file)), origin });
  expect(options['allowed-hosts']).toBe('all.example,one.example,two.example');
});
