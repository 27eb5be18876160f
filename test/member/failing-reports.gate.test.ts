/** Code that only follows the replicated state fails here on purpose, and the cluster must keep its promises. */

import { buffer } from 'node:stream/consumers';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { restoreInto } from '../../src/member/backup/backup-files.ts';
import type { MemberSettings } from '../../src/member/context/settings.ts';
import { ClientShares } from '../../src/member/service/client-shares.ts';
import { Watch } from '../../src/member/service/watch.ts';
import { AdviceLog } from '../../src/member/status/advice-log.ts';
import { ChangeLog } from '../../src/member/status/change-log.ts';
import { ReplacementDetector } from '../../src/member/status/replacement-detector.ts';
import { CallReportStore } from '../../src/projections/history/call-report-store.ts';
import { History } from '../../src/projections/history/history.ts';
import { RosterTable } from '../../src/projections/roster/roster-table.ts';
import { Rosters } from '../../src/projections/roster/rosters.ts';
import { Journal } from '../../src/state/registry/journal/journal.ts';
import { Tombstones } from '../../src/state/registry/memories.ts';
import { tolerateGuardedErrors } from '../harness/invariants.ts';
import { silentMetrics } from '../harness/silent-metrics.ts';
import { HandClock } from './hand-clock.ts';
import { ids, MemoryCluster, type MemoryDisk } from './memory-cluster.ts';

const settings: Partial<MemberSettings> = { snapshotEveryEntries: 5, keepEntries: 2 };
let clock: HandClock;
let cluster: MemoryCluster;
let restoreGuards: () => void;

const run = <T>(work: Promise<T> | T): Promise<T> => clock.during(Promise.resolve(work), 'a step of the test');

beforeEach(() => {
  restoreGuards = tolerateGuardedErrors();
  clock = new HandClock();
  cluster = new MemoryCluster(settings, clock);
});

afterEach(async () => {
  await run(cluster.stop());
  vi.restoreAllMocks();
  restoreGuards();
});

const breakDown = (owner: object, method: string) =>
  vi.spyOn(owner as Record<string, () => void>, method).mockImplementation(() => {
    throw new Error(`${method} is broken`);
  });

async function start(...which: string[]): Promise<void> {
  await run(cluster.start(...which));
  await clock.until(() => [...cluster.members.values()].every((each) => each.featureLevel >= 12), 'the feature level');
  await clock.until(() => cluster.leading !== undefined, 'a leader');
}

const register = (name: string, more: object = { permanent: true }, at = 'a') =>
  run(cluster.member(at).registry.register({ name, id: 'x', version: '1.0.0', interfaces: { CLI: 'x' }, ...more }));

const expiring = { ttl: { heartbeat_interval: 1, unhealthy_after: 2, remove_after: 3 } };

async function namesAt(id: string): Promise<string[]> {
  const { value } = await run(cluster.member(id).registry.catalog());
  return value.services.map(({ name }) => name);
}

async function takeSnapshots(at = 'a'): Promise<void> {
  const { appliedIndex } = cluster.member(at).status();
  while ([...cluster.members.values()].some((each) => each.status().snapshotIndex <= appliedIndex + 5)) {
    await register('kept', undefined, at);
    await clock.pass(500);
  }
}

test.each<[string, string, object]>([
  ['roster', 'changed', RosterTable.prototype],
  ['roster', 'storing', RosterTable.prototype],
  ['journal', 'add', Journal.prototype],
  ['history', 'append', History.prototype],
  ['listeners', 'applied', ReplacementDetector.prototype],
  ['listeners', 'ended', ClientShares.prototype],
  ['status', 'tick', AdviceLog.prototype],
  ['status', 'applied', ChangeLog.prototype],
  ['status', 'flush', ChangeLog.prototype],
  ['status', 'takeGossip', CallReportStore.prototype],
  ['metrics', 'writeCompleted', silentMetrics],
])(
  'while the part %s fails in every call of %s, a cluster registers, expires, restarts and restores',
  async (part, method, owner) => {
    breakDown(owner, method);
    await start();
    await register('kept');
    await register('silent', expiring);
    expect(await namesAt('b')).toEqual(['kept', 'silent']);
    await clock.pass(6_000);
    await takeSnapshots();
    for (const id of ids) expect(await namesAt(id)).toEqual(['kept']);
    await clock.pass(1_100);
    expect([...cluster.reportErrors.keys()]).toEqual([part]);
    expect(cluster.logged.some((line) => line.includes(`${method} is broken`))).toBe(true);

    await run(cluster.stop());
    await start();
    for (const id of ids) expect(await namesAt(id)).toEqual(['kept']);

    const backup = await run(cluster.member('a').backUp().then(buffer));
    await run(cluster.stop());
    cluster = new MemoryCluster(settings, clock);
    const file = { path: 'backup', read: async (at: number, size: number) => backup.subarray(at, at + size) };
    await run(restoreInto(cluster.disks.get('b') as MemoryDisk, file, clock.wallMs()));
    await start();
    await register('later');
    for (const id of ids) expect(await namesAt(id)).toEqual(['kept', 'later']);
  },
);

