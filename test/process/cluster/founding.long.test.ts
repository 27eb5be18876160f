import { expect, test } from 'vitest';
import { call } from '../../harness/rest.ts';
import { waitFor } from '../../harness/wait-for.ts';
import { startFounders } from './founders.ts';

test('a cluster of one that is started with --peers keeps its data, and can be replaced by a cluster of three', async () => {
  const { cluster, empty, register, idsAt, expectAdvice } = await startFounders({ manual: true });
  cluster.startMember(0, { MANIFEST_PEERS: '' });
  await waitFor(async () => ((await register(0, 'first')) === 201 ? true : undefined), {
    timeoutMs: 30_000,
    what: 'a cluster of one',
  });
  await cluster.kill(0, 'SIGTERM');

  for (const i of [0, 1, 2]) cluster.startMember(i);
  for (const i of [1, 2]) await expectAdvice(i, /node-1 already belongs to a cluster of node-1/);
  expect(await register(0, 'second')).toBe(201);
  expect(await idsAt(0)).toEqual(['second', 'first']);
  const { status, body } = await call(cluster.url(0), 'GET', '/v1/health');
  expect([status, body.status, body.reason]).toEqual([
    200,
    'healthy',
    expect.stringContaining('start them with --join true'),
  ]);

  await cluster.kill(0, 'SIGTERM');
  empty(0);
  cluster.startMember(0);
  await cluster.ready();
  expect(await register(1, 'third')).toBe(201);
  for (const i of [0, 1, 2]) expect(await idsAt(i)).toEqual(['third']);
});

test('members with emptied data directories wait, and the cluster can be rebuilt as they advise', async () => {
  const { cluster, empty, register, idsAt, expectAdvice } = await startFounders();
  expect(await register(0, 'first')).toBe(201);
  const replace = /another data directory.*replace node-\d, which loses no data/;
  const rebuild = /another data directory.*to rebuild the cluster, see .*A majority lost its data/;

  const leader = await cluster.leader();
  const [one, other] = [(leader + 1) % 3, (leader + 2) % 3];
  await cluster.kill(one);
  empty(one);
  cluster.startMember(one);
  await expectAdvice(one, replace);
  expect(await register(leader, 'second')).toBe(201);
  expect((await idsAt(other)).sort()).toEqual(['first', 'second']);

  // Two new members are a majority, and must not begin a cluster that has forgotten everything.
  await cluster.kill(other);
  empty(other);
  cluster.startMember(other);
  await expectAdvice(other, rebuild);
  await expectAdvice(one, rebuild);

  for (const i of [0, 1, 2]) await cluster.kill(i, 'SIGTERM');
  for (const i of [0, 1, 2]) empty(i);
  for (const i of [0, 1, 2]) cluster.startMember(i);
  await cluster.ready();
  expect(await register(one, 'third')).toBe(201);
  for (const i of [0, 1, 2]) expect(await idsAt(i)).toEqual(['third']);
});
