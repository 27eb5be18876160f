import { readFileSync, rmSync } from 'node:fs';
import { afterEach, expect, test } from 'vitest';
import { type Cluster, startCluster } from '../harness/cluster.ts';
import { call, registration } from '../harness/rest.ts';
import { waitFor } from '../harness/wait-for.ts';

let cluster: Cluster;
afterEach(() => cluster?.stop());

const member = (i: number) => {
  const found = cluster.members[i];
  if (!found) throw new RangeError(`There is no member ${i}.`);
  return found;
};

const empty = (i: number) => rmSync(member(i).dataDirectory, { recursive: true });

async function register(i: number, id: string): Promise<number> {
  return (await call(cluster.url(i), 'POST', '/v1/services', registration('shop', id))).status;
}

async function idsAt(i: number): Promise<string[]> {
  const { status, body } = await call(cluster.url(i), 'GET', '/v1/services/shop/instances');
  expect(status).toBe(200);
  return body.map(({ id }: { id: string }) => id);
}

/** Every way in which a member that waits for its operator says so. */
async function expectAdvice(i: number, advice: RegExp): Promise<void> {
  const url = cluster.url(i);
  await waitFor(
    async () => (advice.test((await call(url, 'GET', '/v1/health').catch(() => null))?.body.reason) ? true : undefined),
    { timeoutMs: 30_000, what: `${member(i).id} to say ${advice}` },
  );
  expect(await call(url, 'GET', '/readyz')).toMatchObject({ status: 503, body: expect.stringMatching(advice) });
  expect((await call(url, 'GET', '/livez')).status).toBe(200);
  expect(await call(url, 'GET', '/v1/services')).toMatchObject({
    status: 503,
    body: { message: expect.stringMatching(advice) },
  });
  expect(await call(url, 'POST', '/v1/services', registration('shop', 'never'))).toMatchObject({
    status: 503,
    body: { message: expect.stringMatching(advice) },
  });
  expect((await cluster.status(i)).advice).toMatch(advice);
  await waitFor(async () => advice.test(readFileSync(member(i).logFile, 'utf8')) || undefined, {
    timeoutMs: 30_000,
    what: `the log of ${member(i).id} to say ${advice}`,
  });
}

test('a new cluster waits for all its members', async () => {
  cluster = await startCluster({ manual: true });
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

test('a cluster of one that is started with --peers keeps its data, and can be replaced by a cluster of three', async () => {
  cluster = await startCluster({ manual: true });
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

test('members that each ran alone serve no clients with the same --peers, until an operator chooses one', async () => {
  cluster = await startCluster({ manual: true });
  const registered = (i: number, id: string) =>
    waitFor(async () => ((await register(i, id).catch(() => 0)) === 201 ? true : undefined), {
      timeoutMs: 30_000,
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

test('members with emptied data directories wait, and the cluster can be rebuilt as they advise', async () => {
  cluster = await startCluster();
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
