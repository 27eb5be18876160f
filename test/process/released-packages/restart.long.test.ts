import { execFile } from 'node:child_process';
import { expect, onTestFinished, test } from 'vitest';
import { Cluster, patientRequests } from '../../harness/cluster.ts';
import { call, registration } from '../../harness/rest.ts';
import { buildRelease } from '../released-programs.ts';
import { builds } from './packages.ts';

const buildsWithRuns = ['level 11', 'level 12'] as const;

test.each(buildsWithRuns)("the drain of %s stops a bad release at today's members, and repairs it", async (build) => {
  const program = await buildRelease(builds[build]);
  const cluster = await Cluster.start({ nodes: 1, env: patientRequests });
  onTestFinished(() => cluster.stop());
  const url = cluster.url(0);
  const fields = { interfaces: { CLI: 'web' }, metadata: { min_up: 1 }, permanent: true };
  for (const id of ['a', 'b']) await call(url, 'POST', '/v1/services', registration('web', id, fields));

  /** Returns the exit code, and the ids that drain afterwards. */
  const restart = async (id: string, command: string): Promise<unknown[]> => {
    const args = [program, 'drain', '--url', url, 'web', id, '--', command];
    const code = await new Promise((resolve) => execFile(process.execPath, args).once('exit', resolve));
    const listed: { id: string; draining?: boolean }[] = (await call(url, 'GET', '/v1/services/web')).body;
    return [code, listed.flatMap((each) => (each.draining ? each.id : []))];
  };

  expect(await restart('a', 'false')).toEqual([10, ['a']]);
  expect(await restart('b', 'true')).toEqual([9, ['a']]);
  expect(await restart('a', 'true')).toEqual([0, []]);
  expect(await restart('b', 'true')).toEqual([0, []]);
});
