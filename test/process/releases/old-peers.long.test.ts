import { readFileSync } from 'node:fs';
import { expect, onTestFinished, test } from 'vitest';
import { bundle } from '../../../scripts/bundle.ts';
import { latestLevel } from '../../../src/shared/replicated/feature-levels.ts';
import { timeLimit } from '../../background/time-limit.ts';
import { Cluster, fastProgram, patientRequests } from '../../harness/cluster.ts';
import { buildRelease, commitOfLevel } from '../../harness/released-programs.ts';
import { call, registration } from '../../harness/rest.ts';
import { processPatienceMs } from '../../harness/wait-for.ts';

const patiently = { timeout: processPatienceMs, interval: 250 };
const ttl = { heartbeat_interval: 600, unhealthy_after: 1_800, remove_after: 3_600 };

test('one new member in a running cluster of 0.8.0 changes nothing there, and says why it does not join', {
  timeout: timeLimit(300_000),
}, async () => {
  const released = await buildRelease(commitOfLevel[15], bundle);
  const cluster = await Cluster.start({ hasDefaultTimers: true, manual: true });
  onTestFinished(() => cluster.stop());
  for (const member of cluster.members.keys()) cluster.startMember(member, {}, released);
  await cluster.ready();
  const register = async (member: number, id: string) =>
    (await call(cluster.url(member), 'POST', '/v1/services', registration('web', id, { ttl }))).status;
  const registerAtOld = (id: string) => expect.poll(() => register(0, id), patiently).toBeLessThan(300);
  await registerAtOld('before');

  await cluster.kill(2, 'SIGTERM');
  cluster.startMember(2);
  const advice = /node-1 and node-2 run a release before 0\.9\.0.* to 0\.9\.0 first.* or stop all members/;
  const healthOfNew = async () => (await call(cluster.url(2), 'GET', '/v1/health')).body;
  await expect
    .poll(healthOfNew, patiently)
    .toMatchObject({ status: 'unhealthy', reason: expect.stringMatching(advice) });
  await expect.poll(() => readFileSync(cluster.members[2]?.logFile ?? '', 'utf8'), patiently).toMatch(advice);
  await registerAtOld('meanwhile');
  expect(await register(2, 'refused')).toBe(503);

  // The new member and one old member are a majority, but elect nobody.
  await cluster.kill(0, 'SIGTERM');
  await expect.poll(async () => (await cluster.status(1)).leader, patiently).toBeNull();
  expect([await register(1, 'refused'), await register(2, 'refused')]).toEqual([503, 503]);
  cluster.startMember(0, {}, released);
  await registerAtOld('after');
  for (const member of [0, 1]) expect((await cluster.status(member)).feature_level).toBe(15);

  // The operator upgrades with a stop.
  for (const member of [0, 1]) await cluster.kill(member, 'SIGTERM');
  for (const member of [0, 1]) cluster.startMember(member);
  await cluster.ready();
  const { body } = await call(cluster.url(2), 'GET', '/v1/services/web');
  expect(body).toMatchObject([{ id: 'after' }, { id: 'before' }, { id: 'meanwhile' }]);
});

test('a cluster of 0.8.0 reaches this build through 0.9.0, member by member', {
  timeout: timeLimit(300_000),
}, async () => {
  const programs = [await buildRelease(commitOfLevel[15], bundle), await buildRelease(commitOfLevel[16], bundle)];
  const cluster = await Cluster.start({ hasDefaultTimers: true, program: programs[0], env: patientRequests });
  onTestFinished(() => cluster.stop());
  const ids: string[] = [];
  const registerAt = async (member: number): Promise<void> => {
    const body = registration('web', `i${ids.length}`, { ttl });
    const send = async () => (await call(cluster.url(member), 'POST', '/v1/services', body)).status;
    await expect.poll(send, patiently).toBeLessThan(300);
    ids.push(`i${ids.length}`);
  };
  await registerAt(0);
  for (const [program, level] of [
    [programs[1], 16],
    [fastProgram(), latestLevel],
  ] as const) {
    for (const member of cluster.members.keys()) {
      await cluster.kill(member, 'SIGTERM');
      cluster.startMember(member, {}, program);
      await cluster.ready();
      await registerAt(member);
    }
    await expect.poll(async () => (await cluster.status(0)).feature_level, patiently).toBe(level);
  }
  expect((await call(cluster.url(0), 'GET', '/v1/services/web')).body).toMatchObject(ids.map((id) => ({ id })));
});
