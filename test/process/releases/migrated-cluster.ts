import { expect, onTestFinished } from 'vitest';
import { Cluster } from '../../harness/cluster.ts';
import { contentOf } from '../../harness/released-data.ts';
import { call, registration } from '../../harness/rest.ts';
import { type Expected, type Scenario, unpackOldData } from '../../state/migration/old-data.ts';

/** The cluster gets the options of the old release, which had no cluster secret. */
export async function clusterWith(scenario: Scenario): Promise<readonly [Cluster, Expected]> {
  const env = { MANIFEST_STORAGE: 'level', MANIFEST_CLUSTER_SECRET: '' };
  const cluster = await Cluster.start({ nodes: scenario === 'one' ? 1 : 3, manual: true, env });
  onTestFinished(() => cluster.stop());
  return [cluster, unpackOldData(scenario, cluster.directory)];
}

export async function continues(
  cluster: Cluster,
  { instances, gone }: Expected,
  more: readonly object[] = [],
): Promise<void> {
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
