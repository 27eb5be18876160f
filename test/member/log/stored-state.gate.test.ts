import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { status } from '@grpc/grpc-js';
import { expect, onTestFinished, test } from 'vitest';
import type { RaftStatus } from '../../../src/consensus/raft/types.ts';
import { restoreBackup } from '../../../src/member/backup/backup-files.ts';
import type { MemberSettings } from '../../../src/member/context/settings.ts';
import { StoredState } from '../../../src/member/log/stored-state.ts';
import type { ProjectedState } from '../../../src/projections/roster/projected-state.ts';
import { nextStep } from '../../../src/shared/model/advice/next-step.ts';
import { serveDns } from '../../server/api/dns/dns-member.ts';
import { envoyNode, grpcInstance, serveXds } from '../../server/api/xds/xds-client.ts';
import { HandClock } from '../hand-clock.ts';
import { MemoryCluster } from '../memory-cluster.ts';
import { testContext } from '../test-context.ts';

const hourMs = 3_600_000;
const stale = { consistency: 'stale' } as const;

/** A cluster with the service `billing`, which has a leader, and the service `web`, which has the tag `leader`. */
async function runningCluster(settings: Partial<MemberSettings> = {}) {
  const clock = new HandClock();
  const cluster = new MemoryCluster({ maxDiskAgeMs: 24 * hourMs, ...settings }, clock);
  const stop = (...ids: string[]) => clock.during(cluster.stop(...ids), 'the stop');
  const pass = (durationMs: number) => clock.pass(durationMs, 10);
  onTestFinished(() => stop());
  await cluster.start();
  await clock.until(() => cluster.leading !== undefined, 'a leader');
  await pass(2_000);
  const { registry } = cluster.member('a');
  const ttl = { heartbeat_interval: 100, unhealthy_after: 300, remove_after: 600 };
  const billing = { ...grpcInstance('billing', 1), permanent: false, ttl, candidate: true };
  await clock.during(registry.register(billing), 'a write');
  await clock.during(registry.register({ ...grpcInstance('web', 2), metadata: { tags: ['leader'] } }), 'a write');
  await pass(2_000);
  return {
    clock,
    cluster,
    stop,
    pass,
    read: (id = 'a') =>
      clock.during((async () => cluster.member(id).registry.getInstances('web', {}, stale))(), 'a read'),
    /** Stops all members, and starts only one after the downtime. */
    async restartAlone(downMs: number, id = 'a') {
      await stop();
      clock.pause(downMs);
      await cluster.start(id);
      await pass(5_100);
      return cluster.member(id);
    },
  };
}

const refusal = (text: string) => ({ code: 'service_unavailable', message: expect.stringContaining(text) });

test('serves stale reads after 5 s without a leader, and reports how old its data is', async () => {
  const { cluster, clock, stop, pass, read } = await runningCluster();
  await stop();
  clock.pause(9 * 60_000);
  await cluster.start('a');
  await pass(4_900);
  await expect(read()).rejects.toMatchObject(refusal('has not caught up'));
  await pass(200);
  const { value, staleness_ms } = await read();
  expect(value).toMatchObject([{ name: 'web', status: 'up' }]);
  expect(staleness_ms).toBeGreaterThan(9 * 60_000 + 10_000);
  expect(staleness_ms).toBeLessThan(9 * 60_000 + 15_000);
  expect(nextStep(await cluster.member('a').cluster.status())).toMatch(
    /Start the missing members.* a answers DNS, xDS and stale reads from its data of 2023-\S+, which is 9 min old/,
  );
  expect(cluster.logged.filter((line) => line.includes('serving-from-disk'))).toHaveLength(1);
});

test('still fails linearizable reads, writes, locks, lookups of a leader and the health check', async () => {
  const { clock, restartAlone } = await runningCluster();
  const { registry, locks, cluster } = await restartAlone(hourMs);
  const calls = [
    registry.list({}),
    registry.register(grpcInstance('new', 3)),
    locks.list({}, stale),
    registry.getInstances('billing', { leader: true }, stale),
    registry.list({ leader: true }, stale),
    registry.watch({ leader: true, initial: true }, stale)[Symbol.asyncIterator]().next(),
  ];
  const results = await clock.during(Promise.allSettled(calls), 'the calls');
  expect(results).toMatchObject(calls.map(() => ({ reason: { code: 'service_unavailable' } })));
  expect((await cluster.health()).status).toBe('unhealthy');
});

