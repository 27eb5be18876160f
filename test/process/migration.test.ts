import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { Cluster, patientRequests } from '../harness/cluster.ts';
import { contentOf } from '../harness/released-data.ts';
import { call, registration } from '../harness/rest.ts';
import { waitFor } from '../harness/wait-for.ts';
import { type Expected, type Scenario, unpackOldData } from '../migration/old-data.ts';

/** The cluster gets the options of the old release, which had no cluster secret. */
async function clusterWith(scenario: Scenario): Promise<readonly [Cluster, Expected]> {
  const env = { ...patientRequests, MANIFEST_STORAGE: 'level', MANIFEST_CLUSTER_SECRET: '' };
  const cluster = await Cluster.start({ nodes: scenario === 'one' ? 1 : 3, manual: true, env });
  onTestFinished(() => cluster.stop());
  return [cluster, unpackOldData(scenario, cluster.directory)];
}

async function continues(cluster: Cluster, { instances, gone }: Expected, more: readonly object[] = []): Promise<void> {
  await cluster.ready();
  const kept = instances.map(({ status: _status, revision: _revision, last_heartbeat: _heartbeat, ...rest }) => rest);
  for (const url of cluster.urls) {
    const content = await contentOf(url);
    expect(content).toEqual(expect.arrayContaining([...kept, ...more]));
    expect(content).toHaveLength(kept.length + more.length);
  }
  await cluster.sameState();
  const heartbeat = async (id: string, lease_id?: number) =>
    (await call(cluster.url(0), 'PUT', `/v1/services/web/${id}/heartbeat`, { lease_id })).status;
  const { lease_id: leaseId = 0 } = instances.find(({ id }) => id === 'w-9') ?? {};
  expect([await heartbeat('w-9', leaseId - 1), await heartbeat('w-9', leaseId)]).toEqual([409, 204]);
  for (const id of gone) expect(await heartbeat(id)).toBe(410);
  const { body } = await call(cluster.url(0), 'POST', '/v1/services', registration('web', 'new'));
  for (const key of ['lease_id', 'revision'] as const) {
    expect(body[key]).toBeGreaterThan(Math.max(...instances.map((each) => each[key])));
  }
  await call(cluster.url(0), 'DELETE', '/v1/services/web/new');
}

test.each(['one', 'three'] as const)('the data "%s" of c62372a continues, even after a restart', async (scenario) => {
  const [cluster, expected] = await clusterWith(scenario);
  for (let round = 0; round < 2; round++) {
    for (const i of cluster.members.keys()) cluster.startMember(i);
    await continues(cluster, expected);
    for (const i of cluster.members.keys()) await cluster.kill(i);
  }
});

test('a majority waits for the member with the newest log, which replaces the others', async () => {
  const [cluster, expected] = await clusterWith('killed');
  for (const i of [0, 1]) cluster.startMember(i);
  await waitFor(
    async () => /Waiting for node-3\..* keep --peers/.test(JSON.stringify(await cluster.status(1))) || undefined,
    {
      timeoutMs: 60_000,
      what: 'the advice to start node-3',
    },
  );
  cluster.startMember(2);
  await continues(cluster, expected, [expect.objectContaining({ name: 'tail' })]);
});

test('no acknowledged write is lost if one member lags, and another one has lost its data', async () => {
  const [cluster, expected] = await clusterWith('lagging');
  rmSync(join(cluster.directory, 'node-2'), { recursive: true });
  for (const i of cluster.members.keys()) cluster.startMember(i);
  await continues(cluster, expected);
});
