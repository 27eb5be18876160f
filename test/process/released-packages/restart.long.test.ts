import { execFile } from 'node:child_process';
import { expect, onTestFinished, test } from 'vitest';
import { bundle } from '../../../scripts/bundle.ts';
import { Cluster, fastProgram } from '../../harness/cluster.ts';
import { buildRelease, latestRelease } from '../../harness/released-programs.ts';
import { call, registration } from '../../harness/rest.ts';

test("the released drain stops a bad release at today's members, and repairs it", async () =>
  expectStopAndRepair(await buildRelease(latestRelease, bundle), fastProgram()));

test("today's drain does the same at the members of the latest release", async () =>
  expectStopAndRepair(fastProgram(), await buildRelease(latestRelease, bundle)));

async function expectStopAndRepair(program: string, member: string): Promise<void> {
  const cluster = await Cluster.start({ nodes: 1, program: member });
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
}
