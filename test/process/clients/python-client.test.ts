import { afterEach, test } from 'vitest';
import { type Cluster, startCluster } from '../../harness/cluster.ts';
import { runPython } from '../../harness/python.ts';

const liveTests = 'clients/python/live_tests';

let cluster: Cluster | undefined;
afterEach(async () => {
  await cluster?.stop();
  cluster = undefined;
});

test('the Python client writes through one member, reads through the others, is probed, learns causes, locks and leads', async () => {
  cluster = await startCluster();
  for (const file of ['test_live.py', 'test_live_checks.py', 'test_live_causes.py', 'test_live_locks.py']) {
    await runPython(['-m', 'unittest', 'discover', '-s', liveTests, '-p', file], {
      MANIFEST_TEST_URLS: cluster.urls.join(','),
    });
  }
});

test('the Python client gets the events of the registry itself', async () => {
  cluster = await startCluster({ nodes: 1 });
  await cluster.kill(0, 'SIGTERM');
  cluster.startMember(0);
  await cluster.ready();
  await runPython(['-m', 'unittest', 'discover', '-s', liveTests, '-p', 'test_live_cluster_events.py'], {
    MANIFEST_TEST_URLS: cluster.urls.join(','),
  });
});

test('the Python client shows its token where the cluster wants one', async () => {
  const token = 'a-token-for-this-test';
  cluster = await startCluster({ nodes: 1, env: { MANIFEST_AUTH_TOKEN: token } });
  await runPython(['-m', 'unittest', 'discover', '-s', liveTests, '-p', 'test_live_auth.py'], {
    MANIFEST_TEST_URLS: cluster.urls.join(','),
    MANIFEST_TEST_TOKEN: token,
  });
});
