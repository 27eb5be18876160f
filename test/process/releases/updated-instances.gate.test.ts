import { expect, onTestFinished, test } from 'vitest';
import { bundle } from '../../../scripts/bundle.ts';
import type { DoctorCheck } from '../../../src/cli/cluster/checks.ts';
import { timeLimit } from '../../background/time-limit.ts';
import { run } from '../../cli/command-line.ts';
import { Cluster, patientRequests } from '../../harness/cluster.ts';
import { buildRelease, latestRelease } from '../../harness/released-programs.ts';
import { call } from '../../harness/rest.ts';

const slow = { timeout: timeLimit(200_000) };

test("doctor lists the instances whose updates DNS and Consul's API show only after the upgrade", slow, async () => {
  const program = await buildRelease(latestRelease, bundle);
  const cluster = await Cluster.start({ nodes: 1, env: patientRequests, manual: true });
  onTestFinished(() => cluster.stop());
  cluster.startMember(0, {}, program);
  await cluster.ready();
  const url = cluster.url(0);
  const updates = {
    moved: { interfaces: { TCP: '192.0.2.9:80' } },
    retagged: { metadata: { tags: ['green'] } },
    described: { metadata: { description: 'An instance with the same address and tags.' } },
  };
  for (const [Name, update] of Object.entries(updates)) {
    for (const agent of ['192.0.2.1', '192.0.2.2']) {
      const service = { Name, Address: agent, Port: 80, Tags: ['blue', 'a=`b`'], Meta: { environment: 'production' } };
      expect((await call(url, 'PUT', `/v1/agent/service/register?agent=${agent}`, service)).status).toBe(200);
    }
    const [{ id }] = (await call(url, 'GET', `/v1/services/${Name}/instances`)).body;
    expect((await call(url, 'PATCH', `/v1/services/${Name}/${id}`, update)).status).toBe(200);
  }
  const findings: DoctorCheck[] = JSON.parse((await run(['doctor', '--url', url, '--timeout', '60s', '--json'])).out);
  expect(findings.filter(({ check }) => check === 'upgrade')).toMatchObject([
    { details: expect.stringMatching(/^moved\/moved and retagged\/retagged: .*register the service again\.$/) },
  ]);
});
