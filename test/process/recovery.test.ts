import { execFileSync } from 'node:child_process';
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, expect, test } from 'vitest';
import { restoreBackup } from '../../src/member/backup/backup-files.ts';
import { DataCopy, flipByte } from '../chaos/faults/data-copy.ts';
import { type Cluster, startCluster } from '../harness/cluster.ts';
import { call, registration } from '../harness/rest.ts';
import { waitFor } from '../harness/wait-for.ts';
import { SimulatedRandom } from '../simulation/random.ts';

let cluster: Cluster | undefined;
const mounts: string[] = [];

afterEach(async () => {
  await cluster?.stop();
  for (const directory of mounts.splice(0)) {
    execFileSync('umount', [directory]);
    rmSync(directory, { recursive: true, force: true });
  }
});

const frequentSnapshots = { MANIFEST_SNAPSHOT_EVERY_ENTRIES: '200', MANIFEST_KEEP_ENTRIES: '20' };

/** No heartbeat follows a registration here. */
const ttl = { unhealthy_after: 3_600, remove_after: 7_200 };

/** Registers `count` instances through any running member and returns the ids that were acknowledged. */
async function registerMany(target: Cluster, name: string, count: number, padBytes = 0): Promise<string[]> {
  const acknowledged: string[] = [];
  const urls = target.urls.filter((_, i) => target.isRunning(i));
  let next = 0;
  const worker = async () => {
    while (next < count) {
      const i = next++;
      const id = `${name}-${i}`;
      const url = urls[i % urls.length] ?? '';
      const metadata = { padding: 'x'.repeat(padBytes) };
      const answer = await call(url, 'POST', '/v1/services', registration(name, id, { metadata, ttl })).catch(
        () => null,
      );
      if (answer?.status === 201) acknowledged.push(id);
    }
  };
  await Promise.all(Array.from({ length: 16 }, worker));
  return acknowledged;
}

async function idsListed(url: string, name: string): Promise<Set<string>> {
  const { status, body } = await call(url, 'GET', `/v1/services/${name}/instances`);
  if (status !== 200) throw new Error(`${url} answered ${status}`);
  return new Set(body.map((record: { id: string }) => record.id));
}

function logOf(target: Cluster, i: number): string {
  return readFileSync(target.members[i]?.logFile ?? '', 'utf8');
}

test('a follower that was down while the log was compacted comes back by snapshot', async () => {
  cluster = await startCluster({ env: frequentSnapshots });
  const follower = ((await cluster.leader()) + 1) % 3;
  await cluster.kill(follower);
  const acknowledged = await registerMany(cluster, 'many', 500, 600);
  expect(acknowledged.length).toBeGreaterThan(300);

  cluster.startMember(follower);
  const url = cluster.url(follower);
  const listed = await waitFor(() => idsListed(url, 'many'), { timeoutMs: 90_000, what: 'the follower to catch up' });
  expect(acknowledged.filter((id) => !listed.has(id))).toEqual([]);
  expect(logOf(cluster, follower)).toContain('restored a snapshot received from the leader');
  await cluster.sameState();

  // And what it received lasts: it starts from it by itself.
  await cluster.kill(follower);
  cluster.startMember(follower);
  await cluster.ready();
  await cluster.sameState();
});

test('a member with a flipped byte or without some bytes refuses with a clear message and the others go on', async () => {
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
});

test('a member reports files that were deleted while it runs, and continues until a snapshot replaces them', async () => {
  const running = await startCluster({ env: frequentSnapshots });
  cluster = running;
  const directory = running.members[0]?.dataDirectory ?? '';
  const advice = async () => String((await call(running.url(0), 'GET', '/v1/health')).body.reason);
  const snapshots = () => readdirSync(join(directory, 'snapshots')).filter((name) => name.endsWith('.snapshot'));
  const patiently = { timeout: 60_000 };
  await registerMany(running, 'first', 220);
  await expect.poll(snapshots, patiently).toHaveLength(1);
  const snapshot = `snapshots/${snapshots()[0]}`;
  for (const path of [snapshot, 'log/00000001.log']) rmSync(join(directory, path));
  const deleted = 'Files were deleted or changed in the data directory of node-1: log/00000001.log';
  await expect.poll(advice, patiently).toContain(`${deleted} and ${snapshot}. Do not restart node-1`);
  const adviceOfOther = async () => (await call(running.url(1), 'GET', '/v1/cluster')).body.advice;
  await expect.poll(adviceOfOther, patiently).toContain(deleted);

  await registerMany(running, 'second', 300);
  await expect.poll(advice, patiently).toContain(`${deleted}. Do not restart node-1`);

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

test('a member whose disk fills up ends with a clear message and no acknowledged write is lost', async (context) => {
  const small = mkdtempSync(join(tmpdir(), 'manifest-small-disk-'));
  try {
    execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=24m', 'manifest-test', small], { stdio: 'pipe' });
    mounts.push(small);
  } catch (error) {
    rmSync(small, { recursive: true });
    context.skip(`a small file system cannot be mounted here: ${String(error)}`);
  }
  cluster = await startCluster({ manual: true });
  cluster.startMember(0, { MANIFEST_DATA_DIR: join(small, 'data') });
  cluster.startMember(1);
  cluster.startMember(2);
  await cluster.ready();

  const acknowledged: string[] = [];
  for (let round = 0; cluster.isRunning(0) && round < 40; round++) {
    acknowledged.push(...(await registerMany(cluster, `filler-${round}`, 100, 8_000)));
  }
  expect(cluster.isRunning(0)).toBe(false);
  const code = await cluster.exited(0);
  expect(code).not.toBe(0);
  expect(logOf(cluster, 0)).toMatch(/disk .*full/i);

  await cluster.leader();
  expect(acknowledged.length).toBeGreaterThan(300);
  for (const url of [cluster.url(1), cluster.url(2)]) {
    const { body } = await call(url, 'GET', '/v1/services?limit=1');
    expect(body).toHaveLength(1);
    const rounds = new Set(acknowledged.map((id) => id.slice(0, id.lastIndexOf('-'))));
    for (const name of rounds) {
      const listed = await idsListed(url, name);
      expect(acknowledged.filter((id) => id.startsWith(`${name}-`) && !listed.has(id))).toEqual([]);
    }
  }
});

/** Bytes are missing in the middle of the log, and what followed them has moved up. */
function cutMiddle(directory: string): void {
  const file = join(directory, 'log', '00000001.log');
  const bytes = readFileSync(file);
  writeFileSync(file, Buffer.concat([bytes.subarray(0, 10_000), bytes.subarray(10_050)]));
}
