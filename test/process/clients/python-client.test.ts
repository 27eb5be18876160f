import { onTestFinished, test } from 'vitest';
import { startCluster } from '../../harness/cluster.ts';
import { runPython } from '../../harness/python.ts';

/** This limit is for dozens of tests together, each of which has its own limits. */
const timeoutMs = 600_000;
const options = { timeout: 2 * timeoutMs };

const runLiveTests = (modules: readonly string[], env: Readonly<Record<string, string>>): Promise<string> =>
  runPython(['-m', 'unittest', ...modules], { ...env, PYTHONPATH: 'clients/python/live_tests' }, timeoutMs);

test(
  'the Python client writes through one member, reads through the others, is probed, learns causes, locks and leads',
  options,
  async () => {
    const cluster = await startCluster();
    onTestFinished(() => cluster.stop());
    const env = { MANIFEST_TEST_URLS: cluster.urls.join(',') };
    await runLiveTests(['test_live', 'test_live_checks', 'test_live_causes'], env);
    // The cases for locks turn discovery off for their whole process.
    await runLiveTests(['test_live_locks'], env);
  },
);

test(
  'the Python client shows its token where the cluster wants one, gets the events of the registry itself, and reads a long list',
  options,
  async () => {
    const token = 'a-token-for-this-test';
    const cluster = await startCluster({ nodes: 1, env: { MANIFEST_AUTH_TOKEN: token } });
    onTestFinished(() => cluster.stop());
    await cluster.kill(0, 'SIGTERM');
    cluster.startMember(0);
    await cluster.ready();
    const env = { MANIFEST_TEST_URLS: cluster.urls.join(','), MANIFEST_TEST_TOKEN: token };
    await runLiveTests(['test_live_auth', 'test_live_cluster_events', 'test_live_pages'], env);
  },
);
