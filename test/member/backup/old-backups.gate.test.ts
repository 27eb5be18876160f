import { execFileSync } from 'node:child_process';
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { restoreInto } from '../../../src/member/backup/backup-files.ts';
import { latestLevel } from '../../../src/shared/replicated/feature-levels.ts';
import { releasedData } from '../../harness/released-data.ts';
import { HandClock } from '../hand-clock.ts';
import { ids, MemoryCluster, type MemoryDisk } from '../memory-cluster.ts';

const keysOf = (records: readonly { name: string; id: string }[]) => records.map(({ name, id }) => `${name}/${id}`);

test.each(readdirSync(releasedData))(
  'three members restore the backup in %s, and raise it before their first write',
  async (archive) => {
    const read = (name: string) =>
      execFileSync('tar', ['-xzOf', join(releasedData, archive), name], { maxBuffer: 2 ** 26 });
    const backup = read('backup.snapshot');
    const clock = new HandClock();
    const cluster = new MemoryCluster({}, clock);
    const done = <T>(work: Promise<T>) => clock.during(work, 'the step');
    const file = { path: 'backup', read: async (at: number, size: number) => backup.subarray(at, at + size) };
    await done(restoreInto(cluster.disks.get('b') as MemoryDisk, file, clock.wallMs()));
    await done(cluster.start());
    onTestFinished(() => done(cluster.stop()));

    // A drain needs a higher level than the oldest backup has.
    const { registry } = cluster.member('c');
    await done(registry.register({ name: 'web', id: 'new', version: '1.0.0', interfaces: { CLI: 'x' } }));
    await done(registry.setMaintenance({ name: 'web', id: 'new', draining: true }));
    const expected = keysOf(JSON.parse(read('expected.json').toString()));
    for (const id of ids) {
      const { value } = await done(cluster.member(id).registry.list({ limit: 1_000, offset: 0 }));
      expect(keysOf(value.instances)).toEqual(expect.arrayContaining([...expected, 'web/new']));
      expect(cluster.member(id).featureLevel).toBe(latestLevel);
    }
  },
);
