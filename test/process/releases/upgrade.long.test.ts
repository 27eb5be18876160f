import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, onTestFinished, test } from 'vitest';
import { ManifestClient } from '../../../src/client/index.ts';
import { adminTokenOf } from '../../../src/server/api/access/secrets.ts';
import { version } from '../../../src/shared/base/runtime/version.ts';
import { latestLevel } from '../../../src/shared/replicated/feature-levels.ts';
import { Cluster, clusterSecret } from '../../harness/cluster.ts';
import { runPython } from '../../harness/python.ts';
import { call, registration } from '../../harness/rest.ts';
import { waitFor } from '../../harness/wait-for.ts';
import { buildNextRelease, nextVersion } from './next-release.ts';

/** Registers ten instances again and again. Each acknowledged version must still be there a round later. */
async function load(client: ManifestClient, signal: AbortSignal): Promise<void> {
  for (let i = 0; !signal.aborted; i++) {
    const id = `id-${i % 10}`;
    if (i >= 10)
      expect(await client.list({ name: 'web' })).toContainEqual(
        expect.objectContaining({ id, version: `1.0.${i - 10}` }),
      );
    await client.register(registration('web', id, { version: `1.0.${i}` }));
    // Limits the CPU time of this test.
    await sleep(40);
  }
}

const until = (what: string, look: () => Promise<boolean>) =>
  waitFor(async () => (await look()) || undefined, { timeoutMs: 60_000, everyMs: 200, what });

test('a cluster under load is upgraded member by member, and can go back until the feature level rises', async () => {
  // Members that return need a snapshot, which can come from the other release.
  const env = { MANIFEST_SNAPSHOT_EVERY_ENTRIES: '20', MANIFEST_KEEP_ENTRIES: '1' };
  const cluster = await Cluster.start({ hasDefaultTimers: true, env });
  onTestFinished(() => cluster.stop());
  const next = await buildNextRelease(join(cluster.directory, 'next'));
  const client = new ManifestClient(cluster.urls);
  onTestFinished(() => client.close());
  const loading = new AbortController();
  onTestFinished(() => loading.abort());
  const loaded = load(client, loading.signal);
  // Reported at the end.
  loaded.catch(() => {});

  /** The restart follows docs/upgrade.md. Without `program`, the current release starts. */
  const restart = async (i: number, program?: string) => {
    expect(await cluster.kill(i, 'SIGTERM')).toBe(0);
    cluster.startMember(i, {}, program);
    await until(`member ${i} to take part`, async () => {
      const { leader, failures_tolerated } = await cluster.status(i);
      return leader !== null && failures_tolerated === 1;
    });
  };
  const lead = async (i: number) => {
    const headers = { authorization: `Bearer ${adminTokenOf(clusterSecret)}` };
    const path = `/v1/cluster/leader/node-${i + 1}`;
    await until(
      `member ${i} to lead`,
      async () => (await call(cluster.url(i), 'PUT', path, undefined, { headers })).status === 204,
    );
  };
  const takeSnapshot = async (i: number) => {
    const { applied_index } = (await cluster.status(i)).state;
    await until(`a snapshot of member ${i}`, async () => {
      return ((await cluster.status(i)).members[i]?.figures?.snapshot_index ?? 0) > applied_index;
    });
  };
  const notes = async (i: number) => (await call(cluster.url(i), 'GET', '/v1/cluster')).body.notes;

  await restart(0, next);
  await restart(1, next);
  await lead(1);
  await takeSnapshot(1);
  const mixed = await cluster.status(1);
  expect(mixed.members.map((member) => member.version)).toEqual([nextVersion, nextVersion, version]);
  expect(mixed.feature_level).toBe(latestLevel);

  // Back, with the log and the snapshot that the next release wrote. Then forward.
  await restart(1);
  await restart(2, next);
  expect((await cluster.status(2)).feature_level).toBe(latestLevel);
  await restart(1, next);
  await until('the new command', async () => (await notes(0)).includes('command'));
  expect((await cluster.status(0)).feature_level).toBe(latestLevel + 1);
  await lead(((await cluster.leader()) + 1) % 3);
  await until('the new field', async () => (await notes(0)).includes('field'));
  await takeSnapshot(0);

  // Now the old release stops, and leaves the data to the next one.
  await cluster.kill(0, 'SIGTERM');
  cluster.startMember(0);
  expect(await cluster.exited(0)).toBe(1);
  const log = () => readFileSync(join(cluster.directory, 'node-1.log'), 'utf8');
  await until('the advice', async () => /has feature level \d+.*Install the release/.test(log()));
  cluster.startMember(0, {}, next);
  await cluster.ready();

  loading.abort();
  await loaded;
  await cluster.sameState();
  expect(await notes(0)).toEqual(expect.arrayContaining(['command', 'field']));
  const python = `from chora_manifest_client import ManifestClient
client = ManifestClient('${cluster.url(0)}')
client.register(name='python', version='2.0.0', interfaces={'CLI': 'python'})
print(client.get_service('python')['version'])`;
  expect(await runPython(['-c', python], { PYTHONPATH: 'clients/python/src' })).toBe('2.0.0\n');
});
