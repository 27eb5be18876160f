/** Restarts all members under agents of this build and of the latest release, before, during and after an upgrade of the members. */

import { expect, onTestFinished, test } from 'vitest';
import { samplesOf, sumOf } from '../../../scripts/bench/systems/exposition.ts';
import { bundle } from '../../../scripts/bundle.ts';
import { Cluster, fastProgram, patientRequests } from '../../harness/cluster.ts';
import { buildRelease, latestRelease } from '../../harness/released-programs.ts';
import { call } from '../../harness/rest.ts';
import { until } from './site.ts';
import { LoopbackHost } from './unchanged/hosts.ts';

const servicesOfHost = 20;

async function startHost(cluster: Cluster, number: number, program: string, memberUrl: string): Promise<void> {
  const host = await LoopbackHost.start(cluster, number, { program, memberUrl });
  for (let at = 0; at < servicesOfHost; at++) {
    const Check = { TTL: '1h', Status: at === 0 ? 'critical' : 'passing' };
    const service = { ID: `web-${at}`, Name: 'web', Port: 1_000 + at, Check };
    expect((await call(host.url, 'PUT', '/v1/agent/service/register', service)).status).toBe(200);
  }
}

/** Starts all members with these programs, and waits until they have the results of all agents again. */
async function restartAs(cluster: Cluster, programs: readonly string[], hosts: number): Promise<void> {
  await Promise.all(programs.map((_, member) => cluster.kill(member)));
  for (const [member, program] of programs.entries()) cluster.startMember(member, {}, program);
  await cluster.ready();
  const count = async (status: string) =>
    Number((await cluster.get(0, `/v1/services?name=web&status=${status}&limit=1`)).headers.get('x-total-count'));
  const haveResults = async () =>
    (await count('up')) === hosts * (servicesOfHost - 1) && (await count('unhealthy')) === hosts;
  await until('the results of all checks', haveResults);
}

async function countConfirmations(cluster: Cluster): Promise<number> {
  const metrics = await Promise.all(cluster.members.map(async (_, i) => (await cluster.get(i, '/v1/metrics')).text()));
  const lines = metrics.flatMap((text) => text.split('\n')).filter((line) => line.includes('/agent/hosted/results'));
  return sumOf(samplesOf(lines.join('\n'), 'manifest_http_requests_total'));
}

test('agents of both releases recover at members of both releases', { timeout: 600_000 }, async () => {
  const [released, current] = [await buildRelease(latestRelease, bundle), fastProgram()];
  const cluster = await Cluster.start({ hasDefaultTimers: true, env: patientRequests, program: released });
  onTestFinished(() => cluster.stop());
  await Promise.all([
    startHost(cluster, 1, released, cluster.url(0)),
    startHost(cluster, 2, current, cluster.url(0)),
    startHost(cluster, 3, current, cluster.url(2)),
  ]);

  await restartAs(cluster, [current, released, released], 3);
  await restartAs(cluster, [released, released, released], 3);
  // An agent waits a minute before it sends a confirmation again, so it can take several restarts to see one.
  await until('a confirmation at the upgraded members', async () => {
    await restartAs(cluster, [current, current, current], 3);
    return (await countConfirmations(cluster)) > 0;
  });
});
