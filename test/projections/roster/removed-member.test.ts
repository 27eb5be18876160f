import { expect, onTestFinished, test, vi } from 'vitest';
import { memberInstance } from '../../../src/member/context/members-service.ts';
import { latestLevel } from '../../../src/shared/replicated/feature-levels.ts';
import { patienceMs } from '../../harness/wait-for.ts';
import { ids, MemoryCluster } from '../../member/memory-cluster.ts';

test('the removal of a lost member ends its alarm', { timeout: 2 * patienceMs }, async () => {
  const cluster = new MemoryCluster({});
  onTestFinished(() => cluster.stop());
  await cluster.start(...ids);
  const member = cluster.member('a');
  await vi.waitFor(() => expect(member.featureLevel).toBe(latestLevel), patienceMs);
  const { registry } = member;
  for (const id of ids)
    await registry.register({ ...memberInstance(id), version: '1.0.0', interfaces: { CLI: 'x' } }, { isMember: true });
  await cluster.stop('c');
  await registry.deregister({ ...memberInstance('c'), reason: 'exit code 7' }, { isMember: true });
  expect((await registry.overview()).value.problems).toHaveLength(1);
  await member.removeMember('c');
  await vi.waitFor(async () => expect((await registry.overview()).value.problems).toEqual([]), patienceMs);
});
