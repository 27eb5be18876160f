import { execFileSync } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { lowestRunningLevel } from '../../../src/member/context/running-level.ts';
import { Cluster } from '../../harness/cluster.ts';
import { contentOf, releasedData } from '../../harness/released-data.ts';
import { call, registration } from '../../harness/rest.ts';
import { processPatienceMs } from '../../harness/wait-for.ts';
import { isLongRun } from '../../long-run.ts';

/** The gate takes the data of the oldest release. */
const archives = readdirSync(releasedData).filter((archive) => isLongRun || archive === '0.1.0.tar.gz');

test.each(archives)(
  'two of three members open the data in %s, and raise it to the lowest running level',
  async (archive) => {
    const cluster = await Cluster.start({ manual: true });
    onTestFinished(() => cluster.stop());
    execFileSync('tar', ['-xzf', join(releasedData, archive), '--no-same-owner', '-C', cluster.directory]);
    const expected = JSON.parse(readFileSync(join(cluster.directory, 'expected.json'), 'utf8'));
    for (const member of [0, 1]) cluster.startMember(member);
    await cluster.leader(processPatienceMs);
    for (const member of [0, 1]) {
      await expect.poll(() => contentOf(cluster.url(member))).toMatchObject(expected);
      expect((await cluster.status(member)).feature_level).toBe(lowestRunningLevel);
    }

    expect((await call(cluster.url(0), 'POST', '/v1/services', registration('web', 'new'))).status).toBe(201);
    cluster.startMember(2);
    const findNew = async () => (await call(cluster.url(2), 'GET', '/v1/services/web/new')).status;
    await expect.poll(findNew).toBe(200);
    expect(await contentOf(cluster.url(2))).toEqual(await contentOf(cluster.url(0)));
  },
);
