import { expect, test } from 'vitest';
import { waitFor } from '../../harness/wait-for.ts';
import { startFounders } from './founders.ts';

test('a new cluster waits for all its members', async () => {
  const { cluster, expectAdvice } = await startFounders({ manual: true });
  cluster.startMember(0);
  cluster.startMember(1);
  await expectAdvice(0, /Waiting for node-3/);
  const { cluster_identity, members } = await cluster.status(0);
  expect(cluster_identity).toBeNull();
  expect(members.map(({ role }) => role)).toEqual(['waiting', 'waiting', 'unreachable']);
  cluster.startMember(2);
  await cluster.ready();
  const identities = await Promise.all([0, 1, 2].map(async (i) => (await cluster.status(i)).cluster_identity));
  expect(identities[0]).toMatch(/^[0-9a-f]{32}$/);
  expect(new Set(identities).size).toBe(1);
});

test('members that each ran alone serve no clients with the same --peers, until an operator chooses one', async () => {
  const { cluster, member, empty, register, idsAt, expectAdvice } = await startFounders({ manual: true });
  const registered = (i: number, id: string) =>
    waitFor(async () => ((await register(i, id).catch(() => 0)) === 201 ? true : undefined), {
      what: `${member(i).id} to register ${id}`,
    });
  for (const i of [0, 1]) {
    cluster.startMember(i, { MANIFEST_PEERS: '' });
    await registered(i, `alone-${i}`);
    await cluster.kill(i, 'SIGTERM');
  }

  for (const i of [0, 1]) cluster.startMember(i);
  for (const i of [0, 1]) await expectAdvice(i, /has the data of another cluster.*Choose the cluster that continues/);

  await cluster.kill(1, 'SIGTERM');
  empty(1);
  cluster.startMember(1, { MANIFEST_JOIN: 'true' });
  await registered(1, 'joined');
  for (const i of [0, 1]) expect((await idsAt(i)).sort()).toEqual(['alone-0', 'joined']);
});