test('serves without a gap while the majority returns, and then has new data', async () => {
  const { cluster, pass, read, restartAlone } = await runningCluster();
  const member = await restartAlone(hourMs);
  await cluster.start('b');
  while (((await read()).staleness_ms ?? 0) > 1_000) await pass(10);
  expect((await member.cluster.status()).advice ?? '').not.toContain('its data of');
});

test('does not take the data of an idle cluster for old', async () => {
  const { pass, read, restartAlone } = await runningCluster({ maxDiskAgeMs: 10_000 });
  await pass(15_000);
  await restartAlone(0);
  expect((await read()).value).toHaveLength(1);
});

test('refuses data that is 25 hours old', async () => {
  const { read, restartAlone } = await runningCluster();
  const member = await restartAlone(25 * hourMs);
  await expect(read()).rejects.toMatchObject(refusal('25 h old. To serve data of that age'));
  expect((await member.cluster.status()).findings?.at(-1)?.code).toBe('disk-data-too-old');
});

test('refuses data from the future', async () => {
  const { cluster, read, restartAlone } = await runningCluster();
  cluster.clockAheadMs.set('a', -hourMs);
  await restartAlone(0);
  await expect(read()).rejects.toMatchObject(refusal('in the future. Check the clock of a'));
});

test('refuses all data if the limit is 0', async () => {
  const { read, restartAlone } = await runningCluster({ maxDiskAgeMs: 0 });
  await restartAlone(0);
  await expect(read()).rejects.toMatchObject(refusal('has not caught up'));
});

test('ends its watches and blocking queries when the data passes the limit', async () => {
  const { clock, read, restartAlone } = await runningCluster();
  const { registry, keys } = await restartAlone(24 * hourMs - 12_000);
  const watch = registry.watch({ services: ['web'] }, stale)[Symbol.asyncIterator]();
  expect((await clock.during(watch.next(), 'the first event')).value).toMatchObject({ type: 'progress' });
  const query = { key: 'missing', isPrefix: false };
  const { index } = await clock.during(keys.read(query, stale), 'a read');
  const waiting = [
    watch.next(),
    registry.list({}, { ...stale, longPoll: { after: (await read()).revision, waitMs: hourMs } }),
    keys.read(query, { ...stale, longPoll: { after: index, waitMs: hourMs } }),
  ];
  const results = await clock.during(Promise.allSettled(waiting), 'the waiting calls');
  expect(results).toMatchObject(waiting.map(() => ({ reason: { code: 'service_unavailable' } })));
  await expect(read()).rejects.toMatchObject(refusal('--max-disk-age'));
});

test('refuses if it was removed', async () => {
  const { cluster, clock, stop, pass, read, restartAlone } = await runningCluster();
  const removed = cluster.leading === 'c' ? 'b' : 'c';
  await stop(removed);
  await clock.during(cluster.member('a').removeMember(removed), 'the removal');
  await pass(2_000);
  await cluster.start(removed);
  await pass(6_000);
  await expect(read(removed)).rejects.toMatchObject(refusal('was removed from the cluster'));
  await restartAlone(0);
  expect((await read()).value).toHaveLength(1);
});

test('refuses once it knows that a new cluster has replaced its own', async () => {
  const { cluster, stop, pass, read, restartAlone } = await runningCluster();
  await restartAlone(0);
  await read();
  await stop();
  const old = cluster.disks.get('a')?.copy() ?? new Map();
  for (const disk of cluster.disks.values()) disk.empty();
  await cluster.start();
  await pass(2_000);
  await stop('a');
  cluster.disks.get('a')?.replaceBy(old);
  await cluster.start('a');
  await pass(6_000);
  await expect(read()).rejects.toMatchObject(refusal('another cluster'));
  await stop('b', 'c');
  await pass(6_000);
  await expect(read()).rejects.toMatchObject(refusal('another cluster'));
});

