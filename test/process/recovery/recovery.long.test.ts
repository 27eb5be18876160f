import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, expect, test } from 'vitest';
import { type Cluster, startCluster } from '../../harness/cluster.ts';
import { call } from '../../harness/rest.ts';
import { waitFor } from '../../harness/wait-for.ts';
import { frequentSnapshots, idsListed, logOf, registerMany } from './many-instances.ts';

let cluster: Cluster | undefined;
const mounts: string[] = [];

afterEach(async () => {
  await cluster?.stop();
  for (const directory of mounts.splice(0)) {
    execFileSync('umount', [directory]);
    rmSync(directory, { recursive: true, force: true });
  }
});

test('a follower that was down while the log was compacted comes back by snapshot', async () => {
  cluster = await startCluster({ hasDefaultTimers: true, env: frequentSnapshots });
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

test('a member whose disk fills up ends with a clear message and no acknowledged write is lost', async (context) => {
  const small = mkdtempSync(join(tmpdir(), 'manifest-small-disk-'));
  try {
    execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=24m', 'manifest-test', small], { stdio: 'pipe' });
    mounts.push(small);
  } catch (error) {
    rmSync(small, { recursive: true });
    context.skip(`a small file system cannot be mounted here: ${String(error)}`);
  }
  cluster = await startCluster({ hasDefaultTimers: true, manual: true });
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
