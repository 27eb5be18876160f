import { expect, test } from 'vitest';
import { waitFor } from '../../harness/wait-for.ts';
import { clusterWith, continues } from './migrated-cluster.ts';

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
