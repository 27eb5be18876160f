import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Level } from 'level';
import { pino } from 'pino';
import { expect, onTestFinished, test, vi } from 'vitest';
import { EventArchive } from '../../../src/projections/history/archive/event-archive.ts';
import { patienceMs } from '../../harness/wait-for.ts';
import { ids, MemoryCluster } from '../../member/memory-cluster.ts';

test.each([
  ['without any history', 12],
  ['of an old level, with its history', 11],
])(
  'a member that starts from a snapshot %s gives the same verdict',
  { timeout: 2 * patienceMs },
  async (_title, featureLevel) => {
    const folder = mkdtempSync(join(tmpdir(), 'rosters-'));
    const database = new Level<string, Buffer>(folder, { valueEncoding: 'buffer' });
    await database.open();
    const cluster = new MemoryCluster({ snapshotEveryEntries: 5, keepEntries: 1_000 });
    for (const id of ids) cluster.settingsOf.set(id, { featureLevel });
    const start = (...which: string[]) => {
      if (featureLevel < 12) cluster.archives.set('c', new EventArchive(() => database, pino({ level: 'silent' })));
      return cluster.start(...which);
    };
    onTestFinished(async () => {
      await cluster.stop();
      await database.close();
      rmSync(folder, { recursive: true });
    });
    await start(...ids);
    await vi.waitFor(() => expect(cluster.member('a').featureLevel).toBe(featureLevel), patienceMs);
    const { registry } = cluster.member('a');
    const register = (name: string, metadata = {}) =>
      registry.register({ name, id: 'x', version: '1.0.0', interfaces: { CLI: 'x' }, metadata, permanent: true });
    await register('crashed');
    await register('stopped', { min_up: 1 });
    await registry.deregister({ name: 'crashed', id: 'x', reason: 'exit code 7' });
    await registry.deregister({ name: 'stopped', id: 'x' });
    const { appliedIndex } = cluster.member('a').status();
    await vi.waitFor(async () => {
      await register('filler');
      expect(cluster.member('c').status().snapshotIndex).toBeGreaterThan(appliedIndex);
    }, patienceMs);
    await cluster.stop('c');
    await start('c');
    const verdictsAt = async (id: string) =>
      (await cluster.member(id).registry.overview()).value.problems.map(({ verdict }) => verdict);
    const [restarted, running] = await vi.waitFor(() => Promise.all(['c', 'b'].map(verdictsAt)), patienceMs);
    expect(restarted).toMatchObject([
      { state: 'down', failure: { reason: 'exit code 7' } },
      { state: 'down', min_up: 1 },
    ]);
    expect(restarted).toEqual(running);
  },
);
