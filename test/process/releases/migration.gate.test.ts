import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'vitest';
import { isLongRun } from '../../long-run.ts';
import { clusterWith, continues } from './migrated-cluster.ts';

/** In the gate, `test/state/migration/migrate.gate.test.ts` opens the data of a single member. */
const scenarios = isLongRun ? (['one', 'three'] as const) : (['three'] as const);

test.each(scenarios)('the data "%s" of c62372a continues, even after a restart', async (scenario) => {
  const [cluster, expected] = await clusterWith(scenario);
  for (let round = 0; round < 2; round++) {
    for (const i of cluster.members.keys()) cluster.startMember(i);
    await continues(cluster, expected);
    for (const i of cluster.members.keys()) await cluster.kill(i);
  }
});

test('no acknowledged write is lost if one member lags, and another one has lost its data', async () => {
  const [cluster, expected] = await clusterWith('lagging');
  rmSync(join(cluster.directory, 'node-2'), { recursive: true });
  for (const i of cluster.members.keys()) cluster.startMember(i);
  await continues(cluster, expected);
});
