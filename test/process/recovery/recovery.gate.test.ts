import { readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, expect, test } from 'vitest';
import { restoreBackup } from '../../../src/member/backup/backup-files.ts';
import { DataCopy, flipByte } from '../../chaos/faults/data-copy.ts';
import { type Cluster, startCluster } from '../../harness/cluster.ts';
import { call } from '../../harness/rest.ts';
import { isLongRun } from '../../long-run.ts';
import { SimulatedRandom } from '../../simulation/random.ts';
import { frequentSnapshots, idsListed, logOf, registerMany } from './many-instances.ts';

let cluster: Cluster | undefined;

afterEach(() => cluster?.stop());

// In the gate, `every-byte.gate.test.ts` and `healing.gate.test.ts` check the same promise.
test.runIf(isLongRun)(
  'a member with a flipped byte or without some bytes refuses with a clear message and the others go on',
  async () => {
    cluster = await startCluster();
    const acknowledged = await registerMany(cluster, 'solid', 300, 300);
    const victim = ((await cluster.leader()) + 1) % 3;
    const directory = cluster.members[victim]?.dataDirectory ?? '';
    await cluster.kill(victim);
    for (const damage of [() => flipByte(directory, new SimulatedRandom('flip')), () => cutMiddle(directory)]) {
      const intact = DataCopy.of(directory);
      damage();
      const before = logOf(cluster, victim).length;
      cluster.startMember(victim);
      expect(await cluster.exited(victim)).not.toBe(0);
      const said = logOf(cluster, victim).slice(before);
      expect(said).toMatch(/damaged/i);
      expect(said).toContain(directory);
      intact.restore();
    }
    for (const url of cluster.urls.filter((_, i) => i !== victim)) {
      const listed = await idsListed(url, 'solid');
      expect(acknowledged.filter((id) => !listed.has(id))).toEqual([]);
    }
  },
);

test('a member reports files that were deleted while it runs, and continues until a snapshot replaces them', async () => {
  const running = await startCluster({ env: frequentSnapshots });
  cluster = running;
  const directory = running.members[0]?.dataDirectory ?? '';
  const advice = async () => String((await call(running.url(0), 'GET', '/v1/health')).body.reason);
  const snapshots = () => readdirSync(join(directory, 'snapshots')).filter((name) => name.endsWith('.snapshot'));
  await registerMany(running, 'first', 220);
  await expect.poll(snapshots).toHaveLength(1);
  const snapshot = `snapshots/${snapshots()[0]}`;
  for (const path of [snapshot, 'log/00000001.log']) rmSync(join(directory, path));
  const deleted = 'Files were deleted or changed in the data directory of node-1: log/00000001.log';
  await expect.poll(advice).toContain(`${deleted} and ${snapshot}. Do not restart node-1`);
  const adviceOfOther = async () => (await call(running.url(1), 'GET', '/v1/cluster')).body.advice;
  await expect.poll(adviceOfOther).toContain(deleted);

  await registerMany(running, 'second', 300);
  await expect.poll(advice).toContain(`${deleted}. Do not restart node-1`);

  // Without a backup, the snapshot is what is left.
  await running.kill(0);
  running.startMember(0);
  await running.exited(0);
  expect(logOf(running, 0)).toContain('or a file from a folder "snapshots"');
  const rescued = await restoreBackup(
    join(directory, 'snapshots', `${snapshots()[0]}`),
    `${directory}.new`,
    Date.now(),
  );
  expect(rescued.header.instances).toBeGreaterThan(220);
});

/** Bytes are missing in the middle of the log, and what followed them has moved up. */
function cutMiddle(directory: string): void {
  const file = join(directory, 'log', '00000001.log');
  const bytes = readFileSync(file);
  writeFileSync(file, Buffer.concat([bytes.subarray(0, 10_000), bytes.subarray(10_050)]));
}
