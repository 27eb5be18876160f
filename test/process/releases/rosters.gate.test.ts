import { expect, onTestFinished, test } from 'vitest';
import { bundle } from '../../../scripts/bundle.ts';
import { ManifestClient } from '../../../src/client/index.ts';
import { latestLevel } from '../../../src/shared/replicated/feature-levels.ts';
import { timeLimit } from '../../background/time-limit.ts';
import { Cluster } from '../../harness/cluster.ts';
import { buildRelease, latestRelease } from '../../harness/released-programs.ts';
import { call, registration } from '../../harness/rest.ts';
import { processPatienceMs } from '../../harness/wait-for.ts';

const ttl = { heartbeat_interval: 600, unhealthy_after: 1_800, remove_after: 3_600 };
const patiently = { timeout: processPatienceMs, interval: 250 };

/** No catalog shows these facts, so a member has them only from its rosters. */
const remembered = {
  crashed: { state: 'down', min_up: 1, failure: { instance: 'a', reason: 'exit code 7' } },
  looping: { state: 'flapping', serving: 1 },
  expected: { serving: 1, served_before: 3, vacancies: [{ kind: 'awaited', count: 2 }] },
};

async function stageRemembered(client: ManifestClient): Promise<void> {
  const crash = async (name: string, metadata = {}) => {
    await client.register(registration(name, 'a', { ttl, metadata }));
    await client.deregister({ name, id: 'a', reason: 'exit code 7' });
  };
  await crash('crashed', { min_up: 1 });
  for (let round = 0; round < 3; round++) await crash('looping');
  for (const name of ['looping', 'expected']) await client.register(registration(name, 'a', { ttl }));
  await client.expect({ name: 'expected', count: 3 });
}

/** Each new worker of a safe restart takes its own vacancy. */
async function restartWorkers(client: ManifestClient, name: string): Promise<void> {
  const start = (id: string) => {
    const own = { ttl, interfaces: { REST: 'http://192.0.2.1:80' }, metadata: { manifest_server: id[0] } };
    return client.register(registration(name, id, own));
  };
  for (const id of ['a1', 'a2']) await start(id);
  await client.setMaintenance({ name, id: 'a1', draining: true, restart: true, force: true, run: { id: name } });
  for (const id of ['a1', 'a2']) await client.deregister({ name, id, reason: 'stopped by SIGTERM' });
  for (const id of ['b1', 'b2']) await start(id);
}

const restarted = { vacancies: [{ fate: 'drained', count: 2 }] };

test('the rosters of the latest release outlast a rolling upgrade, and the members agree at each step', {
  timeout: timeLimit(300_000),
}, async () => {
  const released = await buildRelease(latestRelease, bundle);
  const env = { MANIFEST_SNAPSHOT_EVERY_ENTRIES: '20', MANIFEST_KEEP_ENTRIES: '5' };
  const cluster = await Cluster.start({ env, manual: true });
  onTestFinished(() => cluster.stop());
  for (const member of cluster.members.keys()) cluster.startMember(member, {}, released);
  await cluster.ready();
  const client = new ManifestClient(cluster.urls, { timeoutMs: processPatienceMs, retries: 10 });
  onTestFinished(() => client.close());

  const expectAtAll = async (verdicts: Readonly<Record<string, object>>) => {
    for (const [name, verdict] of Object.entries(verdicts)) {
      const askAll = () =>
        Promise.all(cluster.urls.map(async (url) => (await call(url, 'GET', `/v1/why/${name}`)).body.verdict));
      await expect.poll(askAll, { ...patiently, message: name }).toMatchObject([verdict, verdict, verdict]);
    }
  };
  const upgrade = async (member: number) => {
    expect(await cluster.kill(member, 'SIGTERM')).toBe(0);
    cluster.startMember(member);
    await cluster.ready();
  };

  await stageRemembered(client);
  // A member that replayed these entries would not need the stored rosters.
  const stagedIndex = Math.max(
    ...(await Promise.all([0, 1, 2].map(async (at) => (await cluster.status(at)).state.applied_index))),
  );
  const findOldestSnapshot = async () => {
    for (let beat = 0; beat < 5; beat++) await client.register(registration('filler', 'a', { ttl }));
    return Math.min(...(await cluster.status(0)).members.map(({ figures }) => figures?.snapshot_index ?? 0));
  };
  await expect.poll(findOldestSnapshot, patiently).toBeGreaterThan(stagedIndex);
  await expectAtAll(remembered);

  await upgrade(0);
  // No alignment has had the time to repair a loss yet.
  for (const [name, verdict] of Object.entries(remembered))
    expect((await call(cluster.url(0), 'GET', `/v1/why/${name}`)).body.verdict, name).toMatchObject(verdict);
  await restartWorkers(client, 'first');
  await expectAtAll({ ...remembered, first: restarted });

  await upgrade(1);
  await restartWorkers(client, 'second');
  await expectAtAll({ ...remembered, first: restarted, second: restarted });

  await upgrade(2);
  await expect.poll(async () => (await cluster.status(2)).feature_level, patiently).toBe(latestLevel);
  await expectAtAll({ ...remembered, first: restarted, second: restarted });
});
