import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { type Cluster, clusterSecret, fastProgram, startCluster } from '../../harness/cluster.ts';
import { call } from '../../harness/rest.ts';
import { waitFor } from '../../harness/wait-for.ts';
import { noInstallation } from '../no-installation.ts';

let cluster: Cluster;

/** The address of each of these members, as `--peers` names it. */
const peers = (...which: readonly number[]) =>
  which.map((i) => `${cluster.members[i]?.id}=127.0.0.1:${cluster.members[i]?.peer}`).join(',');

const voters = async (i: number) =>
  (await cluster.status(i)).members.flatMap(({ id, voter, reachable }) => (voter && reachable ? [id] : []));

async function votersAre(i: number, expected: readonly string[]): Promise<void> {
  const are = async () => ((await voters(i)).join() === expected.join() ? true : undefined);
  await waitFor(are, { what: `${expected.join()} to vote` });
}

beforeAll(async () => {
  cluster = await startCluster({ nodes: 5, manual: true });
  for (const i of [0, 1, 2]) cluster.startMember(i, { MANIFEST_PEERS: peers(0, 1, 2) });
  await cluster.leader(60_000);
});
afterAll(() => cluster?.stop());

test('two machines take the places of two others while the third is away, and nothing is lost', async () => {
  // Nobody sends heartbeats.
  const ttl = { heartbeat_interval: 600, unhealthy_after: 1_200, remove_after: 2_400 };
  const interfaces = { REST: 'http://10.0.0.1/' };
  const registration = { name: 'billing', id: 'one', version: '1.0.0', interfaces, ttl };
  expect((await call(cluster.url(0), 'POST', '/v1/services', registration)).status).toBe(201);
  await cluster.kill(2);
  // The new members get the address of node-3 from the log.
  cluster.startMember(3, { MANIFEST_PEERS: peers(0, 1, 3), MANIFEST_JOIN: 'true' });
  const follower = (await cluster.leader()) === 0 ? 1 : 0;
  cluster.startMember(4, { MANIFEST_PEERS: peers(follower, 4), MANIFEST_JOIN: 'true' });
  await votersAre(4, ['node-1', 'node-2', 'node-4', 'node-5']);
  await cluster.sameState();

  expect((await run('doctor')).output).toMatch(/^node-3 +problem .* Start it.*\nnode-1 +ok .*\nnode-2 +ok /ms);
  expect((await run('member', 'remove', 'node-3', '--dry-run')).output).toContain('4 voters, one more failure');

  for (const i of [0, 1]) {
    const { status, output } = await run('member', 'remove', `node-${i + 1}`);
    expect([status, output]).toEqual([
      0,
      expect.stringMatching(`^node-${i + 1} has left the cluster. You can stop it now.\n`),
    ]);
    await cluster.kill(i);
  }
  // It knows none of the members that run.
  cluster.startMember(2, { MANIFEST_PEERS: peers(0, 1, 2) });
  await votersAre(2, ['node-3', 'node-4', 'node-5']);
  expect(await run('member', 'transfer-leader', 'node-3')).toMatchObject({ status: 0 });
  expect((await cluster.status(3)).leader).toBe('node-3');
  expect((await call(cluster.url(4), 'GET', '/v1/services/billing/one')).status).toBe(200);
});

/** `chora-manifest`, for any of the members that stay. */
async function run(...words: readonly string[]): Promise<{ readonly status: number; readonly output: string }> {
  const env = {
    ...noInstallation,
    PATH: process.env.PATH ?? '',
    MANIFEST_URL: [3, 4].map((i) => cluster.url(i)).join(','),
    MANIFEST_CLUSTER_SECRET: clusterSecret,
  };
  const child = spawn(process.execPath, [fastProgram(), ...words], { env });
  let output = '';
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (text) => (output += text));
  const [status] = (await once(child, 'close')) as [number];
  return { status, output };
}