test('refuses beside a cluster of one member that was restored from its backup', async () => {
  const { cluster, clock, stop, pass, read } = await runningCluster();
  const directory = mkdtempSync(join(tmpdir(), 'manifest-stored-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const [file, data] = [join(directory, 'backup'), join(directory, 'data')];
  await clock.during(writeFile(file, await clock.during(cluster.member('a').backUp(), 'the backup')), 'saving', hourMs);
  await stop();
  await restoreBackup(file, data, clock.wallMs());
  const names = readdirSync(join(data, 'snapshots')).map((name) => `snapshots/${name}`);
  cluster.disks.get('b')?.replaceBy(new Map(names.map((name) => [name, readFileSync(join(data, name))])));
  await cluster.startWith(['b'], 'b');
  await pass(2_000);
  await cluster.start('a');
  await pass(6_000);
  await expect(read()).rejects.toMatchObject(refusal('began a new cluster with a backup'));
});

test.each([
  ['has not applied its committed log', { term: 1, appliedIndex: 4 }, false],
  ['has a backup to which no leader has written', { term: 0, appliedIndex: 5 }, false],
  ['has applied its committed log', { term: 1, appliedIndex: 5 }, true],
])('decides about a member that %s', (_, { term, appliedIndex }, isUsable) => {
  const clock = new HandClock();
  const context = testContext({
    settings: { maxDiskAgeMs: hourMs },
    facilities: { clock },
    raft: { status: () => ({ commitIndex: 5 }) as RaftStatus },
    state: { appliedIndex, position: { term, wallMs: clock.wallMs() } } as ProjectedState,
  });
  const stored = new StoredState(context, { isServing: true, findings: [] });
  clock.pause(5_000);
  stored.tick();
  expect(stored.isUsable).toBe(isUsable);
});

test('refuses if its data is damaged', async () => {
  const { cluster, stop, read, restartAlone } = await runningCluster({ rejoins: true });
  await stop();
  const files = cluster.disks.get('a')?.copy() ?? new Map<string, Buffer>();
  for (const [path, bytes] of files)
    if (path.startsWith('log/') && bytes.includes('billing')) bytes.write('damaged', bytes.indexOf('billing'));
  cluster.disks.get('a')?.replaceBy(files);
  await restartAlone(0);
  await expect(read()).rejects.toMatchObject(refusal('damaged'));
});

test('answers DNS, except for the name of a leader', async () => {
  const { clock, restartAlone } = await runningCluster();
  const dns = await serveDns(await restartAlone(hourMs));
  onTestFinished(() => dns.close());
  const find = (name: string) => clock.during(dns.find(`${name}.service.consul`), 'a query', hourMs);
  expect(await find('billing')).toHaveLength(1);
  expect(await find('leader.web')).toHaveLength(1);
  expect(await find('leader.billing')).toBe('SERVFAIL');
});

test('answers xDS, postpones the name of a leader, and does not move a client back', async () => {
  const { cluster, clock, restartAlone } = await runningCluster();
  const xds = await serveXds(await restartAlone(10_000));
  onTestFinished(() => xds.close());
  const during = <T>(work: Promise<T>) => clock.during(work, 'a response', hourMs);
  const stream = xds.open().ask('assignment', ['leader.billing', 'web']);
  const { version, resources } = await during(stream.next());
  expect(Object.keys(resources)).toEqual(['web']);
  const newer = xds.open().ask('assignment', ['web'], { version_info: String(Number(version) + 100) });
  expect(await during(newer.end())).toMatchObject({ code: status.UNAVAILABLE, responses: 0 });
  await cluster.start('b');
  expect(Object.keys((await during(stream.next())).resources)).toEqual(['leader.billing']);
});

test('lets a new Envoy start without a leader of its service, and takes no leader from an Envoy that returns', async () => {
  const { cluster, clock, restartAlone } = await runningCluster();
  const xds = await serveXds(await restartAlone(10_000));
  onTestFinished(() => xds.close());
  const during = <T>(work: Promise<T>) => clock.during(work, 'a response', hourMs);
  const names = ['leader.billing', 'web'];
  const starting = xds.open(envoyNode).ask('assignment', names);
  const { version, resources } = await during(starting.next());
  expect(resources['leader.billing']).toEqual([]);
  const returning = xds.open(envoyNode).ask('assignment', names, { version_info: version });
  expect(Object.keys((await during(returning.next())).resources)).toEqual(['web']);
  await cluster.start('b');
  expect((await during(starting.next())).resources['leader.billing']).toHaveLength(1);
});