test('a watch learns of an instance whose event the history has lost', async () => {
  await start();
  const watch = cluster
    .member('a')
    .registry.watch({ services: ['web'] })
    [Symbol.asyncIterator]();
  await run(watch.next());
  const append = breakDown(History.prototype, 'append');
  await register('web');
  append.mockRestore();
  let seen = '';
  while (!seen.includes('"web"')) seen = JSON.stringify(await run(watch.next()));
  await run(watch.return?.());
});

test('a watch that could not be offered an event ends, so that its client reconnects', async () => {
  await start();
  const watch = cluster
    .member('a')
    .registry.watch({ services: ['web'] })
    [Symbol.asyncIterator]();
  const readAll = async () => {
    while (!(await watch.next()).done);
  };
  const ended = expect(readAll()).rejects.toMatchObject({ code: 'service_unavailable' });
  await clock.pass(1_000);
  breakDown(Watch.prototype, 'offer');
  await register('web');
  await run(ended);
  expect(await namesAt('a')).toEqual(['web']);
});

async function problemsOfEach(): Promise<unknown[]> {
  const overviews = await run(Promise.all(ids.map((id) => cluster.member(id).registry.overview())));
  return overviews.map(({ value }) => value.problems.map(({ service, kind }) => `${service} ${kind}`));
}

test.each(['follower', 'leader'])(
  'a %s whose roster has begun again returns to the verdict of the others',
  async (role) => {
    await start();
    const follower = ids.find((id) => id !== cluster.leading) ?? '';
    const other = ids.find((id) => id !== follower) ?? '';
    await register('web');
    await run(cluster.stop(follower));
    await run(cluster.member(other).registry.deregister({ name: 'web', id: 'x', reason: 'exit code 7' }));
    await clock.pass(1_000);
    const changed = breakDown(RosterTable.prototype, 'changed');
    await start(follower);
    await namesAt(follower);
    changed.mockRestore();
    if (role === 'leader') await run(cluster.member(follower).transferLeader(follower));
    await register('kept', expiring, other);
    await run(cluster.member(other).registry.deregister({ name: 'kept', id: 'x' }));
    expect(await problemsOfEach()).toContainEqual([]);
    await clock.pass(10_000);
    expect(await problemsOfEach()).toEqual(Array(3).fill(['web expired']));
  },
);

test.each(ids)('the rosters of the majority win against %s, which remembers more departures', async (odd) => {
  await start();
  const other = ids.find((id) => id !== odd) ?? '';
  await register('web');
  await run(cluster.member(other).registry.deregister({ name: 'web', id: 'x', reason: 'exit code 7' }));
  await run(cluster.stop(odd));
  await run(cluster.member(other).registry.expect({ name: 'web', count: 0 }));
  await clock.pass(1_000);
  const missed = vi.spyOn(Rosters.prototype, 'expect').mockReturnValue();
  await start(odd);
  await namesAt(odd);
  missed.mockRestore();
  expect(await problemsOfEach()).toContainEqual(['web expired']);
  await clock.pass(10_000);
  expect(await problemsOfEach()).toEqual([[], [], []]);
});

test('members with equal rosters write none into the log, even while one of them restarts', async () => {
  const aligning = vi.spyOn(Rosters.prototype, 'aligning');
  await start();
  await register('web', { ...expiring, ttl: { ...expiring.ttl, remove_after: 600 } });
  await clock.pass(4_000);
  await run(cluster.member('a').registry.expect({ name: 'web', count: 0 }));
  await takeSnapshots();
  await run(cluster.stop('c'));
  await start('c');
  await clock.pass(10_000);
  expect(aligning).not.toHaveBeenCalled();
});

test('a member discards a snapshot that it could not read, reports that, and starts again from its log', async () => {
  await start();
  await takeSnapshots();
  const invalid = { name: 'web', id: 'a', leaseId: -1, cause: 'expired', atWallMs: 0, atLeaseMs: 0 } as const;
  const tombstones = vi.spyOn(Tombstones.prototype, 'all').mockReturnValue([invalid]);
  const warns = async () =>
    JSON.stringify(await run(cluster.member('a').cluster.status())).includes('snapshots-discarded');
  for (let n = 0; n < 20; n++) await register('later');
  await clock.pass(15_000);
  expect(await warns()).toBe(true);

  await run(cluster.stop());
  await start();
  for (const id of ids) expect(await namesAt(id)).toEqual(['kept', 'later']);
  tombstones.mockRestore();
  await takeSnapshots();
  await clock.pass(2_000);
  expect(await warns()).toBe(false);
});
