import { setTimeout as sleep } from 'node:timers/promises';
import { expect, onTestFinished, test } from 'vitest';
import { bundle } from '../../../scripts/bundle.ts';
import { ManifestClient } from '../../../src/client/index.ts';
import { adminTokenOf } from '../../../src/server/api/access/secrets.ts';
import { Cluster, clusterSecret, freePorts, patientRequests } from '../../harness/cluster.ts';
import { contentOf } from '../../harness/released-data.ts';
import { buildRelease, releasedCommits } from '../../harness/released-programs.ts';
import { call, registration } from '../../harness/rest.ts';
import { waitFor } from '../../harness/wait-for.ts';

const bearing = (token: unknown) => ({ headers: { authorization: `Bearer ${token}` } });

// If this fails, the members of this build cannot run together with those of a release.
test.each(Object.entries(releasedCommits))(
  'a cluster of %s is upgraded member by member under load, and has tokens and checks afterwards',
  async (_, commit) => {
    const released = await buildRelease(commit, bundle);
    const cluster = await Cluster.start({ manual: true, env: patientRequests });
    onTestFinished(() => cluster.stop());
    const members = [...cluster.members.keys()];
    for (const i of members) cluster.startMember(i, {}, released);
    await cluster.ready();
    const ttl = { heartbeat_interval: 600, unhealthy_after: 1_800, remove_after: 3_600 };
    const client = new ManifestClient(cluster.urls, { timeoutMs: 60_000, retries: 10 });
    onTestFinished(() => client.close());
    let isLoading = true;
    const loaded = (async () => {
      for (let i = 0; isLoading; i++) {
        await client.register(registration('load', 'load-1', { ttl, version: `1.0.${i}` }));
        expect((await client.getService('load')).version).toBe(`1.0.${i}`);
        // Limits the CPU time of this test.
        await sleep(50);
      }
    })();
    // Reported at the end.
    loaded.catch(() => {});
    const createToken = () =>
      call(cluster.url(0), 'POST', '/v1/tokens', { name: 'web' }, bearing(adminTokenOf(clusterSecret)));
    const [closed] = await freePorts(1);
    const checked = registration('db', 'db-1', {
      permanent: true,
      checks: [{ type: 'tcp', target: `127.0.0.1:${closed}` }],
    });
    const registerChecked = () => call(cluster.url(0), 'POST', '/v1/services', checked);
    for (const upgraded of members) {
      for (const write of upgraded === 2 ? [createToken, registerChecked] : []) {
        expect((await write()).body.message).toMatch(/Upgrade and start .*node-3/);
      }
      expect(await cluster.kill(upgraded, 'SIGTERM')).toBe(0);
      cluster.startMember(upgraded);
      await cluster.ready();
      for (const i of members) {
        const record = registration('web', `${upgraded}-${i}`, { ttl });
        expect((await call(cluster.url(i), 'POST', '/v1/services', record)).status).toBe(201);
      }
    }
    const token = await waitFor(async () => (await createToken()).body.token, { timeoutMs: 60_000, what: 'a token' });
    expect((await call(cluster.url(2), 'GET', '/v1/whoami', undefined, bearing(token))).body.name).toBe('web');
    expect((await registerChecked()).status).toBe(201);
    await expect
      .poll(async () => (await call(cluster.url(1), 'GET', '/v1/health/state/critical')).body)
      .toMatchObject([{ ServiceID: 'db-1' }]);
    isLoading = false;
    await loaded;
    await cluster.sameState();
    expect(await contentOf(cluster.url(0))).toHaveLength(11);
  },
);
