import { expect, onTestFinished, test } from 'vitest';
import { autopilotHealthOf } from '../../../../src/server/api/consul/operator.ts';
import { startTestRegistry } from '../../../../src/testing/index.ts';
import { MemoryCluster } from '../../../member/memory-cluster.ts';
import { sendRaw } from './key-requests.ts';

test('the reads of an operator show a single member as the healthy leader, and changes are refused', async () => {
  const registry = await startTestRegistry();
  onTestFinished(() => registry.close());
  const Servers = [{ Leader: true, Voter: true }];
  const raft = await sendRaw(registry.url, 'GET', 'operator/raft/configuration');
  expect(JSON.parse(raft.text)).toMatchObject({ Servers });
  const health = await sendRaw(registry.url, 'GET', 'operator/autopilot/health');
  expect([health.status, JSON.parse(health.text)]).toMatchObject([
    200,
    { Healthy: true, FailureTolerance: 0, Servers },
  ]);
  expect((await sendRaw(registry.url, 'DELETE', 'operator/raft/peer?id=a')).status).toBe(501);
});

test('a cluster is unhealthy while one of its members is stopped', async () => {
  const cluster = new MemoryCluster();
  onTestFinished(() => cluster.stop());
  await cluster.start();
  const health = () => expect.poll(async () => autopilotHealthOf(await cluster.member('a').cluster.status()));
  await health().toMatchObject({ Healthy: true, FailureTolerance: 1 });
  await cluster.stop('c');
  const Servers = [{ Healthy: true }, { Healthy: true }, { Name: 'c', Healthy: false, SerfStatus: 'failed' }];
  await health().toMatchObject({ Healthy: false, FailureTolerance: 0, Servers });
});
