import { existsSync, mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { expect, onTestFinished, test } from 'vitest';
import { encodeSnapshotFile } from '../../../src/consensus/storage/snapshot-file.ts';
import { readBackup, restoreBackup, saveBackup } from '../../../src/member/backup/backup-files.ts';
import { latestLevel } from '../../../src/shared/replicated/feature-levels.ts';
import { MemoryCluster } from '../memory-cluster.ts';

test.each([
  ['a later release', 1, 'Restore it with the release that the cluster ran'],
  ['this release with right checksums and a damaged line', 0, /cannot be restored. The snapshot .* Use another backup/],
])('a backup of %s is not restored, and is saved only if this release cannot read it', async (_, ahead, error) => {
  const directory = mkdtempSync(join(tmpdir(), 'manifest-backup-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const [file, data] = [join(directory, 'backup.snapshot'), join(directory, 'data')];
  const cluster = new MemoryCluster();
  onTestFinished(() => cluster.stop());
  await cluster.start();
  const { header, meta } = await saveBackup(file, await cluster.member('a').backUp());

  const later = { ...header, format: latestLevel + ahead, instances: 1 };
  const chunk = Buffer.from(`${JSON.stringify(later)}\na line of a later release\n`);
  const origin = { clusterId: 'manifest', clusterIdentity: null };
  const parts = () => Readable.from(encodeSnapshotFile(meta, [chunk], origin));
  if (ahead > 0) await saveBackup(file, parts());
  else {
    await expect(saveBackup(file, parts())).rejects.toThrow('was not saved');
    await writeFile(file, parts());
  }
  expect((await readBackup(file)).header).toEqual(later);

  await expect(restoreBackup(file, data, Date.now())).rejects.toThrow(error);
  expect(existsSync(data) ? readdirSync(data) : []).toEqual([]);
});
