import { pbkdf2 } from 'node:crypto';
import { expect, onTestFinished, test } from 'vitest';
import { Cluster } from '../../harness/cluster.ts';

test('the log of a member is complete when the member has ended, also if the test process is busy', async () => {
  const cluster = await Cluster.start({ nodes: 1, manual: true });
  onTestFinished(() => cluster.stop());
  const child = cluster.startMember(0, { MANIFEST_REST_PORT: 'none' });
  // A harness that copied the output with asynchronous writes would have to wait for these tasks in the thread pool.
  const occupyThread = () => child.exitCode === null && pbkdf2('', '', 200_000, 32, 'sha512', occupyThread);
  for (let i = 0; i < 16; i++) occupyThread();
  await cluster.exited(0);
  expect(cluster.lastWords(0)).toContain('MANIFEST_REST_PORT');
});
